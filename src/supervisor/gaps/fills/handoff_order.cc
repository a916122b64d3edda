// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gaps/fills/handoff_order.h"

#include <algorithm>
#include <chrono>
#include <ranges>

#include "model/conditions/observations.h"
#include "model/lookups.h"
#include "supervisor/gaps/fills/copy_gaps.h"
#include "supervisor/losses/copy_review.h"

namespace almanac::supervisor::gaps {

namespace {

constexpr std::chrono::seconds kDeliveriesPatience{5};
/// Beyond this time after the grace, the comparison reports what the check has not settled.
constexpr std::chrono::minutes kLateCopyPatience{10};
/// For each owner. The comparison reports the others.
constexpr std::size_t kLateConflictsMax = 1'000'000;

Result<wire::DeliveriesAnswer> AskForDeliveries(const GapEnvironment& env, store::LeaderTerm& term,
                                                NodeId id, wire::DeliveriesQuestion question) {
  const auto cluster = env.store.cluster();
  const model::Node* node = model::FindDataNode(cluster->public_state(), id);
  if (node == nullptr) return Fail(ErrorCode::kNotFound, "the node has been removed");
  return env
      .ask_gateway(node->tcp_address, EncodeQuestion(question), kDeliveriesPatience, term.stop())
      .and_then(wire::DecodeDeliveriesAnswer);
}

/// Sorted.
Result<std::vector<std::uint64_t>> ReadDeliveredIds(const GapEnvironment& env,
                                                    store::LeaderTerm& term, const LateCopy& copy) {
  std::vector<std::uint64_t> ids;
  while (ids.size() < copy.delivered.points) {
    const auto answer = AskForDeliveries(env, term, copy.node, {copy.delivered.shard, ids.size()});
    if (!answer) return std::unexpected(answer.error());
    if (answer->ids.empty()) break;
    ids.append_range(answer->ids);
  }
  std::ranges::sort(ids);
  return ids;
}

FillOrder OrderFor(const LateCopy& copy, NodeId source, decltype(FillOrder::replaces) replaces) {
  return {copy.delivered.shard, source,  copy.node,          copy.delivered.first,
          copy.delivered.last,  nullptr, std::move(replaces)};
}

/// Returns the source's values that the copy has differently. With `among`, it returns only those.
std::expected<std::set<std::uint64_t>, FillEnd> FindConflicts(
    const GapEnvironment& env, store::LeaderTerm& term, const LateCopy& copy, NodeId source,
    const std::set<std::uint64_t>* among) {
  std::set<std::uint64_t> found;
  const auto note = [&](std::uint64_t /*point*/, std::uint64_t value) {
    if (among != nullptr ? among->contains(value) : found.size() < kLateConflictsMax)
      found.insert(value);
    return false;
  };
  const FillEnd end = RunFill(env, term, OrderFor(copy, source, note));
  if (end != FillEnd::kDone) return std::unexpected(end);
  return found;
}

}  // namespace

// A queue whose earlier count is unknown may have got its writes at any time.
void HandoffOrder::NoteQueues(const DataNodeReport& sender) {
  const auto& statistics = sender.reading.value;
  auto& known = senders_[sender.node.id].statistics;
  if (!statistics || statistics == known) return;
  const std::lock_guard lock(mutex_);
  for (const auto& [queue, now] : statistics->handoff.queues) {
    const bool is_unchanged = known && known->started == statistics->started &&
                              known->handoff.queues.contains(queue) &&
                              known->handoff.queues.at(queue).writes == now.writes &&
                              known->handoff.queues.at(queue).succeeded == now.succeeded;
    if (!is_unchanged && !now.is_unused())
      queued_until_[queue] = sender.reading.received.unix_nanos;
  }
  std::erase_if(queued_until_, [&](const auto& each) {
    return each.second < sender.reading.received.unix_nanos - 7 * kDay;
  });
  known = statistics;
  read_at_[sender.node.id] = sender.reading.asked_at;
}

std::vector<std::shared_ptr<LateCopy>> HandoffOrder::FindDue(const GapEnvironment& env,
                                                             store::LeaderTerm& term,
                                                             const fitness::Judge& judge) {
  const model::Gaps& record = model::GapsOf(judge.cluster());
  for (const DataNodeReport& node : judge.census().nodes) {
    NoteQueues(node);
    const model::NodeTimes times = record.TimesOf(node.node.id);
    UnixNanos& asked_for = senders_[times.node].asked_for;
    if (times.settled_at == 0 || times.settled_at == asked_for ||
        !IsFit(judge.OfNode(times.node), fitness::Purpose::kFillTarget)) {
      continue;
    }
    const auto answer = AskForDeliveries(env, term, times.node, {});
    if (!answer) continue;
    asked_for = times.settled_at;
    const std::lock_guard lock(mutex_);
    for (const wire::DeliveredShard& each : answer->shards) {
      const auto age = static_cast<UnixNanos>(std::min<std::uint64_t>(each.age_nanos, 365 * kDay));
      copies_[{times.node, each.shard}] =
          std::make_shared<LateCopy>(times.node, each, times.settled_at,
                                     std::min(times.owed_since, env.now() - age), env.clock.Now());
    }
  }
  const std::lock_guard lock(mutex_);
  std::erase_if(copies_, [&](const auto& each) {
    const model::ShardView shard = model::FindShard(judge.cluster(), each.first.second);
    return record.TimesOf(each.first.first).settled_at != each.second->settled_at || !shard ||
           !shard.is_live || !shard.owners->Contains(each.first.first);
  });
  return copies_ | std::views::values | std::ranges::to<std::vector>();
}

FillEnd HandoffOrder::Check(const GapEnvironment& env, store::LeaderTerm& term, LateCopy& copy) {
  const Instant now = env.clock.Now();
  if (now >= copy.sampled_at.value_or(copy.found_at) + env.grace + kLateCopyPatience)
    return End(env, term, copy, /*has_conflict=*/true);
  if (copy.sampled_at)
    return now < *copy.sampled_at + env.grace ? FillEnd::kWaits : Settle(env, term, copy);
  const auto cluster = env.store.cluster();
  const model::ShardView shard = model::FindShard(*cluster, copy.delivered.shard);
  if (!shard) return FillEnd::kWaits;
  bool has_conflict = false;
  for (const model::ShardOwner& owner : *shard.owners) {
    if (owner.node_id == copy.node) continue;
    if (!copy.conflicts.contains(owner.node_id)) {
      auto found = FindConflicts(env, term, copy, owner.node_id, nullptr);
      if (!found) return found.error();
      copy.conflicts[owner.node_id] = std::move(*found);
    }
    has_conflict = has_conflict || !copy.conflicts[owner.node_id].empty();
  }
  if (!has_conflict) return End(env, term, copy, /*has_conflict=*/false);
  copy.sampled_at = env.clock.Now();
  return FillEnd::kWaits;
}

std::vector<NodeId> HandoffOrder::FindWinners(const CensusReport& report,
                                              const model::Cluster& cluster,
                                              const LateCopy& copy) const {
  std::vector<NodeId> stayed;
  const ShardId shard = copy.delivered.shard;
  const std::lock_guard lock(mutex_);
  for (const NodeId owner : std::views::keys(copy.conflicts)) {
    const model::Absence absence = model::ObservationsOf(cluster).AbsenceOf(owner);
    if (absence.is_away() || absence.returned_at >= copy.outage_began) continue;
    const auto queued = queued_until_.find({owner, shard});
    if ((queued != queued_until_.end() && queued->second >= copy.outage_began) ||
        !StateOfCopy(report, cluster, shard, owner).doubts.empty()) {
      return {};
    }
    stayed.push_back(owner);
  }
  return stayed;
}

FillEnd HandoffOrder::Settle(const GapEnvironment& env, store::LeaderTerm& term, LateCopy& copy) {
  // Only later statistics of all nodes show whether an owner was owed handoff at the first look.
  const auto report = env.ReportOf(term);
  const auto is_read_since = [&](const DataNodeReport& node) {
    const std::lock_guard lock(mutex_);
    return read_at_.contains(node.node.id) && read_at_.at(node.node.id) >= copy.sampled_at;
  };
  if (!report || !std::ranges::all_of(report->nodes, is_read_since)) return FillEnd::kWaits;
  const std::vector<NodeId> winners = FindWinners(*report, *env.store.cluster(), copy);
  bool is_sample_cut = false;
  std::set<std::uint64_t> lasting;
  for (auto& [owner, values] : copy.conflicts) {
    if (values.empty()) continue;
    is_sample_cut = is_sample_cut || values.size() == kLateConflictsMax;
    auto found = FindConflicts(env, term, copy, owner, &values);
    if (!found) return found.error();
    values = std::move(*found);
    lasting.insert_range(values);
  }
  if (!winners.empty() && !lasting.empty()) {
    const auto delivered = ReadDeliveredIds(env, term, copy);
    if (!delivered) return FillEnd::kFailed;
    const auto is_old = [&](std::uint64_t point, std::uint64_t value) {
      const auto has_it = [&](NodeId owner) { return copy.conflicts.at(owner).contains(value); };
      const bool is =
          std::ranges::all_of(winners, has_it) && std::ranges::binary_search(*delivered, point);
      if (is) lasting.erase(value);
      return is;
    };
    const FillEnd end = RunFill(env, term, OrderFor(copy, winners.front(), is_old));
    if (end != FillEnd::kDone) return end;
  }
  return End(env, term, copy, is_sample_cut || !lasting.empty());
}

FillEnd HandoffOrder::End(const GapEnvironment& env, store::LeaderTerm& term, const LateCopy& copy,
                          bool has_conflict) {
  const ShardId shard = copy.delivered.shard;
  const auto doubt = DoubtTarget(*env.store.cluster(), {shard, {}, copy.node}, env.now());
  if (has_conflict && doubt && !env.store.Execute(*doubt)) return FillEnd::kFailed;
  // Otherwise the gateway forgets them after an hour, and a new leader repeats the check.
  static_cast<void>(
      AskForDeliveries(env, term, copy.node, {.shard = shard, .forget = copy.delivered.points}));
  const std::lock_guard lock(mutex_);
  const auto entry = copies_.find({copy.node, shard});
  if (entry != copies_.end() && entry->second.get() == &copy) copies_.erase(entry);
  return FillEnd::kDone;
}

}  // namespace almanac::supervisor::gaps
