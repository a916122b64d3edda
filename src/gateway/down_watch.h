// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Keeps the node from waiting for a host that is off. An address is refused to the node while two
// witnesses agree: the leader names its member as down, and this host's probe gets no answer.
//
// Layer: gateway.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/os/event_loop.h"
#include "gateway/refusal_link.h"
#include "gateway/silence_probe.h"
#include "wire/gateway_protocol.h"

namespace almanac::gateway {

/// Confined to the loop, which must end before the watch is destroyed. It does no work while no
/// member is down, or while nothing listens at `socket_path`.
class DownWatch {
 public:
  DownWatch(EventLoop& loop, SharedState& shared, std::string socket_path)
      : loop_(loop), shared_(shared), link_(std::move(socket_path), shared) {}

  /// Call it with each list from the leader. A list counts for kVerdictOverdue.
  void Note(const wire::DownMembers& down);

 private:
  struct Suspect {
    std::map<std::string, SilenceProbe> probes;  ///< By numeric address.
    bool is_resolving = false;

    /// After a failed lookup, the previous addresses stay.
    void TakeAddresses(const Result<std::vector<SocketAddress>>& found);
  };

  void LookUp(const HostPort& name, const std::shared_ptr<Suspect>& suspect);
  void Step();

  EventLoop& loop_;
  SharedState& shared_;
  RefusalLink link_;
  /// It is destroyed after the suspects, and therefore skips the lookups in its queue.
  WorkerPool resolver_{"name", 4, 64};
  std::map<MemberAddress, std::shared_ptr<Suspect>> suspects_;
  Instant named_until_{};
  bool is_stepping_ = false;
};

}  // namespace almanac::gateway
