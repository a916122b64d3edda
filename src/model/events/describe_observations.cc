// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Events of what the leader observes.
//
// Layer: model.
#include <algorithm>
#include <array>
#include <set>
#include <string>
#include <string_view>

#include "base/go/go_time.h"
#include "base/numbers.h"
#include "model/conditions/gaps.h"
#include "model/conditions/observations.h"
#include "model/events/describe.h"
#include "model/events/event_history.h"
#include "model/lookups.h"

namespace almanac::model {
namespace {

/// For each node, so that a crash loop does not displace the other events.
constexpr int kRestartEventsPerDay = 10;

void DescribePresence(EventScope& scope, ShardId id) {
  const ShardNote* was = ObservationsOf(scope.before).notes.Find(id);
  const ShardNote* is = ObservationsOf(scope.after.internal).notes.Find(id);
  const ShardPresence before = was == nullptr ? ShardPresence::kWritten : was->presence;
  const ShardView shard = FindShard(scope.before, id);
  if (!shard || is == nullptr || is->presence == before || before == ShardPresence::kGivenUp)
    return;
  const std::string_view action = is->presence == ShardPresence::kLost      ? "shard.lost"
                                  : is->presence == ShardPresence::kGivenUp ? "shard.give-up"
                                                                            : "shard.found";
  scope.Add(action, shard.database->name, std::to_string(id.value()),
            "policy " + shard.policy->name);
}

void DescribeRestart(EventScope& scope, const Node& node, std::int64_t started) {
  constexpr const char* kAction = "data-node.restart";
  const EventFilter last_day{
      .since = ClampedSum(scope.now, -Duration(std::chrono::days(1)).count()), .action = kAction};
  const auto number =
      1 + std::ranges::count(EventsOf(scope.before.private_state()).Select(last_day),
                             EventText(node.tcp_address), &Event::object);
  if (number > kRestartEventsPerDay) return;
  std::string detail =
      started == 0 ? "its start time is unknown"
                   : "started at " + FormatGoTime(WallTime{started - started % 1'000'000'000});
  if (number == kRestartEventsPerDay) {
    detail += "; only " + std::to_string(number) + " restarts in 24 hours are recorded";
  }
  scope.Add(kAction, "", node.tcp_address, detail);
}

}  // namespace

void Describe(EventScope& scope, const NoteNode& command) {
  if (ObservationsOf(scope.before).Has(command.node, command.condition) == command.holds) return;
  const std::string& address = FindDataNode(scope.after.state, command.node)->tcp_address;
  if (command.condition == NodeCondition::kDown) {
    scope.Add(command.holds ? "data-node.down" : "data-node.up", "", address, command.cause);
  } else {
    scope.Add(command.holds ? "data-node.full" : "data-node.has-space", "", address, command.cause);
  }
}

void Describe(EventScope& scope, const NoteLeader& command) {
  const RaftId before = ObservationsOf(scope.before).leader;
  if (before == command.leader) return;
  const std::vector<Member>& members = scope.after.internal.members->members;
  const auto named = [&](RaftId id) {
    const auto found = std::ranges::find(members, id, &Member::raft_id);
    return found == members.end() ? "member " + std::to_string(id.value()) : found->http_address;
  };
  // Before the first observation, the previous leader is only assumed, so it is not named.
  const bool knows_before = scope.before.private_state().observations != nullptr;
  scope.Add("leader.elect", "", named(command.leader), knows_before ? "was " + named(before) : "");
}

void Describe(EventScope& scope, const NoteShards& command) {
  for (const ShardNote& note : command.notes) DescribePresence(scope, note.shard);
}

void Describe(EventScope& scope, const NoteCopies& command) { Describe(scope, command.shards); }

void Describe(EventScope& scope, const GiveUpShards& command) {
  for (const ShardId shard : command.shards) DescribePresence(scope, shard);
}

void Describe(EventScope& scope, const RecordDisk& command) {
  if (command.kind == DiskKind::kSame) return;
  scope.Add("data-node.disk", "", FindDataNode(scope.after.state, command.node)->tcp_address,
            Name(command.kind));
  if (const NodeDisk* disk = DisksOf(scope.before).Find(command.node)) {
    for (const DisplacedCopy& copy : disk->displaced) DescribePresence(scope, copy.shard);
  }
}

void Describe(EventScope& scope, const NoteFiles& command) {
  const std::int64_t before = DisksOf(scope.before).Find(command.node)->started;
  const Node* node = FindDataNode(scope.after.state, command.node);
  // At later levels, NoteProcess reports restarts.
  if (scope.before.feature_level() == FeatureLevel::kTurns && node != nullptr && before != 0 &&
      before != command.started) {
    DescribeRestart(scope, *node, command.started);
  }
}

void Describe(EventScope& scope, const NoteProcess& command) {
  const Node& node = *FindDataNode(scope.after.state, command.process.node);
  if (command.has_restarted) DescribeRestart(scope, node, command.process.started);
  if (command.gap_since == 0) return;
  scope.Add("continuous-query.gap", "", node.tcp_address,
            "continuous queries have failed on this node, whose log names them; results may be "
            "missing since " +
                FormatGoTime(WallTime{command.gap_since}));
}

void Describe(EventScope& scope, const SettleCopies& command) { Describe(scope, command.job); }

void Describe(EventScope& scope, const PassLease& command) {
  if (command.idle_since == 0) return;
  scope.Add("continuous-query.gap", "", "",
            "no data node has run continuous queries since " +
                FormatGoTime(WallTime{command.idle_since}));
}

void Describe(EventScope& scope, const GrantQueries& command) {
  Describe(scope, command.pass);
  const Node* node = FindDataNode(scope.after.state, command.pass.to);
  if (command.recomputes_since == 0 || node == nullptr) return;
  scope.Add("continuous-query.recompute", "", node->tcp_address,
            "recomputes all results since " + FormatGoTime(WallTime{command.recomputes_since}));
}

// Each gateway reports the start and the end of a statement, so a minute has only one event.
void Describe(EventScope& scope, const NoteGaps& command) {
  constexpr const char* kDelete = "points.delete";
  std::set<std::string> named{""};
  if (!command.deletions.empty()) {
    const EventFilter recent{
        .since = ClampedSum(scope.now, -Duration(std::chrono::minutes(1)).count()),
        .action = kDelete};
    for (const Event* event : EventsOf(scope.before.private_state()).Select(recent)) {
      named.insert(event->database);
    }
  }
  for (const auto& [database, time, last_shard] : command.deletions) {
    if (time <= GapsOf(scope.before).DeletedAt(database)) continue;
    if (!named.insert(EventText(database)).second) continue;
    scope.Add(kDelete, database, "",
              "a DELETE or DROP ran at " + FormatGoTime(WallTime{time - time % 1'000'000'000}));
  }
  constexpr auto kActions =
      std::to_array<std::string_view>({"shard.fill", "continuous-query.recomputed",
                                       "continuous-query.left-out", "continuous-query.accept"});
  for (const GapEvent& event : command.events) {
    const std::size_t at = static_cast<std::size_t>(event.kind) - 1;
    if (at < kActions.size())
      scope.Add(kActions.at(at), event.database, event.object, event.detail);
  }
}

void Describe(EventScope& scope, const SetMaintenance& command) {
  const std::vector<MaintenanceMark>& before = MaintenanceOf(scope.before).marks;
  if (command.until == 0 && !std::ranges::contains(before, command.node, &MaintenanceMark::node)) {
    return;
  }
  const Node* node = FindDataNode(scope.after.state, command.node);
  const std::vector<Node>& meta = scope.after.state.meta_nodes->nodes;
  scope.Add(command.until == 0 ? "maintenance.end" : "maintenance.start", "",
            node != nullptr ? node->tcp_address
                            : std::ranges::find(meta, command.node, &Node::id)->http_address);
}

}  // namespace almanac::model
