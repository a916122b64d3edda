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
#include "model/backups/restores.h"
#include "model/jobs/barrier_database.h"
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
  return draft.internal.rules != nullptr ||
         draft.state.databases.ForEachUntil([](Ordinal, const Database& database) {
           return database.name != kInternalDatabase && !IsBarrier(database);
         });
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
  const auto in_advance =
      std::ranges::count_if(RulesOf(draft.internal).databases, [&](const DatabaseHomes& each) {
        return each.database != command.database && !IsPlaceable(draft, each.database);
      });
  if (static_cast<std::size_t>(in_advance) < kRulesInAdvanceMax) return {};
  return Rejected("too many rules for databases that do not exist: the limit is " +
                  std::to_string(kRulesInAdvanceMax));
}

}  // namespace

// The outcome's value is 1 if the rule was stored, and 0 if `only_if_new` prevented that.
Outcome ApplyTo(Draft& draft, const SetPlacementRule& command, const EntryContext&) {
  if (Outcome valid = CheckPlacementRule(draft, command); !valid.ok()) return valid;
  if (command.only_if_new && HasRulesOrUserDatabases(draft)) return {};
  PlacementRules rules = RulesOf(draft.internal);
  if (command.database.empty()) {
    rules.fallback = command.rule;
  } else {
    DatabaseHomes& entry = EditableHomes(rules, command.database);
    entry.rule = command.rule;
    entry.is_chosen = !command.homes.empty();
    if (entry.is_chosen) entry.homes = command.homes;
    if (command.rule == PlacementRule::kUnset && !IsPlaceable(draft, command.database)) {
      entry.homes.clear();
    }
  }
  StoreRules(draft, std::move(rules));
  return {"", 1};
}

// A database may have been dropped, or a node removed, since the plan was made.
Outcome ApplyTo(Draft& draft, const SetHomes& command, const EntryContext&) {
  PlacementRules rules = RulesOf(draft.internal);
  for (const DatabaseHomes& each : command.databases) {
    if (!IsPlaceable(draft, each.database)) continue;
    std::vector<NodeId>& homes = EditableHomes(rules, each.database).homes;
    homes = each.homes;
    KeepKnownHomes(draft, homes);
  }
  StoreRules(draft, std::move(rules));
  return {};
}

Outcome ApplyTo(Draft& draft, const RestorePlacement& command, const EntryContext&) {
  PlacementRules rules{.fallback = command.rules.fallback};
  if (rules.fallback > PlacementRule::kTogether) return Rejected("unknown placement rule");
  for (const DatabaseHomes& each : command.rules.databases) {
    if (each.rule > PlacementRule::kTogether) return Rejected("unknown placement rule");
    if (!IsPlaceable(draft, each.database)) continue;
    DatabaseHomes& entry = EditableHomes(rules, each.database);
    entry = each;
    KeepKnownHomes(draft, entry.homes);
  }
  StoreRules(draft, std::move(rules));
  return {};
}

void ForgetHomesOf(Draft& draft, const std::string& database) {
  if (RulesOf(draft.internal).Find(database) == nullptr) return;
  PlacementRules rules = RulesOf(draft.internal);
  EditableHomes(rules, database) = DatabaseHomes{.database = database};
  StoreRules(draft, std::move(rules));
}

void DropHome(Draft& draft, NodeId node) {
  PlacementRules rules = RulesOf(draft.internal);
  for (DatabaseHomes& each : rules.databases) std::erase(each.homes, node);
  StoreRules(draft, std::move(rules));
}

void PruneRulesAfterSetData(Draft& draft) {
  PlacementRules rules = RulesOf(draft.internal);
  std::erase_if(rules.databases,
                [&](const DatabaseHomes& each) { return !IsPlaceable(draft, each.database); });
  for (DatabaseHomes& each : rules.databases) KeepKnownHomes(draft, each.homes);
  StoreRules(draft, std::move(rules));
}

}  // namespace almanac::model
