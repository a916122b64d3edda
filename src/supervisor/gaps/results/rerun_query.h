// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A continuous query in the form in which the leader runs it again.
//
// The text is a user's, and runs as an admin. So the statement is made only from a text that
// influxql::ReadStoredQuery() accepts, which is a single SELECT INTO, and only its time condition
// changes.
//
// Layer: supervisor/gaps/results. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "influxql/stored_select.h"
#include "model/cluster.h"
#include "model/queries/query_reach.h"
#include "supervisor/gaps/results/schedule.h"

namespace almanac::supervisor::gaps {

struct RerunQuery {
  std::string database;
  std::string name;
  model::QueryReach reach;
  Schedule schedule;
  /// Their policies are resolved. For a text that cannot be read, they are whole policies.
  std::vector<influxql::Measurement> sources{};
  std::vector<influxql::Measurement> targets{};
  /// Its refusal also covers the zone, and what other queries write.
  influxql::StoredSelect select{};

  [[nodiscard]] std::string Statement(Range window) const;
  /// A statement that writes nothing, and fails if a node cannot parse or plan the query. Empty if
  /// its text cannot be read.
  [[nodiscard]] std::string Explanation() const;
  /// A statement whose rows show the bounds of a node's intervals around the window. Empty if they
  /// cannot depend on the rules of a zone.
  [[nodiscard]] std::string BoundsStatement(Range window) const;
  /// Those of its sources and its target.
  [[nodiscard]] std::set<std::string> Databases() const;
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
  /// The positions in `queries_`, by database, policy and measurement.
  using Index = std::multimap<std::tuple<std::string, std::string, std::string>, std::size_t>;

  /// The queries whose entries may be among the targets of `query`.
  [[nodiscard]] std::set<const RerunQuery*> FindTargets(const RerunQuery& query,
                                                        const Index& index) const;
  [[nodiscard]] std::string FindConflict(const RerunQuery& query, const Index& by_target) const;

  Digest digest_;
  std::vector<RerunQuery> queries_;  ///< By database and name.
  Index by_source_;
};

/// Parses the queries again only after a change of the databases. Thread-compatible.
class CatalogCache {
 public:
  [[nodiscard]] const QueryCatalog& Of(const model::Cluster& cluster) {
    if (!catalog_ || !catalog_->IsCurrent(cluster)) catalog_.emplace(cluster);
    return *catalog_;
  }

 private:
  std::optional<QueryCatalog> catalog_;
};

}  // namespace almanac::supervisor::gaps
