// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Events of placement rules, and of the homes that an operator or a plan chooses.
//
// Layer: model.
#include <set>
#include <string>
#include <string_view>

#include "base/text/lists.h"
#include "model/events/describe.h"
#include "model/placement/homes.h"

namespace almanac::model {
namespace {

void DescribePlacementRules(EventScope& scope) {
  const PlacementRules& before = RulesOf(scope.before);
  const PlacementRules& after = RulesOf(scope.after.internal);
  if (before.fallback != after.fallback) {
    scope.Add("placement.rule", "", "cluster", Name(after.fallback));
  }
  if (before.has_defaults() && before.min_replicas != after.min_replicas) {
    scope.Add("placement.min-replicas", "", "cluster", std::to_string(after.min_replicas));
  }
  std::set<std::string_view> names;
  for (const PlacementRules* rules : {&before, &after}) {
    rules->databases.ForEach([&](const DatabaseHomes& each) {
      if (before.Find(each.database) != after.Find(each.database)) names.insert(each.database);
    });
  }
  const DatabaseHomes none;
  for (const std::string_view name : names) {
    const DatabaseHomes* found_before = before.Find(name);
    const DatabaseHomes* found_after = after.Find(name);
    const DatabaseHomes& was = found_before == nullptr ? none : *found_before;
    const DatabaseHomes& is = found_after == nullptr ? none : *found_after;
    if (was.rule != is.rule) scope.Add("placement.rule", name, name, Name(is.rule));
    if (was.min_replicas != is.min_replicas || was.is_inherited != is.is_inherited) {
      scope.Add("placement.min-replicas", name, name,
                (is.min_replicas == 0 ? "default" : std::to_string(is.min_replicas)) +
                    (is.is_inherited ? " (inherited)" : ""));
    }
    if (!is.homes.empty() && (was.homes != is.homes || was.is_chosen != is.is_chosen)) {
      scope.Add("placement.homes", name, name,
                NameList("node", is.homes, is.homes.size()) + (is.is_chosen ? " (chosen)" : ""));
    }
  }
}

}  // namespace

void Describe(EventScope& scope, const SetPlacementRule&) { DescribePlacementRules(scope); }
void Describe(EventScope& scope, const SetMinReplicas&) { DescribePlacementRules(scope); }
void Describe(EventScope& scope, const SetHomes&) { DescribePlacementRules(scope); }
void Describe(EventScope& scope, const RestorePlacement&) { DescribePlacementRules(scope); }

}  // namespace almanac::model
