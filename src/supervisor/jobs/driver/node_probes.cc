// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/jobs/driver/node_probes.h"

#include <algorithm>
#include <utility>

#include "datanode/fan_out.h"
#include "model/jobs/barrier_database.h"
#include "model/lookups.h"
#include "supervisor/census/census_report.h"

namespace almanac::supervisor {
namespace {

using ProbeCode = ShardObservation::Code;
using ProbeReach = ShardOperation::Reach;
using ProbedReport = datanode::NodeObserver::Report;

constexpr std::chrono::seconds kBarrierPatience{3};
constexpr std::chrono::milliseconds kBarrierPollInterval{10};
/// A worker sleeps through a pause up to this long, because the driver's next tick comes later.
constexpr std::chrono::milliseconds kSleptPauseMax{50};
constexpr std::chrono::seconds kRecheckPauseMax{1};
/// Longer than the age of any listing that a task reuses.
constexpr std::chrono::minutes kIdleMemory{1};
/// Probes list a node once this many wait, or none has begun for this long.
constexpr unsigned kProbesPerListing = 20;
constexpr std::chrono::seconds kProbeLull{1};

ShardObservation Probed(ProbeCode code, std::string reason) {
  return {.code = code, .reason = std::move(reason)};
}

bool IsNeeded(const TaskInCluster& at, ProbeReach reach, NodeId node) {
  return reach == ProbeReach::kAllNodes ||
         (reach == ProbeReach::kAllButAbsent && !std::ranges::contains(at.job.absent, node));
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
  std::erase_if(outages_, [&](const auto& each) {
    return model::FindDataNode(cluster.public_state(), each.first) == nullptr;
  });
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
    const auto replies = datanode::AskEach(nodes, [&](const model::Node& node) {
      const auto knows = env_.copies.KnowsDatabase(node.tcp_address, name, stop);
      if (knows.value_or(false)) return ProbeCode::kOk;
      return !knows && FindDown(node, stop) ? ProbeCode::kNodeDown : ProbeCode::kNotYet;
    });
    std::vector<model::Node> behind;
    for (std::size_t i = 0; i < nodes.size(); ++i) {
      if (replies[i] == ProbeCode::kOk) installed_[nodes[i].id] = created->index;
      if (replies[i] == ProbeCode::kNotYet) behind.push_back(nodes[i]);
    }
    nodes = std::move(behind);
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
  return dropped ? Status() : std::unexpected(dropped.error());
}

std::optional<ShardObservation> NodeProbes::WhyNotAsk(ProbedReport report, const model::Node& node,
                                                      Instant since, Duration spacing,
                                                      const std::stop_token& stop) {
  if (auto down = KnownDown(node.id)) return down;
  if (env_.nodes.Knows(report, node.tcp_address, since)) return std::nullopt;
  Duration pause = env_.nodes.PauseBefore(report, node.tcp_address, since);
  if (const std::lock_guard lock(mutex_); report == ProbedReport::kStatistics) {
    const Instant now = env_.clock.Now();
    Instant& asked_at = notes_[node.id].queues_asked_at;
    pause = std::max(pause, std::max(asked_at + spacing, now) - now);
    if (pause < kSleptPauseMax) asked_at = now;
  }
  // Another caller's request may supply the report sooner.
  if (pause >= kSleptPauseMax) {
    return ShardObservation{.code = ProbeCode::kNotYet,
                            .pause = std::min<Duration>(pause, kRecheckPauseMax)};
  }
  SleepFor(env_.clock, pause);
  // Probe first: on a frozen node, the probe times out sooner than the request.
  return Probe(node, stop);
}

Instant NodeProbes::IdleFrom(NodeId node, const datanode::HandoffQueues& found, Instant asked_at,
                             Instant since) {
  const std::lock_guard lock(mutex_);
  std::set<Instant>& times = notes_[node].idle_at;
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
    const bool may_wait =
        IsNeeded(at, operation.reach, node.id) && at.task().result == model::TaskResult::kNone;
    if (may_wait && AwaitsUpload(node.id, /*has_failed=*/false) &&
        !env_.nodes.Knows(ProbedReport::kStatistics, node.tcp_address, freshness.since)) {
      return {.code = ProbeCode::kNotYet, .pause = kRecheckPauseMax};
    }
    if (const auto why = WhyNotAsk(ProbedReport::kStatistics, node, freshness.since,
                                   freshness.queues_spacing, stop)) {
      if (why->code == ProbeCode::kNotYet || IsNeeded(at, operation.reach, node.id)) return *why;
      continue;
    }
    const auto read = env_.nodes.Read(node.tcp_address, freshness.since, stop);
    if (!read) return Probed(ProbeCode::kFailed, read.error().message);
    const datanode::HandoffQueues* found = &read->value->handoff;
    if (may_wait && found->state == State::kUnreachable &&
        AwaitsUpload(node.id, /*has_failed=*/true)) {
      return {.code = ProbeCode::kNotYet, .pause = kRecheckPauseMax};
    }
    newest = std::max(newest, read->asked_at);
    idle_from = std::max(idle_from, IdleFrom(node.id, *found, read->asked_at, freshness.since));
    if (found->HasQueueFor(operation.node, at.task().shard)) {
      const datanode::Deliveries& queue = found->queues.at({operation.node, at.task().shard});
      std::string reason =
          node.tcp_address + " has a handoff queue for this shard on " +
          model::FindDataNode(at.cluster.public_state(), operation.node)->tcp_address;
      const std::string write = "write a point of this shard through " + node.tcp_address;
      if (!queue.is_position_hidden) {
        reason += "; if it lasts for over a minute, ";
        reason += queue.is_unused() ? write : "check that node's disk and log";
        return Probed(ProbeCode::kQueued, std::move(reason));
      }
      // The node will never remove an empty queue that it has not used, so waiting cannot help.
      reason +=
          "; check [shards] debug-user and debug-password (with TLS on the node's TCP port, they "
          "need HTTPS), or " +
          write;
      result = Probed(ProbeCode::kHidden, std::move(reason));
    }
    if (found->state != State::kListed) {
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
  if (auto why = WhyNotAsk(ProbedReport::kListing, node, since, {}, stop)) return *why;
  const auto listing = env_.nodes.List(node.tcp_address, since, stop);
  const std::string subject = "cannot list the shard on " + node.tcp_address + ": ";
  if (!listing) return Probed(ProbeCode::kFailed, subject + listing.error().message);
  const auto held = listing->value->find(shard);
  const std::lock_guard lock(mutex_);
  NodeNotes& notes = notes_[node.id];
  if (listing->asked_at > notes.listed_at) {
    notes.listed_at = listing->asked_at;
    notes.bytes = 0;
    for (const auto& [id, copy] : *listing->value) notes.bytes += copy.size_bytes;
  }
  if (held == listing->value->end())
    return {.code = ProbeCode::kUnlisted, .node_bytes = notes.bytes};
  if (held->second.error.empty() && held->second.node == NodeId()) {
    return Probed(ProbeCode::kFailed,
                  subject + "it has lost its list of meta servers; run add-data");
  }
  // If two nodes' addresses reach one process, a single copy would look like two replicas.
  if (held->second.error.empty() && held->second.node != node.id) {
    return Probed(ProbeCode::kFailed, subject + "that address belongs to node " +
                                          std::to_string(held->second.node.value()));
  }
  if (!held->second.error.empty()) {
    return Probed(ProbeCode::kFailed, subject + held->second.error);
  }
  return {.node_bytes = notes.bytes, .copy_bytes = held->second.size_bytes};
}

void NodeProbes::CountWaitingProbe(NodeId node) {
  const std::lock_guard lock(mutex_);
  ++notes_[node].waiting_probes;
  notes_[node].last_probe_at = env_.clock.Now();
}

Duration NodeProbes::PauseBeforeProbeListing(const model::Node& node, Instant since) {
  if (env_.nodes.Knows(ProbedReport::kListing, node.tcp_address, since)) return {};
  const std::lock_guard lock(mutex_);
  NodeNotes& notes = notes_[node.id];
  const Duration pause = notes.last_probe_at + kProbeLull - env_.clock.Now();
  if (notes.waiting_probes < kProbesPerListing && pause > Duration::zero()) return pause;
  notes.waiting_probes = 0;
  return {};
}

bool NodeProbes::AwaitsUpload(NodeId node, bool has_failed) {
  const std::lock_guard lock(mutex_);
  NodeNotes& notes = notes_[node];
  if (has_failed && notes.is_receiving) notes.is_upload_awaited = true;
  return notes.is_upload_awaited;
}

void NodeProbes::BeginUpload(NodeId node) {
  const std::lock_guard lock(mutex_);
  notes_[node].is_receiving = true;
}

void NodeProbes::EndUpload(const model::Node& node, const std::stop_token& stop) {
  // The observer keeps the response, or the failure, for the waiting tasks.
  if (AwaitsUpload(node.id, /*has_failed=*/false)) {
    static_cast<void>(env_.nodes.Read(node.tcp_address, datanode::kNow, stop));
  }
  const std::lock_guard lock(mutex_);
  NodeNotes& notes = notes_[node.id];
  notes.is_receiving = notes.is_upload_awaited = false;
}

void NodeProbes::CountUpload(NodeId node, std::uint64_t bytes) {
  const std::lock_guard lock(mutex_);
  notes_[node].bytes += bytes;
}

std::string JobEnvironment::WhyUnconfirmed(NodeId id) const {
  const auto report = census.report();
  const auto cluster = store.cluster();
  const DataNodeReport* node = report->Find(id);
  if (node == nullptr || RecordedEpoch(*cluster, id) == 0) return "";
  // A deposed leader can find only its successor's marker, which hides that the disk is an old one.
  const bool lacks_marker = node->listing && node->listing->disk.shown == 0 &&
                            node->listing->disk.recorded == RecordedEpoch(*cluster, id);
  if (node->listing && !lacks_marker && census.AbsenceSince(*node) < Certainty::kSuspected &&
      !HasUnrecordedDisk(*cluster, *node)) {
    // A job flushes copies, and the statistics then no longer show which ones have begun empty.
    const Instant since =
        std::max(report->leads_since, node->presence.returned_at.value_or(Instant::min()));
    const bool awaits_reading = report->review && !node->reading.value && !node->hides_statistics &&
                                clock.Now() < since + datanode::kStatisticsPatience;
    return awaits_reading
               ? "the leader has not read the statistics of " + node->node.tcp_address + " yet"
               : "";
  }
  return "the leader has not identified the disk of " + node->node.tcp_address +
         " since its start; if this lasts, check that node's log and free space";
}

}  // namespace almanac::supervisor
