// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A continuous query in the form in which the leader runs it again.
//
// The text is a user's, and runs as an admin. So the statement is made only from a text that
// influxql::ReadStoredQuery() accepts, which is a single SELECT INTO, and only its time condition
// changes.
//
// Layer: supervisor/gaps. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "influxql/statements.h"
#include "model/cluster.h"
#include "model/queries/query_reach.h"
#include "supervisor/gaps/schedule.h"

namespace almanac::supervisor::gaps {

struct RerunQuery {
  std::string database;
  std::string name;
  model::QueryReach reach;
  Schedule schedule;
  /// Their policies are resolved. For a text that cannot be read, they are whole policies.
  std::vector<influxql::Measurement> sources{};
  std::vector<influxql::Measurement> targets{};
  std::string refusal{};  ///< Why it is never run again; empty if it can be.
  std::string head{};     ///< The statement before its time condition, and after it.
  std::string tail{};

  [[nodiscard]] std::string Statement(Range window) const {
    return head + TimeCondition(window) + tail;
  }
  /// Those of its sources and its target.
  [[nodiscard]] std::set<std::string> Databases() const;

 private:
  [[nodiscard]] static std::string TimeCondition(Range window);
};

/// `text` must have an interval (model::QueryReach::interval).
[[nodiscard]] RerunQuery ParseRerunQuery(const std::string& database, const std::string& name,
                                         std::string_view text);

/// All continuous queries that nodes run. Immutable.
class QueryCatalog {
 public:
  explicit QueryCatalog(const model::Cluster& cluster);

  [[nodiscard]] const std::vector<RerunQuery>& all() const { return queries_; }
  /// Null if there is no such query.
  [[nodiscard]] const RerunQuery* Find(const std::string& database, const std::string& name) const;
  /// The queries that may read the results of `query`.
  [[nodiscard]] std::set<const RerunQuery*> ReadersOf(const RerunQuery& query) const;
  /// Its readers, their readers, and so on.
  [[nodiscard]] std::set<const RerunQuery*> FollowersOf(const RerunQuery& query) const;
  [[nodiscard]] bool IsCurrent(const model::Cluster& cluster) const {
    return cluster.public_state().databases.digest() == digest_;
  }

 private:
  Digest digest_;
  std::vector<RerunQuery> queries_;  ///< By database and name.
  /// The positions in `queries_`, by database, policy and measurement.
  std::multimap<std::tuple<std::string, std::string, std::string>, std::size_t> by_source_;
};

}  // namespace almanac::supervisor::gaps
