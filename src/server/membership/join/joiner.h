// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A node that gets itself into a group: through the join peers of its configuration while it is new
// (contracts 17), and into the metadata where the join that made it a member was cut off.
//
// Layer: server/membership.
#pragma once

#include <atomic>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/os/thread.h"
#include "base/random.h"
#include "server/membership/join/admission.h"
#include "server/membership/join/join_list.h"
#include "server/membership/member.h"
#include "server/membership/peer/peer_api.h"
#include "store/store.h"

namespace almanac::server {

/// Everything around it, borrowed.
struct JoinerEnvironment {
  store::Store& store;
  Member& member;
  Admission& admission;
  PeerApi& peers;
  WorkerPool& pool;
  const Clock& clock;
  Random& random;
  ResolveHost resolve = {};  ///< Empty: each entry of the list is one server.
};

/// Thread-safe.
class Joiner {
 public:
  /// `peers`: HTTP addresses of all meta nodes that are to be one cluster, tried in this order;
  /// this node's own is passed over.
  Joiner(std::vector<std::string> peers, const JoinerEnvironment& environment);

  /// A few times a second, once the member has started; never blocks.
  void Tick();
  /// No attempt begins any more. One that waits for an answer ends with the HTTP client.
  void Stop() { is_stopping_.store(true); }

 private:
  enum class Want { kNothing, kJoin, kBeListed };
  [[nodiscard]] Want FindWant() const;
  void Attempt(Want want);
  /// The servers of the list but this one, as they answered.
  struct Listed {
    std::vector<RemoteStatus> unjoined;
    std::vector<ListedServer> silent;
    bool has_member = false;
    bool may_hide_cluster = false;  ///< A server is unreachable, or a member without a leader.

    [[nodiscard]] std::size_t size() const { return 1 + unjoined.size() + silent.size(); }
  };
  /// One that is in a cluster is asked to add this node; only where there is none, one is founded.
  [[nodiscard]] Status AskPeers();
  /// Asks the member at `address` to add this node. `problem` keeps the most telling failure.
  [[nodiscard]] bool JoinThrough(const std::string& address, Status* problem);
  /// Counts a server that is silent or in no cluster, unless it is this one or counted already.
  void Count(ListedServer server, Listed* listed) const;
  [[nodiscard]] JoinList Judge(const Listed& listed) const;
  /// If it is this node's turn, and every server is there.
  [[nodiscard]] Status Found(const Listed& listed);
  void Report(const Status& done);
  /// Asks whoever leads to list this voter, which changes nothing where it is listed.
  [[nodiscard]] Status AskLeader();

  const std::vector<std::string> peer_addresses_;
  store::Store& store_;
  Member& member_;
  Admission& admission_;
  PeerApi& peers_;
  WorkerPool& pool_;
  const Clock& clock_;
  Random& random_;
  const ResolveHost resolve_;
  std::atomic<bool> is_stopping_{false};

  // Of the attempt that runs; there is one at a time.
  bool has_found_member_ = false;
  std::optional<Instant> turn_since_;  ///< Since when a cluster could have been founded.
  Instant next_complaint_{};           ///< For the same problem.

  std::mutex mutex_;  ///< Leaf: guards what follows.
  Want wanted_ = Want::kNothing;
  bool is_running_ = false;
  Instant next_attempt_{};
  Duration pause_{};  ///< After the next failure; doubles.
};

}  // namespace almanac::server
