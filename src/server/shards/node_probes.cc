// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/node_probes.h"

#include <algorithm>
#include <utility>

#include "model/barrier_database.h"
#include "server/census/census_report.h"

namespace almanac::server {
namespace {

using ProbeCode = ShardObservation::Code;
using ProbeReach = ShardOperation::Reach;

constexpr std::chrono::seconds kBarrierPatience{3};
constexpr std::chrono::milliseconds kBarrierPollInterval{10};
/// After a listing of shards or queues, the next one waits nine times as long as it took. A node
/// thus spends at most a tenth of its time on them, however many tasks a job has.
constexpr int kPausePerAnswer = 9;
constexpr std::chrono::seconds kAnswerPauseMax{10};
/// A worker sleeps through a pause up to this long, because the driver's next tick comes later.
constexpr std::chrono::milliseconds kSleptPauseMax{50};
/// Limits polls for an existing queue: a data node lists its queues without a lock, which is risky.
constexpr std::chrono::seconds kQueuesPollInterval{1};
/// Longer than the age of any listing that a task reuses.
constexpr std::chrono::minutes kIdleMemory{1};

ShardObservation Probed(ProbeCode code, std::string reason) {
  return {.code = code, .reason = std::move(reason)};
}

bool IsNeeded(const TaskInCluster& at, ProbeReach reach, NodeId node) {
  return reach == ProbeReach::kAllNodes ||
         (reach == ProbeReach::kAllButAbsent && std::ranges::count(at.job.absent, node) == 0);
}

}  // namespace

std::optional<ShardObservation> NodeProbes::KnownDown(NodeId node) const {
  const std::lock_guard lock(mutex_);
  const auto outage = outages_.find(node);
  if (outage == outages_.end()) return std::nullopt;
  return ShardObservation{.code = ProbeCode::kFailed,
                          .reason = outage->second.reason,
                          .down_for = env_.clock.Now() - outage->second.since};
}

std::optional<ShardObservation> NodeProbes::FindDown(const model::Node& node,
                                                     const std::stop_token& stop) {
  auto known = KnownDown(node.id);
  return known ? known : Probe(node, stop);
}

std::optional<ShardObservation> NodeProbes::Probe(const model::Node& node,
                                                  const std::stop_token& stop) {
  const auto answered =
      env_.copies.KnowsDatabase(node.tcp_address, std::string(kMonitorDatabaseName), stop);
  if (stop.stop_requested()) return Probed(ProbeCode::kFailed, "stopped");
  {
    const std::lock_guard lock(mutex_);
    if (answered) {
      outages_.erase(node.id);
    } else {
      // The advice precedes the error text, because a task's detail is truncated.
      outages_.try_emplace(node.id, Outage{env_.clock.Now(), ""}).first->second.reason =
          node.tcp_address + " does not respond; start it, or if it is lost, run `heal` (" +
          answered.error().message + ")";
    }
  }
  return KnownDown(node.id);
}

bool NodeProbes::HasDownNodes() const {
  const std::lock_guard lock(mutex_);
  return !outages_.empty();
}

void NodeProbes::Recheck(const model::Cluster& cluster, const std::stop_token& stop) {
  for (const model::Node& node : cluster.public_state().data_nodes->nodes) {
    if (KnownDown(node.id)) static_cast<void>(Probe(node, stop));
  }
  const std::lock_guard lock(mutex_);
  std::erase_if(outages_,
                [&](const auto& each) { return DataNodeWithId(cluster, each.first) == nullptr; });
}

ShardObservation NodeProbes::Barrier(const TaskInCluster& at, ProbeReach reach, MetaIndex index,
                                     const std::stop_token& stop) {
  const std::lock_guard turn(barrier_turn_);
  std::vector<model::Node> behind;
  for (const model::Node& node : at.cluster.public_state().data_nodes->nodes) {
    if (installed_[node.id] >= index) continue;
    const auto down = KnownDown(node.id);
    if (down && IsNeeded(at, reach, node.id)) return *down;
    if (!down) behind.push_back(node);
  }
  if (behind.empty()) return {};
  if (const Status ran = RunBarrierRound(behind, stop); !ran) {
    return Probed(ProbeCode::kFailed, ran.error().message);
  }
  for (const model::Node& node : behind) {
    if (installed_[node.id] >= index) continue;
    const auto down = KnownDown(node.id);
    if (down && IsNeeded(at, reach, node.id)) return *down;
    if (down) continue;
    return Probed(ProbeCode::kFailed,
                  node.tcp_address +
                      " has not installed the metadata; check its connection to the meta servers");
  }
  return {};
}

Status NodeProbes::RunBarrierRound(std::vector<model::Node> nodes, const std::stop_token& stop) {
  const std::uint64_t token = env_.random.Next() | 1U;
  const auto created = env_.store.Execute(model::SetBarrier{token});
  if (!created) return Annotate(created.error(), "cannot commit a barrier");
  const std::string name = model::BarrierDatabaseName(token);
  const Deadline deadline = env_.clock.Now() + kBarrierPatience;
  for (Duration pause = std::chrono::milliseconds(1);; pause *= 2) {
    std::erase_if(nodes, [&](const model::Node& node) {
      const auto knows = env_.copies.KnowsDatabase(node.tcp_address, name, stop);
      if (!knows) return FindDown(node, stop).has_value();
      if (*knows) installed_[node.id] = created->index;
      return *knows;
    });
    if (nodes.empty() || stop.stop_requested() || env_.clock.Now() >= deadline) break;
    pause = std::min<Duration>(pause, kBarrierPollInterval);
    SleepFor(env_.clock, pause);
  }
  // If this fails, the next barrier, sweep or leader drops it.
  static_cast<void>(env_.store.Execute(model::SetBarrier{}));
  return {};
}

Status NodeProbes::DropLeftoverBarriers() {
  const std::lock_guard turn(barrier_turn_);
  const auto dropped = env_.store.Execute(model::SetBarrier{});
  return dropped ? Status() : tl::unexpected(dropped.error());
}

template <typename T, typename Ask>
std::shared_ptr<const T> NodeProbes::Fresh(std::map<NodeId, Shared<T>>& all, NodeId node,
                                           Instant since, const Ask& ask, Instant* asked_at,
                                           Duration* pause) {
  std::unique_lock lock(mutex_);
  Shared<T>& shared = all[node];
  if (shared.asked_at <= since) {
    *pause = std::max(shared.next_at, env_.clock.Now()) - env_.clock.Now();
    if (shared.is_asking || *pause > kSleptPauseMax) {
      *pause = std::max<Duration>(*pause, kSleptPauseMax);
      return nullptr;
    }
    shared.is_asking = true;
    lock.unlock();
    SleepFor(env_.clock, *pause);
    const Instant began = env_.clock.Now();
    auto [answer, is_shareable] = ask();
    auto result = std::make_shared<const T>(std::move(answer));
    lock.lock();
    shared.is_asking = false;
    *asked_at = began;
    if (!is_shareable) return result;
    const Instant now = env_.clock.Now();
    shared = {std::move(result), began,
              now + std::min<Duration>((now - began) * kPausePerAnswer, kAnswerPauseMax)};
  }
  *asked_at = shared.asked_at;
  return shared.answer;
}

Instant NodeProbes::IdleFrom(NodeId node, const datanode::HandoffQueues& found, Instant asked_at,
                             Instant since) {
  const std::lock_guard lock(mutex_);
  std::set<Instant>& times = idle_at_[node];
  if (found.state != datanode::HandoffQueues::State::kListed || !found.queues.empty()) {
    times.clear();
    return asked_at;
  }
  times.erase(times.begin(), times.lower_bound(asked_at - kIdleMemory));
  times.insert(asked_at);
  const auto first = times.upper_bound(since);
  return first == times.end() ? asked_at : *first;
}

ShardObservation NodeProbes::Handoff(const TaskInCluster& at, const ShardOperation& operation,
                                     Freshness& freshness, const std::stop_token& stop) {
  using State = datanode::HandoffQueues::State;
  ShardObservation result;
  Instant newest = freshness.since;
  Instant idle_from = freshness.since;
  for (const model::Node& node : at.cluster.public_state().data_nodes->nodes) {
    auto down = KnownDown(node.id);
    std::shared_ptr<const datanode::HandoffQueues> found;
    if (!down) {
      const auto ask = [&] {
        // Probe first: on a frozen node, the probe times out sooner than the listing of queues.
        down = Probe(node, stop);
        auto queues =
            down ? datanode::HandoffQueues() : env_.copies.ListQueues(node.http_address, stop);
        const bool is_answer = queues.state != State::kUnreachable;
        return std::pair(std::move(queues), is_answer);
      };
      Instant asked_at;
      Duration pause{};
      found = Fresh(queues_, node.id, freshness.since, ask, &asked_at, &pause);
      if (!found) return {.code = ProbeCode::kNotYet, .pause = pause};
      newest = std::max(newest, asked_at);
      idle_from = std::max(idle_from, IdleFrom(node.id, *found, asked_at, freshness.since));
    }
    if (down) {
      if (IsNeeded(at, operation.reach, node.id)) return *down;
    } else if (found->queues.contains({operation.node, at.task().shard})) {
      const std::lock_guard lock(mutex_);
      Shared<datanode::HandoffQueues>& shared = queues_[node.id];
      shared.next_at = std::max(shared.next_at, shared.asked_at + kQueuesPollInterval);
      return Probed(ProbeCode::kQueued,
                    node.tcp_address + " has a handoff queue for this shard on " +
                        DataNodeWithId(at.cluster, operation.node)->tcp_address +
                        "; if it does not end, check that node's disk and log");
    } else if (found->state != State::kListed) {
      const std::string reason =
          "cannot list the handoff queues of " + node.tcp_address + ": " + found->reason;
      if (found->state == State::kHidden) {
        result = Probed(ProbeCode::kHidden, reason);
      } else if (IsNeeded(at, operation.reach, node.id)) {
        return Probed(ProbeCode::kFailed, reason);
      }
    }
  }
  // A queue can create a copy, so a listing must follow a response without one. A new task takes
  // the first such response; otherwise each would need a listing of its own.
  freshness.since = at.task().step == model::TaskStep::kClear ? idle_from : newest;
  freshness.landed_by = std::max(freshness.landed_by, newest);
  return result;
}

ShardObservation NodeProbes::List(const model::Node& node, ShardId shard, Instant since,
                                  const std::stop_token& stop) {
  auto down = KnownDown(node.id);
  if (down) return *down;
  const auto ask = [&] {
    down = Probe(node, stop);
    Listing listing;
    if (!down) listing.shards = env_.copies.List(node.tcp_address, stop);
    if (down || !listing.shards) return std::pair(std::move(listing), false);
    for (const auto& [id, held] : *listing.shards) listing.bytes += held.size_bytes;
    const std::lock_guard lock(mutex_);
    uploaded_[node.id] = 0;
    return std::pair(std::move(listing), true);
  };
  Instant asked_at;
  Duration pause{};
  const auto listing = Fresh(listings_, node.id, since, ask, &asked_at, &pause);
  if (!listing) return {.code = ProbeCode::kNotYet, .pause = pause};
  if (down) return *down;
  const std::string subject = "cannot list the shard on " + node.tcp_address + ": ";
  if (!listing->shards) {
    return Probed(ProbeCode::kFailed, subject + listing->shards.error().message);
  }
  const auto held = listing->shards->find(shard);
  if (held == listing->shards->end()) {
    const std::lock_guard lock(mutex_);
    return {.code = ProbeCode::kUnlisted, .node_bytes = listing->bytes + uploaded_[node.id]};
  }
  // If two nodes' addresses reach one process, a single copy would look like two replicas.
  if (held->second.error.empty() && held->second.node != node.id) {
    return Probed(ProbeCode::kFailed, subject + "that address belongs to node " +
                                          std::to_string(held->second.node.value()));
  }
  if (!held->second.error.empty()) {
    return Probed(ProbeCode::kFailed, subject + held->second.error);
  }
  return {.copy_bytes = held->second.size_bytes};
}

void NodeProbes::CountUpload(NodeId node, std::uint64_t bytes) {
  const std::lock_guard lock(mutex_);
  uploaded_[node] += bytes;
}

}  // namespace almanac::server
