// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/deletes/settling.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>

#include "base/log.h"
#include "base/numbers.h"
#include "model/conditions/observations.h"
#include "model/lookups.h"
#include "supervisor/deletes/plan.h"
#include "supervisor/gaps/copy_gaps.h"
#include "supervisor/gaps/repair_claim.h"
#include "supervisor/jobs/removal_window.h"

namespace almanac::supervisor::deletes {
namespace {

using model::DeleteStage;

/// A gateway needs a moment after each start to see that its port is guarded. Other gateways report
/// the deletes of that time.
constexpr std::chrono::seconds kUnguardedGrace{10};
constexpr std::chrono::hours kSettlingStepMax{1};
constexpr std::chrono::seconds kAfterFailedSettling{10};

struct UnguardedSince {
  std::map<NodeId, Instant> by_node;
};

/// Each attempt flushes or reopens shards. `kTask` gives each task its own object in the term.
template <int kTask>
struct Retries {
  std::map<std::uint64_t, Instant> not_before;
};

void Commit(const DeleteEnvironment& env, const model::NoteDeletes& command) {
  if (command.deletes.empty() && command.drops.empty() && command.ports.empty()) return;
  // A later round finds the same again.
  static_cast<void>(env.gaps.store.Execute(command));
}

/// The first time whose points the fill may take. In an older shard, one owner may have missed an
/// unrecorded delete, unless the owners have been found equal since.
std::int64_t FirstFilled(const model::Cluster& cluster, const model::RecordedDelete& statement,
                         ShardId shard) {
  const model::Gaps& record = model::GapsOf(cluster);
  const std::int64_t unseen = record.UndeletedSince(statement.database);
  const model::ShardVerdict* verdict = model::ObservationsOf(cluster).verdicts.Find(shard);
  const bool is_exact =
      record.HasOnlyRecordedDeletes(statement.database, shard) ||
      (verdict != nullptr && verdict->is_clean() && verdict->compared_at > unseen);
  return is_exact ? statement.first : std::max(statement.first, ClampedSum(unseen, 1));
}

enum class Filled : std::uint8_t { kDone, kWaits, kFailed };

Filled FillShard(const DeleteEnvironment& env, store::LeaderTerm& term, std::uint64_t id,
                 ShardId shard) {
  const auto report = env.gaps.ReportOf(term);
  const auto cluster = env.gaps.store.cluster();
  const std::vector<model::RecordedDelete>& all = model::GapsOf(*cluster).deletes;
  const auto statement = std::ranges::find(all, id, &model::RecordedDelete::id);
  const model::ShardView view = model::FindShard(*cluster, shard);
  if (statement == all.end() || !view || !view.is_live ||
      view.database->name != statement->database)
    return Filled::kDone;
  const gaps::RepairClaim claim(env.gaps, term, *cluster, {{statement->database}, shard, true});
  if (!report || !claim.WhyStop().empty()) return Filled::kWaits;
  const fitness::Judge judge(fitness::Evidence{*report, *cluster, env.gaps.clock.WallNow()});
  const std::int64_t first = FirstFilled(*cluster, *statement, shard);
  // With a later start, a fill would skip the files that were written before that time.
  const copies::FillRange range{
      .since = model::kMinTime,
      .until = statement->last,
      .announce = [&](std::int64_t, std::int64_t) { return claim.WhyStop(); },
      .takes =
          [&](std::string_view measurement, std::int64_t time) {
            return time >= first && (statement->measurements.empty() ||
                                     std::ranges::contains(statement->measurements, measurement));
          }};
  std::vector<copies::Pair> pairs;
  for (const model::ShardOwner& source : *view.owners) {
    for (const model::ShardOwner& target : *view.owners) {
      if (source.node_id == target.node_id || first > range.until) continue;
      if (!gaps::WhyNotFill(judge, {shard, source.node_id, target.node_id}).empty())
        return Filled::kWaits;
      pairs.push_back({IdentityWithOwners(*cluster, shard),
                       report->Find(source.node_id)->node.tcp_address,
                       report->Find(target.node_id)->node.tcp_address});
    }
  }
  for (const copies::Pair& pair : pairs) {
    copies::Progress progress;
    progress.why_not_write = [&claim] { return claim.WhyStop(); };
    const copies::MergeReport merged =
        env.gaps.copies.Merge(pair, {.fill = range}, progress, claim.stop());
    using enum copies::Outcome;
    if (merged.written > 0)
      log::Info("Filled a shard after a delete",
                {{"shard", shard.value()}, {"node", pair.destination}, {"values", merged.written}});
    // What a refusal leaves is for the comparison to report.
    if (merged.outcome != kDone && merged.outcome != kRefused && merged.outcome != kSourceUnlisted)
      return claim.WhyStop().empty() ? Filled::kFailed : Filled::kWaits;
  }
  return Filled::kDone;
}

}  // namespace

void ReviewRecord(const DeleteEnvironment& env, store::LeaderTerm& term) {
  const auto report = env.gaps.ReportOf(term);
  const auto cluster = env.gaps.store.cluster();
  if (cluster->feature_level() < model::FeatureLevel::kDeletes) return;
  const model::Gaps& record = model::GapsOf(*cluster);
  model::NoteDeletes changes;
  // A statement has its database's turn for as long as this leader drives it.
  std::map<std::string, DeleteDesk::Turn> turns;
  const auto is_left = [&](const std::string& database) {
    DeleteDesk::Turn& turn = turns[database];
    if (!turn) turn = term.Keep<DeleteDesk>()->TryTurn(database, {});
    return turn != nullptr;
  };
  for (const model::RecordedDelete& each : record.deletes) {
    if (each.stage == DeleteStage::kRunning && is_left(each.database))
      changes.deletes.push_back({each.id, DeleteStage::kCut});
  }
  for (const model::PendingDrop& each : record.drops) {
    if (each.is_running && is_left(each.database)) changes.drops.push_back({each.id});
  }
  std::map<NodeId, Instant>& since = term.Keep<UnguardedSince>()->by_node;
  const std::map<NodeId, Instant> earlier = std::exchange(since, {});
  const Instant now = env.gaps.clock.Now();
  if (!report) return Commit(env, changes);
  for (const DataNodeReport& node : report->nodes) {
    const model::NotedPort port{node.node.id, node.client_port == wire::ClientPort::kGuarded};
    if (!IsRunning(node) || std::ranges::contains(record.ports, port)) continue;
    if (!port.is_guarded)
      since[port.node] = earlier.contains(port.node) ? earlier.at(port.node) : now;
    if (port.is_guarded || !node.gateway_start || now >= since[port.node] + kUnguardedGrace)
      changes.ports.push_back(port);
  }
  Commit(env, changes);
}

void EndCutDeletes(const DeleteEnvironment& env, store::LeaderTerm& term) {
  const auto cluster = env.gaps.store.cluster();
  auto& not_before = term.Keep<Retries<0>>()->not_before;
  std::erase_if(not_before, [&](const auto& each) { return each.second <= env.gaps.clock.Now(); });
  for (const model::RecordedDelete& each : model::GapsOf(*cluster).deletes) {
    const auto report = each.stage == DeleteStage::kCut ? env.gaps.ReportOf(term) : nullptr;
    if (!report || not_before.contains(each.id)) continue;
    const fitness::Judge judge(fitness::Evidence{*report, *cluster, env.gaps.clock.WallNow()});
    if (!WhyNotAllOwners(judge, each.shards).empty() ||
        model::FindJobAtWork(cluster->private_state(), each.shards).first != 0) {
      continue;
    }
    const DeleteDesk::Turn turn = term.Keep<DeleteDesk>()->TryTurn(each.database, each.shards);
    if (!turn) continue;
    Sessions sessions(env, term.stop(), Sessions::Mode::kAll);
    for (const DataNodeReport& node : report->nodes) {
      wire::DeleteOrder opening = OpeningFor(*cluster, node.node.id, each.database, each.shards);
      // Without gateways, no tombstone is loaded, but no statement is driven either.
      if (IsRunning(node) && node.client_port != wire::ClientPort::kBare &&
          std::ranges::any_of(opening.shards, &wire::OrderedShard::has_copy)) {
        sessions.Add(node.node, std::move(opening));
      }
    }
    // Opening a session ends the earlier one, and fails while a step of that still runs.
    sessions.Run(wire::DeleteStep::kOpen, env.gaps.clock.Now() + wire::kDeletePatience);
    for (const Sessions::Member& member : sessions.members())
      sessions.Run(wire::DeleteStep::kReload, env.gaps.clock.Now() + kSettlingStepMax,
                   member.node.id);
    if (const Sessions::Member* failed = sessions.failed()) {
      log::Info("Cannot settle an interrupted delete yet",
                {{"database", each.database}, {"reason", failed->failure}});
      not_before[each.id] =
          env.gaps.clock.Now() + (failed->is_unreached ? Duration() : kAfterFailedSettling);
      continue;
    }
    Commit(env, {.deletes = {{each.id, DeleteStage::kUnequal, each.shards}}});
  }
}

void FillUnequalOwners(const DeleteEnvironment& env, store::LeaderTerm& term) {
  const auto cluster = env.gaps.store.cluster();
  auto& not_before = term.Keep<Retries<1>>()->not_before;
  std::erase_if(not_before, [&](const auto& each) { return each.second <= env.gaps.clock.Now(); });
  for (const model::RecordedDelete& each : model::GapsOf(*cluster).deletes) {
    if (each.stage != DeleteStage::kUnequal || not_before.contains(each.id)) continue;
    std::vector<ShardId> rest;
    for (const ShardId shard : each.shards) {
      const Instant began = env.gaps.clock.Now();
      const Filled filled = FillShard(env, term, each.id, shard);
      if (filled != Filled::kDone) rest.push_back(shard);
      const Instant now = env.gaps.clock.Now();
      if (filled == Filled::kFailed)
        not_before[each.id] = now + std::max<Duration>(now - began, kAfterFailedSettling);
    }
    if (rest != each.shards) Commit(env, {.deletes = {{each.id, DeleteStage::kUnequal, rest}}});
  }
}

void RemoveDroppedShards(const DeleteEnvironment& env, store::LeaderTerm& term) {
  const auto cluster = env.gaps.store.cluster();
  for (const model::PendingDrop& drop : model::GapsOf(*cluster).drops) {
    const auto report = drop.is_running ? nullptr : env.gaps.ReportOf(term);
    if (!report) continue;
    model::DropProgress progress{drop.id};
    std::vector<const DataNodeReport*> returned;
    for (const DataNodeReport& node : report->nodes) {
      if (!IsRunning(node) || !std::ranges::contains(drop.nodes, node.node.id)) continue;
      // Without a gateway to hold its writes, a removal could hide new points. The copies stay as
      // strays.
      if (std::ranges::contains(model::GapsOf(*cluster).ports,
                                model::NotedPort{node.node.id, false})) {
        progress.cleared.push_back(node.node.id);
      } else if (node.client_port != wire::ClientPort::kBare) {
        returned.push_back(&node);
      }
    }
    const auto turn =
        returned.empty() ? nullptr : term.Keep<DeleteDesk>()->TryTurn(drop.database, {});
    Sessions sessions(env, term.stop(), Sessions::Mode::kAny);
    for (const DataNodeReport* node : returned) {
      if (turn)
        sessions.Add(node->node, OpeningFor(*cluster, node->node.id, drop.database, drop.shards));
    }
    sessions.Run(wire::DeleteStep::kOpen, env.gaps.clock.Now() + wire::kDeletePatience);
    sessions.Run(wire::DeleteStep::kDrop, env.gaps.clock.Now() + kSettlingStepMax);
    for (const Sessions::Member& member : sessions.members()) {
      if (member.failure.empty()) progress.cleared.push_back(member.node.id);
    }
    if (!progress.cleared.empty()) Commit(env, {.drops = {progress}});
  }
}

}  // namespace almanac::supervisor::deletes
