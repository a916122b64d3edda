// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/node_observer.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <set>
#include <utility>

namespace almanac::datanode {
namespace {

using std::chrono::seconds;

/// The pause after a call is this many times its duration.
constexpr int kPauseToCallRatio = 9;
/// A listing blocks during an upload, so its duration can far exceed its cost.
constexpr seconds kListingPauseMax{10};
/// A node walks its handoff queues without a lock, so its statistics are read rarely while it has
/// queues.
constexpr seconds kPauseWithQueues{1};
/// A call is overdue once it has run for twice the duration of the last call plus this time. New
/// requests do not wait for an overdue call.
constexpr seconds kOverdueAfterExtra{2};
/// How long a failed read of the statistics is cached, so that later requests do not each wait for
/// a timeout.
constexpr seconds kFailedReadCacheTime{10};
/// The timeout of a read is kStatisticsPatience plus this time for each shard of the node. This is
/// about six times what a node needs per shard.
constexpr std::chrono::milliseconds kPatiencePerShard{1};
/// How often a request that waits for the call of another request checks its stop token.
constexpr std::chrono::milliseconds kCallPollInterval{50};

bool HasSucceeded(const HeldShards& /*listing*/) { return true; }
bool HasSucceeded(const NodeStatistics& statistics) { return statistics.is_listed(); }

bool IsTooLarge(const HeldShards& /*listing*/) { return false; }
bool IsTooLarge(const NodeStatistics& statistics) { return statistics.handoff.is_too_large; }

Duration PauseAfter(const HeldShards& /*listing*/, Duration cost) {
  return std::min<Duration>(cost * kPauseToCallRatio, kListingPauseMax);
}
Duration PauseAfter(const NodeStatistics& statistics, Duration cost) {
  const bool has_queues = !statistics.handoff.queues.empty() || !statistics.empty_queues.empty();
  return std::max<Duration>(cost * kPauseToCallRatio, has_queues ? kPauseWithQueues : Duration());
}

}  // namespace

std::unique_ptr<Connection> NetworkNodeCalls::Connect(const std::string& tcp_address) {
  // After this byte, the node keeps the idle connection open indefinitely.
  const std::string header(1, wire::data_node::kHeaderByte);
  auto connection = client_.Send(tcp_address, header, std::chrono::milliseconds(500));
  return connection ? std::move(*connection) : nullptr;
}

NodeObserver::NodePtr NodeObserver::NodeAt(const std::string& address) {
  NodePtr& node = nodes_[address];
  if (!node) node = std::make_shared<Node>();
  return node;
}

Incarnation NodeObserver::CheckLink(Node& node) {
  if (!node.link) return {};
  std::array<char, 1> unused{};
  const auto read = node.link->ReadSome(unused, Duration::zero());
  if (!read && read.error().code == ErrorCode::kTimeout) return node.incarnation;
  node.link = nullptr;
  return node.incarnation = {};
}

template <typename T>
const Observed<T>* NodeObserver::Find(Node& node, const Slot<T>& slot, Instant since) const {
  const Incarnation incarnation = CheckLink(node);
  if (since == kThisIncarnation && incarnation == Incarnation()) return nullptr;
  if (slot.last.asked_at > since && slot.last.incarnation == incarnation) return &slot.last;
  const bool has_failed = slot.failed.asked_at > since && slot.failed.incarnation == incarnation;
  return has_failed && clock_.Now() < slot.failed_until ? &slot.failed : nullptr;
}

template <typename T, typename Call>
Result<Observed<T>> NodeObserver::Get(const NodePtr& node, Slot<T> Node::* which, Instant since,
                                      const std::stop_token& stop, const Call& call) {
  std::unique_lock lock(mutex_);
  Slot<T>& slot = (*node).*which;
  const Instant arrived = clock_.Now();
  since = std::min(since, arrived);
  for (;;) {
    if (stop.stop_requested()) return Fail(ErrorCode::kClosed, "stopped");
    if (const Observed<T>* known = Find(*node, slot, since)) return *known;
    // Requests that arrived before a listing began share its failure.
    if (!slot.failed.value && slot.failed.asked_at > arrived) return std::unexpected(slot.error);
    const Instant now = clock_.Now();
    const std::uint64_t awaited = slot.running;
    if (awaited == 0 || now - slot.began > 2 * slot.took + kOverdueAfterExtra) break;
    static_cast<void>(
        ended_.WaitUntil(lock, now + kCallPollInterval, [&] { return slot.running != awaited; }));
  }
  const std::uint64_t number = slot.running = ++last_call_;
  Observed<T> seen{nullptr, slot.began = clock_.Now(), clock_.WallNow(), {}, node->incarnation};
  lock.unlock();
  Result<T> response = call();
  seen.received = clock_.WallNow();
  seen.took = clock_.Now() - seen.asked_at;
  if (response) seen.value = std::make_shared<const T>(std::move(*response));
  lock.lock();
  if (slot.running == number) slot.running = 0;
  ended_.NotifyAll();
  if (stop.stop_requested()) return Fail(ErrorCode::kClosed, "stopped");
  const Instant now = clock_.Now();
  if (!response || !HasSucceeded(*seen.value)) {
    slot.failed = seen;
    slot.failed_until = Instant::min();
    if (!response) return std::unexpected(slot.error = response.error());
    if (IsTooLarge(*seen.value)) slot.pause_until = now + seen.took * kPauseToCallRatio;
    slot.failed_until = std::max<Instant>(now + kFailedReadCacheTime, slot.pause_until);
  } else if (seen.asked_at >= slot.last.asked_at) {
    // Use the shorter of the last two durations, because a brief stall of the node can make a
    // single call slow.
    const Duration cost = slot.last.value ? std::min(seen.took, slot.took) : seen.took;
    slot.took = seen.took;
    slot.pause_until = now + PauseAfter(*seen.value, cost);
    slot.last = seen;
  }
  return seen;
}

Result<Observed<HeldShards>> NodeObserver::List(const std::string& address, Instant since,
                                                const std::stop_token& stop, Duration patience) {
  std::unique_lock lock(mutex_);
  const NodePtr node = NodeAt(address);
  lock.unlock();
  return Get(node, &Node::listing, since, stop,
             [&] { return calls_.List(address, patience, stop); });
}

Result<Observed<NodeStatistics>> NodeObserver::Read(const std::string& address, Instant since,
                                                    const std::stop_token& stop) {
  const std::vector<NodeAddresses> all = directory_();
  const auto found = std::ranges::find(all, address, &NodeAddresses::tcp);
  return Read(found == all.end() ? NodeAddresses{address, ""} : *found, since, stop);
}

Result<Observed<NodeStatistics>> NodeObserver::Read(const NodeAddresses& addresses, Instant since,
                                                    const std::stop_token& stop) {
  const std::string& address = addresses.tcp;
  std::unique_lock lock(mutex_);
  const NodePtr node = NodeAt(address);
  const Observed<NodeStatistics> before = node->statistics.last;
  const std::shared_ptr<const HeldShards> listed = node->listing.last.value;
  lock.unlock();
  auto seen = Get(node, &Node::statistics, since, stop, [&]() -> Result<NodeStatistics> {
    if (addresses.http.empty()) {
      return NodeStatistics{
          {HandoffQueues::State::kHidden, {}, address + " is not a data node of the cluster"}};
    }
    const auto shards = listed ? std::ssize(*listed) : 0;
    NodeStatistics best;
    for (const std::string& http : HttpAddressesOf(addresses)) {
      NodeStatistics read =
          calls_.Read(http, kStatisticsPatience + shards * kPatiencePerShard, stop);
      if (read.is_listed()) return read;
      if (best.handoff.state == HandoffQueues::State::kUnreachable) best = std::move(read);
    }
    return best;
  });
  if (seen && before.value && seen->value->is_listed() && seen->incarnation == before.incarnation &&
      StartOf(*seen->value) != StartOf(*before.value)) {
    Unlink(address);  // The node has restarted, although the connection looks open.
  }
  return seen;
}

// A node on this host may still listen only on loopback, or have a certificate only for its name.
std::vector<std::string> NodeObserver::HttpAddressesOf(const NodeAddresses& addresses) const {
  const std::string remote = RemoteHttpAddress(addresses);
  if (remote == addresses.http || !calls_.IsLocal(addresses.tcp)) return {remote};
  return {addresses.http, remote};
}

Incarnation NodeObserver::Link(const std::string& address) {
  if (const Incarnation incarnation = IncarnationOf(address); incarnation != Incarnation())
    return incarnation;
  std::unique_ptr<Connection> link = calls_.Connect(address);
  const std::lock_guard lock(mutex_);
  const NodePtr node = NodeAt(address);
  if (link && !node->link) {
    node->certificate_expiry = link->certificate_expiry();
    node->link = std::move(link);
    node->incarnation = last_incarnation_ = last_incarnation_.Next();
  }
  return node->incarnation;
}

bool NodeObserver::Knows(Report report, const std::string& address, Instant since) {
  const std::lock_guard lock(mutex_);
  const NodePtr node = NodeAt(address);
  return report == Report::kListing ? Find(*node, node->listing, since) != nullptr
                                    : Find(*node, node->statistics, since) != nullptr;
}

Duration NodeObserver::PauseBefore(Report report, const std::string& address, Instant since) {
  if (Knows(report, address, since)) return {};
  const std::lock_guard lock(mutex_);
  const NodePtr node = NodeAt(address);
  const ReportTiming& timing =
      report == Report::kListing ? static_cast<ReportTiming&>(node->listing) : node->statistics;
  const Instant now = clock_.Now();
  // If the running call is too old for `since`, wait for it to end. Otherwise a second call would
  // follow it without a pause.
  const bool is_running = timing.running != 0 && timing.began <= since &&
                          now - timing.began <= 2 * timing.took + kOverdueAfterExtra;
  return std::max<Duration>(std::max(timing.pause_until, now) - now,
                            is_running ? kCallPollInterval : Duration());
}

Observed<NodeStatistics> NodeObserver::LastStatistics(const std::string& address) {
  const std::lock_guard lock(mutex_);
  return NodeAt(address)->statistics.last;
}

Incarnation NodeObserver::IncarnationOf(const std::string& address) {
  const std::lock_guard lock(mutex_);
  return CheckLink(*NodeAt(address));
}

void NodeObserver::Unlink(const std::string& address) {
  const std::lock_guard lock(mutex_);
  const NodePtr node = NodeAt(address);
  node->link = nullptr;
  node->incarnation = {};
}

std::optional<WallTime> NodeObserver::CertificateExpiry(const std::string& address) {
  const std::lock_guard lock(mutex_);
  return NodeAt(address)->certificate_expiry;
}

void NodeObserver::ForgetDeparted() {
  std::set<std::string> addresses;
  for (NodeAddresses& node : directory_()) addresses.insert(std::move(node.tcp));
  const std::lock_guard lock(mutex_);
  std::erase_if(nodes_, [&](const auto& entry) { return !addresses.contains(entry.first); });
}

}  // namespace almanac::datanode
