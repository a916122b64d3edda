// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds out whether a continuous query could show a user points that the user may not read.
//
// Layer: model. Pure. A data node lets every reader of a database create continuous queries on it,
// does not check their sources, and runs them without any permission check.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "model/cluster.h"

namespace almanac::model {

/// The databases that a CREATE CONTINUOUS QUERY statement of `database` reads, also in subqueries.
/// Nothing if the text is not in the form that data nodes store. influxql::ParseQueryReach()
/// guesses in that case, and its results are part of the log's meaning, so it cannot serve here.
[[nodiscard]] std::optional<std::set<std::string>> FindSourceDatabases(std::string_view database,
                                                                       std::string_view statement);

struct QueryLeak {
  std::string user;
  std::optional<std::string> source;  ///< Nothing if the sources are unknown.
};

/// A user who may read `database`, but not every source of `statement`.
[[nodiscard]] std::optional<QueryLeak> FindQueryLeak(const PublicState& state,
                                                     std::string_view database,
                                                     std::string_view statement);

}  // namespace almanac::model
