// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/deletes/settling.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>

#include "base/log.h"
#include "model/lookups.h"
#include "supervisor/deletes/plan.h"
#include "supervisor/gateways/delete_desk.h"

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

/// Each attempt reopens shards.
struct Retries {
  std::map<std::uint64_t, Instant> not_before;
};

void Commit(const DeleteEnvironment& env, const model::NoteDeletes& command) {
  if (command.deletes.empty() && command.drops.empty() && command.ports.empty()) return;
  // A later round finds the same again.
  static_cast<void>(env.gaps.store.Execute(command));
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
  auto& not_before = term.Keep<Retries>()->not_before;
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
