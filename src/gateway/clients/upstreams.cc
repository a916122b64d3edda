// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/clients/upstreams.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <utility>

#include "base/log.h"

namespace almanac::gateway {
namespace {

constexpr std::chrono::seconds kOtherConnectTimeout{2};
/// The own node has no substitute, so a busy one gets more time.
constexpr std::chrono::seconds kOwnConnectTimeout{60};
constexpr std::size_t kKeptLinksMax = 512;
/// An idle connection counts against the node's max-connection-limit.
constexpr std::chrono::seconds kOwnIdleTimeMax{2};
constexpr std::chrono::seconds kSuspicionLife{30};
constexpr std::chrono::milliseconds kBetweenPings{500};
constexpr std::chrono::minutes kBetweenWarnings{1};

}  // namespace

http::MessageHead PingHead(Upstream::Port port) {
  http::MessageHead head{.method = "GET",
                         .target = port == Upstream::Port::kTcp ? "/status" : "/ping"};
  head.headers.Add("Host", "gateway");
  return head;
}

Async<Result<std::vector<SocketAddress>>> Upstreams::LookUp(Strand& strand, HostPort name,
                                                            Instant deadline) {
  if (const auto numeric = ParseNumeric(name)) co_return std::vector{*numeric};
  const auto promise = std::make_shared<std::promise<Result<std::vector<SocketAddress>>>>();
  auto found = promise->get_future();
  const bool is_submitted =
      port_.resolver.Submit([&port = port_, name, promise, wake = strand.Waker()] {
        // A stop must not wait for a queue of look-ups.
        promise->set_value(port.is_open ? Resolve(name)
                                        : Fail(ErrorCode::kClosed, "the port is closed"));
        wake();
      });
  while (is_submitted && strand.now() < deadline) {
    if (found.wait_for(Duration()) == std::future_status::ready) co_return found.get();
    co_await strand.Pause(deadline);
  }
  co_return Fail(ErrorCode::kTimeout, "the name server does not answer");
}

Async<Result<std::unique_ptr<Link>>> Upstreams::Connect(Strand& strand, const Upstream& to,
                                                        Instant deadline) {
  NodeEndpoint endpoint = port_.options.node;
  Result<std::vector<SocketAddress>> addresses = std::vector{endpoint.address};
  if (to.port != Upstream::Port::kOwnNode) {
    const HostPort name = ParseHostPort(to.address).value_or(HostPort());
    const ClientPortOptions& options = port_.options;
    endpoint = {.tls = to.port == Upstream::Port::kTcp ? options.to_tcp_ports : options.to_gateways,
                .name = name.host,
                .is_distant = true};
    addresses = co_await LookUp(strand, name, deadline);
    if (!addresses) co_return Fail(ErrorCode::kTimeout, addresses.error().message);
  }
  Status opened = Fail(ErrorCode::kUnavailable, "its name has no address");
  for (std::size_t at = 0; at < addresses->size(); ++at) {
    endpoint.address = (*addresses)[at];
    auto link = std::make_unique<Link>(env_, strand, endpoint);
    const Instant now = strand.now();
    opened = co_await link->Open(now + (deadline - now) / static_cast<int>(addresses->size() - at));
    if (opened) co_return link;
  }
  co_return std::unexpected(opened.error());
}

Async<Result<Relayed>> Upstreams::Send(Strand& strand, const Upstream& to,
                                       const RelayOrder& order) {
  std::list<KeptLink>& kept = peers_[to].kept;
  Result<std::unique_ptr<Link>> link;
  if (kept.empty()) {
    const Duration patience =
        to.port == Upstream::Port::kOwnNode ? kOwnConnectTimeout : kOtherConnectTimeout;
    link = co_await Connect(strand, to, std::min(order.deadline, strand.now() + patience));
    if (!link) co_return std::unexpected(link.error());
  } else {
    link = std::move(kept.back().link);
    kept.pop_back();
    (*link)->HandTo(&strand);
  }
  const Relayed relayed = co_await Relay(strand, **link, order);
  if (relayed.keeps_node && kept.size() < kKeptLinksMax && to.port != Upstream::Port::kTcp) {
    const auto place = kept.emplace(kept.end(), std::move(*link), strand.now());
    place->link->HandTo(nullptr, [&kept, place] { kept.erase(place); });
    if (to.port == Upstream::Port::kOwnNode && !std::exchange(is_closing_idle_links_, true)) {
      spawn_([this](Strand& other) { return CloseIdleLinks(other); });
    }
  }
  co_return relayed;
}

Async<bool> Upstreams::CloseIdleLinks(Strand& strand) {
  for (std::list<KeptLink>& kept = peers_[{}].kept; !kept.empty();) {
    const Instant due = kept.front().since + kOwnIdleTimeMax;
    if (strand.now() >= due) {
      kept.pop_front();
    } else {
      co_await strand.Pause(due);
    }
  }
  is_closing_idle_links_ = false;
  co_return true;
}

Async<bool> Upstreams::Ping(Strand& strand, const Upstream& to, Duration patience) {
  const http::MessageHead head = PingHead(to.port);
  const RelayOrder order{.head = head, .deadline = strand.now() + patience};
  const Result<Relayed> sent = co_await Send(strand, to, order);
  const bool is_up = sent && sent->kind == Relayed::Kind::kComplete && sent->status < 500;
  if (!is_up && strand.now() >= order.deadline) DropKept(to);
  co_return is_up;
}

bool Upstreams::IsSuspect(const Upstream& to) {
  std::optional<Instant>& until = peers_[to].suspect_until;
  if (until) until = env_.loop.clock().Now() + kSuspicionLife;
  return until.has_value();
}

void Upstreams::Suspect(const Upstream& to, const std::string& why) {
  Peer& peer = peers_[to];
  const Instant now = env_.loop.clock().Now();
  if (to.port == Upstream::Port::kGateway && now >= peer.next_warning_at) {
    peer.next_warning_at = now + kBetweenWarnings;
    log::Warn("Cannot forward queries", {{"node", to.address}, {"error", why}});
  }
  DropKept(to);
  if (std::exchange(peer.suspect_until, now + kSuspicionLife)) return;
  spawn_([this, to](Strand& strand) { return AwaitReturn(strand, to); });
}

Async<bool> Upstreams::AwaitReturn(Strand& strand, Upstream to) {
  std::optional<Instant>& until = peers_[to].suspect_until;
  for (bool is_up = false; !is_up && strand.now() < until;) {
    const Instant next = strand.now() + kBetweenPings;
    while (strand.now() < next) co_await strand.Pause(next);
    is_up = co_await Ping(strand, to, kOtherConnectTimeout);
  }
  until.reset();
  co_return true;
}

}  // namespace almanac::gateway
