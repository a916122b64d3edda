// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gaps/results/sources.h"

#include <algorithm>
#include <map>
#include <vector>

#include "base/numbers.h"
#include "model/lookups.h"

namespace almanac::supervisor::gaps {

namespace {

using fitness::Condition;
using fitness::JudgedCopy;
using fitness::JudgedShard;
using fitness::Purpose;

constexpr const char* kNoNodeReady = "no data node is ready";
constexpr const char* kNoSoleReader =
    "no ready data node owns all of its source; add gateways, or keep the database together";

void AddShardsIn(const fitness::Judge& judge, const model::RetentionPolicy* policy, Range times,
                 std::vector<JudgedShard>* shards) {
  if (policy == nullptr) return;
  model::ForEachGroupIn(policy->shard_groups, times.from, times.until - 1,
                        [&](const model::ShardGroup& group) {
                          for (const model::Shard& shard : group.shards)
                            shards->push_back(judge.OfShard(shard));
                        });
}

/// Returns a copy that lacks points, and that `reader` may read; null if there is none. An owner
/// reads its own copy, and any other node that of any owner that responds.
const JudgedCopy* FindUnfitRead(const JudgedShard& shard, NodeId reader,
                                fitness::Conditions excused = {}) {
  const auto is_unfit = [&](const JudgedCopy& copy) {
    return !IsFit(copy.conditions.Without(excused), Purpose::kRecompute);
  };
  if (const JudgedCopy* own = shard.Find(reader)) return is_unfit(*own) ? own : nullptr;
  const bool has_fit = !std::ranges::all_of(shard.copies, is_unfit);
  const auto found = std::ranges::find_if(shard.copies, [&](const JudgedCopy& copy) {
    return is_unfit(copy) && !(has_fit && copy.conditions.Has(Condition::kDown));
  });
  return found == shard.copies.end() ? nullptr : &*found;
}

}  // namespace

std::expected<NodeId, std::string> FindFitNode(const fitness::Judge& judge, const RerunQuery& query,
                                               Range points, NodeId holder) {
  std::vector<JudgedShard> shards;
  if (const model::Database* target =
          model::FindDatabase(judge.cluster(), query.reach.target.first)) {
    AddShardsIn(judge, FindRetentionPolicyOrDefault(*target, query.reach.target.second), points,
                &shards);
  }
  for (const JudgedShard& shard : std::exchange(shards, {})) {
    for (const JudgedCopy& copy : shard.copies) {
      if (copy.conditions.Has(Condition::kQueued) && !copy.conditions.Has(Condition::kDown)) {
        return std::unexpected(Describe(Condition::kQueued, copy.address()));
      }
    }
  }
  for (const model::RetentionPolicy* policy : SourcePolicies(judge.cluster(), query.reach)) {
    AddShardsIn(judge, policy, {ClampedSum(points.from, -query.reach.look_back), points.until},
                &shards);
  }
  std::string why = kNoNodeReady;
  std::optional<NodeId> best;
  // A bare node's reply can vanish, and fill() would then overwrite a right result.
  const bool can_ask_others = judge.census().NodesWithoutGateway().empty();
  for (const DataNodeReport& node : judge.census().nodes) {
    const NodeId id = node.node.id;
    const fitness::Conditions is = judge.OfNode(id);
    if (!IsFit(is, Purpose::kService) ||
        is.HasAny({Condition::kMaintenance, Condition::kWrongClock}))
      continue;
    const bool reads_all = std::ranges::all_of(shards, [&](const JudgedShard& shard) {
      if (!can_ask_others && shard.Find(id) == nullptr) {
        if (why == kNoNodeReady) why = kNoSoleReader;
        return false;
      }
      const JudgedCopy* unfit = FindUnfitRead(shard, id);
      if (unfit != nullptr) {
        why = "shard " + std::to_string(shard.id.value()) + ": " +
              WhyUnfit(unfit->conditions, Purpose::kRecompute, unfit->address(), shard.id);
      }
      return unfit == nullptr;
    });
    if (reads_all && (!best || id == holder)) best = id;
  }
  if (!best) return std::unexpected(why);
  return *best;
}

std::set<std::string> FindExposed(const fitness::Judge& judge, const QueryCatalog& queries,
                                  NodeId runner, const std::set<NodeId>& shaken) {
  const UnixNanos now = judge.now().unix_nanos;
  std::map<std::pair<std::string, std::string>, UnixNanos> read_since;
  for (const RerunQuery& query : queries.all()) {
    const UnixNanos since =
        ClampedSum(query.schedule.NextRunFrom(now - kMinute), -query.reach.look_back);
    for (const auto& source : query.reach.sources) {
      UnixNanos& oldest = read_since.try_emplace(source, since).first->second;
      oldest = std::min(oldest, since);
    }
  }
  std::set<std::string> exposed;
  for (const auto& [source, since] : read_since) {
    const model::Database* database = model::FindDatabase(judge.cluster(), source.first);
    if (database == nullptr || database->name == kMonitorDatabaseName) continue;
    std::vector<JudgedShard> shards;
    AddShardsIn(judge, FindRetentionPolicyOrDefault(*database, source.second), {since, now},
                &shards);
    for (const JudgedShard& shard : shards) {
      const bool is_owner = shard.Find(runner) != nullptr;
      // After a planned reboot, a queue is listed for a while although its backlog has arrived.
      fitness::Conditions excused{Condition::kClaimed};
      excused.Set(Condition::kQueued, !is_owner);
      const auto is_shaken = [&](const JudgedCopy& copy) { return shaken.contains(copy.id()); };
      if (shaken.contains(runner) || (!is_owner && std::ranges::any_of(shard.copies, is_shaken)) ||
          FindUnfitRead(shard, runner, excused) != nullptr) {
        exposed.insert(database->name);
      }
    }
  }
  return exposed;
}

}  // namespace almanac::supervisor::gaps
