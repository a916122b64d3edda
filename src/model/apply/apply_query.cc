// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Commands on continuous queries.
//
// Layer: model.
#include <utility>

#include "model/apply/apply_to.h"
#include "model/apply/lower_case.h"
#include "model/apply/rejections.h"

namespace almanac::model {

// The same query in another case is the query that is there, whose text stays.
Outcome ApplyTo(Draft& draft, const CreateContinuousQuery& command, const EntryContext&) {
  const std::optional<Ordinal> place = draft.state.databases.OrdinalOf(command.database);
  if (!place) return DatabaseNotFound(command.database);
  const Database& present = *draft.state.databases.Get(*place);
  if (const ContinuousQuery* query = present.continuous_queries.Find(command.name)) {
    if (EqualInLowerCase(query->query, command.query)) return {};
    return Rejected(text::kContinuousQueryExists);
  }
  Database database = present;
  database.continuous_queries.Append(ContinuousQuery{command.name, command.query, {}});
  draft.state.databases.Replace(*place, std::move(database));
  return {};
}

Outcome ApplyTo(Draft& draft, const DropContinuousQuery& command, const EntryContext&) {
  const std::optional<Ordinal> place = draft.state.databases.OrdinalOf(command.database);
  if (!place) return {};
  Database database = *draft.state.databases.Get(*place);
  const std::optional<Ordinal> query = database.continuous_queries.OrdinalOf(command.name);
  if (!query) return {};
  database.continuous_queries.Erase(*query);
  draft.state.databases.Replace(*place, std::move(database));
  return {};
}

}  // namespace almanac::model
