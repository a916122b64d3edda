// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The connections of one thread to its own node and to other nodes.
//
// Layer: gateway.
#pragma once

#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "gateway/clients/port_state.h"
#include "gateway/clients/relay.h"

namespace almanac::gateway {

/// Starts a strand on this thread.
using Spawn = std::function<void(std::function<Async<bool>(Strand&)>)>;

struct Upstream {
  enum class Port : std::uint8_t { kOwnNode, kGateway, kTcp };
  Port port = Port::kOwnNode;
  std::string address{};  ///< Empty for the own node.

  friend auto operator<=>(const Upstream&, const Upstream&) = default;
};

/// Confined to the loop.
class Upstreams {
 public:
  /// The referenced objects must outlive this one.
  Upstreams(const LinkEnvironment& env, PortState& port, Spawn spawn)
      : env_(env), port_(port), spawn_(std::move(spawn)) {}

  /// Relays over a kept connection, or a new one. An error means that nothing was sent.
  Async<Result<Relayed>> Send(Strand& strand, const Upstream& to, const RelayOrder& order);
  /// Whether the node responds to a harmless request within that time.
  Async<bool> Ping(Strand& strand, const Upstream& to, Duration patience);

  /// Whether an earlier attempt has failed in a way that takes time, and no ping has succeeded
  /// since.
  [[nodiscard]] bool IsSuspect(const Upstream& to);
  /// Later requests then avoid that wait, while pings look for the node's return.
  void Suspect(const Upstream& to, const std::string& why);
  /// Returns whether there were any.
  bool DropKept(const Upstream& to) { return !std::exchange(peers_[to].kept, {}).empty(); }

 private:
  struct KeptLink {
    std::unique_ptr<Link> link;
    Instant since;
  };
  struct Peer {
    std::list<KeptLink> kept{};              ///< The oldest first.
    std::optional<Instant> suspect_until{};  ///< Each request that avoids the node extends it.
    Instant next_warning_at = Instant::min();
  };

  Async<Result<std::unique_ptr<Link>>> Connect(Strand& strand, const Upstream& to,
                                               Instant deadline);
  Async<Result<std::vector<SocketAddress>>> LookUp(Strand& strand, HostPort name, Instant deadline);
  Async<bool> AwaitReturn(Strand& strand, Upstream to);
  Async<bool> CloseIdleLinks(Strand& strand);

  const LinkEnvironment& env_;
  PortState& port_;
  const Spawn spawn_;
  std::map<Upstream, Peer> peers_;
  bool is_closing_idle_links_ = false;
};

/// A request that any node answers at once, without credentials or with 401.
[[nodiscard]] http::MessageHead PingHead(Upstream::Port port);

}  // namespace almanac::gateway
