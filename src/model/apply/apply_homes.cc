// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The commands of homes.h, and what other commands do to the placement rules.
//
// Layer: model.
#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/limits.h"
#include "model/apply/apply_to.h"
#include "model/apply/home_rules.h"
#include "model/apply/rejections.h"
#include "model/apply/shard_group_rules.h"
#include "model/backups/restores.h"
#include "model/jobs/barrier_database.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"

namespace almanac::model {
namespace {

/// Limits the rules for databases that do not exist yet. Other rules are removed with their
/// database, but these could accumulate.
constexpr std::size_t kRulesInAdvanceMax = 1000;

/// Removes duplicates, and homes that are not data nodes.
void KeepKnownHomes(const Draft& draft, std::vector<NodeId>& homes) {
  std::set<NodeId> seen;
  std::erase_if(homes, [&](NodeId home) {
    return FindDataNode(draft.state, home) == nullptr || !seen.insert(home).second;
  });
}

bool IsPlaceable(const Draft& draft, const std::string& database) {
  return database != kInternalDatabase &&
         (draft.state.databases.Find(database) != nullptr ||
          RestoresOf(draft.internal).FindByDatabase(database) != nullptr);
}

bool HasRulesOrUserDatabases(const Draft& draft) {
  const PlacementRules& rules = RulesOf(draft.internal);
  return rules.fallback != PlacementRule::kUnset || !rules.databases.empty() ||
         HasUserDatabases(draft.state);
}

Outcome TooManyReplicas() {
  return Rejected("the minimum of replicas must not exceed " + std::to_string(kMinReplicasMax));
}

/// Whether `database`, which does not exist, may get an entry.
Outcome CheckRoomInAdvance(const Draft& draft, const std::string& database) {
  if (database.size() > limits::kNameBytesMax) return Rejected(text::kNameTooLong);
  std::size_t in_advance = 0;
  RulesOf(draft.internal).databases.ForEach([&](const DatabaseHomes& each) {
    if (each.database != database && !IsPlaceable(draft, each.database)) ++in_advance;
  });
  if (in_advance < kRulesInAdvanceMax) return {};
  return Rejected("too many rules for databases that do not exist: the limit is " +
                  std::to_string(kRulesInAdvanceMax));
}

Outcome CheckPlacementRule(const Draft& draft, const SetPlacementRule& command) {
  if (command.rule > PlacementRule::kTogether) return Rejected("unknown placement rule");
  if (command.database.size() > limits::kNameBytesMax) return Rejected(text::kNameTooLong);
  if (command.database == kInternalDatabase) {
    return Rejected("database \"_internal\" is always spread");
  }
  if (!command.homes.empty() &&
      (command.database.empty() || command.rule != PlacementRule::kTogether)) {
    return Rejected("homes need a database and the rule together");
  }
  std::vector<NodeId> known = command.homes;
  KeepKnownHomes(draft, known);
  if (known != command.homes) return Rejected("each home must be a different data node");
  if (command.database.empty() || command.rule == PlacementRule::kUnset ||
      IsPlaceable(draft, command.database)) {
    return {};
  }
  return CheckRoomInAdvance(draft, command.database);
}

}  // namespace

// The outcome's value is 1 if the rule was stored, and 0 if `only_if_new` prevented that.
Outcome ApplyTo(Draft& draft, const SetPlacementRule& command, const EntryContext&) {
  if (Outcome valid = CheckPlacementRule(draft, command); !valid.ok()) return valid;
  if (command.only_if_new && HasRulesOrUserDatabases(draft)) return {};
  PlacementRules rules = RulesOf(draft.internal);
  if (command.database.empty()) {
    rules.fallback = command.rule;
    rules.EditEach([](DatabaseHomes&) {});
  } else {
    DatabaseHomes entry = rules.EntryOf(command.database);
    entry.rule = command.rule;
    entry.is_chosen = !command.homes.empty();
    if (entry.is_chosen) entry.homes = command.homes;
    if (command.rule == PlacementRule::kUnset && !IsPlaceable(draft, command.database)) {
      entry.homes.clear();
    }
    rules.Put(std::move(entry));
  }
  StoreRules(draft, std::move(rules));
  return {"", 1};
}

// A database may have been dropped, or a node removed, since the plan was made.
Outcome ApplyTo(Draft& draft, const SetHomes& command, const EntryContext&) {
  PlacementRules rules = RulesOf(draft.internal);
  for (const DatabaseHomes& each : command.databases) {
    if (!IsPlaceable(draft, each.database)) continue;
    DatabaseHomes entry = rules.EntryOf(each.database);
    entry.homes = each.homes;
    KeepKnownHomes(draft, entry.homes);
    rules.Put(std::move(entry));
  }
  StoreRules(draft, std::move(rules));
  return {};
}

Outcome ApplyTo(Draft& draft, const RestorePlacement& command, const EntryContext&) {
  PlacementRules rules = command.rules;
  PlacementRule highest = std::max(rules.fallback, rules.default_rule);
  std::uint32_t most = rules.min_replicas;
  rules.EditEach([&](DatabaseHomes& each) {
    highest = std::max(highest, each.rule);
    most = std::max(most, each.min_replicas);
    if (!IsPlaceable(draft, each.database)) each = {each.database};
    if (!rules.has_defaults()) each.min_replicas = 0;
    KeepKnownHomes(draft, each.homes);
  });
  if (highest > PlacementRule::kTogether) return Rejected("unknown placement rule");
  if (most > kMinReplicasMax) return TooManyReplicas();
  const PlacementRules& present = RulesOf(draft.internal);
  rules.unsettled_raises = present.unsettled_raises;
  if (!rules.has_defaults()) {
    rules.default_rule = PlacementRule::kUnset;
    if (draft.internal.feature_level >= FeatureLevel::kDefaults) {
      rules = WithDefaults(std::move(rules), draft.state);
      if (present.has_defaults()) rules.min_replicas = present.min_replicas;
    }
  }
  StoreRules(draft, std::move(rules));
  return {};
}

Outcome ApplyTo(Draft& draft, const SetMinReplicas& command, const EntryContext&) {
  if (command.replicas > kMinReplicasMax) return TooManyReplicas();
  const PlacementRules before = RulesOf(draft.internal);
  PlacementRules rules = before;
  if (!rules.has_defaults()) rules.min_replicas = 1;
  bool has_risen = false;
  std::uint64_t changed = 0;
  const auto set = [&](DatabaseHomes& entry) {
    if (entry.min_replicas != command.replicas || entry.is_inherited) ++changed;
    const std::uint32_t wanted = command.replicas != 0 ? command.replicas : rules.min_replicas;
    has_risen = has_risen || wanted > before.MinReplicasOf(entry.database);
    entry.min_replicas = command.replicas;
    entry.is_inherited = false;
  };
  if (command.is_for_inherited) {
    rules.EditEach([&](DatabaseHomes& each) {
      if (each.is_inherited) set(each);
    });
  } else if (command.database.empty()) {
    rules.min_replicas = command.replicas != 0 ? command.replicas : kDefaultMinReplicas;
    has_risen = rules.min_replicas > std::max(before.min_replicas, 1U);
    changed = rules.min_replicas != before.min_replicas ? 1 : 0;
  } else if (command.database == kInternalDatabase) {
    return Rejected("database \"_internal\" has no minimum of replicas");
  } else {
    if (!IsPlaceable(draft, command.database)) {
      // A restore stores the exception first, because it chooses the owners when it begins.
      if (draft.internal.feature_level < FeatureLevel::kDeletes) {
        return Rejected("database not found: " + command.database);
      }
      if (command.replicas != 0) {
        if (Outcome room = CheckRoomInAdvance(draft, command.database); !room.ok()) return room;
      }
    }
    DatabaseHomes entry = rules.EntryOf(command.database);
    set(entry);
    rules.Put(std::move(entry));
  }
  StoreRules(draft, std::move(rules));
  if (has_risen) NoteRaisedMinimum(draft);
  return {"", changed};
}

Outcome ApplyTo(Draft& draft, const SettleReplicas& command, const EntryContext&) {
  PlacementRules rules = RulesOf(draft.internal);
  if (rules.unsettled_raises == command.raises) rules.unsettled_raises = 0;
  StoreRules(draft, std::move(rules));
  return {};
}

void NoteAddedDataNode(Draft& draft) {
  const PlacementRules& rules = RulesOf(draft.internal);
  if (!rules.has_defaults()) return;
  std::uint32_t most = rules.min_replicas;
  rules.databases.ForEach(
      [&](const DatabaseHomes& each) { most = std::max(most, each.min_replicas); });
  const std::vector<Node>& nodes = draft.state.data_nodes->nodes;
  if (WithoutDraining(nodes, PlacementOf(draft.internal)).size() <= most) NoteRaisedMinimum(draft);
}

void AdoptDefaults(Draft& draft) {
  std::set<ShardId> moving;
  for (const auto& job : JobsOf(draft.internal).jobs) {
    job->ForEachUnfinished([&](std::size_t, const ShardTask& task) {
      const ShardPlace place = draft.shard_index.Find(draft.state.databases, task.shard);
      if (task.kind != TaskKind::kMove || !place) return false;
      const ShardOwners& owners =
          std::ranges::find(place.group->shards, task.shard, &Shard::id)->owners;
      if (owners.Contains(task.source) && owners.Contains(task.destination))
        moving.insert(task.shard);
      return false;
    });
  }
  StoreRules(draft, WithDefaults(RulesOf(draft.internal), draft.state, moving));
}

void ForgetHomesOf(Draft& draft, const std::string& database) {
  if (RulesOf(draft.internal).Find(database) == nullptr) return;
  PlacementRules rules = RulesOf(draft.internal);
  rules.databases.Erase(database);
  StoreRules(draft, std::move(rules));
}

void DropHome(Draft& draft, NodeId node) {
  PlacementRules rules = RulesOf(draft.internal);
  rules.EditEach([&](DatabaseHomes& each) { std::erase(each.homes, node); });
  StoreRules(draft, std::move(rules));
}

void PruneRulesAfterSetData(Draft& draft) {
  PlacementRules rules = RulesOf(draft.internal);
  rules.EditEach([&](DatabaseHomes& each) {
    if (!IsPlaceable(draft, each.database)) each = {each.database};
    KeepKnownHomes(draft, each.homes);
  });
  StoreRules(draft, std::move(rules));
}

}  // namespace almanac::model
