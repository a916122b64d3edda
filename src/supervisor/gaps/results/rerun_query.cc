// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gaps/results/rerun_query.h"

#include <algorithm>
#include <format>
#include <optional>
#include <stdexcept>
#include <utility>

#include "model/lookups.h"

// libstdc++ reads the rules of time zones from this directory, and otherwise has only those of the
// day on which it was built. A data node reads them from here too.
// NOLINTBEGIN
namespace __gnu_cxx {
[[gnu::visibility("default")]] const char* zoneinfo_dir_override() { return "/usr/share/zoneinfo"; }
}  // namespace __gnu_cxx
// NOLINTEND

namespace almanac::supervisor::gaps {

namespace {

/// The offset of every zone is a multiple of it.
constexpr UnixNanos kZoneStep = 15 * kMinute;

}  // namespace

std::string RerunQuery::Statement(Range window) const {
  return std::format("{}time >= {} AND time < {}{}", select.head, window.from, window.until,
                     select.tail);
}

std::string RerunQuery::Explanation() const {
  if (select.text.empty()) return "";
  return "EXPLAIN " + (select.head.empty() ? select.text : Statement({0, 1}));
}

std::string RerunQuery::BoundsStatement(Range window) const {
  if (select.zone.empty() || kZoneStep % reach.interval == 0) return "";
  return std::format(
      "SELECT count(*) FROM {} WHERE time >= {} AND time <= {} GROUP BY time({}ns, {}ns) tz('{}')",
      select.sources, std::max<UnixNanos>(0, window.from - reach.look_back), window.until,
      reach.interval, select.offset, select.zone);
}

std::set<std::string> RerunQuery::Databases() const {
  std::set<std::string> databases;
  for (const auto* list : {&sources, &targets}) {
    for (const influxql::Measurement& each : *list) databases.insert(each.database);
  }
  return databases;
}

RerunQuery ParseRerunQuery(const std::string& database, const std::string& name,
                           std::string_view text) {
  const model::QueryReach reach = influxql::ParseQueryReach(database, text);
  RerunQuery query{database, name, reach, Schedule(reach)};
  const std::optional<influxql::Statement> scanned = influxql::ReadStoredQuery(database, text);
  if (!scanned || scanned->targets.empty()) {
    for (const auto& [in, policy] : reach.sources) query.sources.push_back({in, policy, ""});
    query.select.refusal = influxql::kUnreadableQuery;
    return query;
  }
  query.sources = scanned->sources;
  query.targets = scanned->targets;
  if (scanned->targets[0].name.empty()) {
    query.targets.assign(query.sources.size(), scanned->targets[0]);
    for (std::size_t at = 0; at < query.sources.size(); ++at)
      query.targets[at].name = query.sources[at].name;
  }
  query.select = influxql::ReadStoredSelect(*scanned, reach);
  try {
    const std::string& zone = query.select.zone;
    query.schedule = Schedule(reach, query.select.offset,
                              zone.empty() ? nullptr : std::chrono::locate_zone(zone));
  } catch (const std::runtime_error&) {
    query.select.refusal = "the leader does not know its time zone";
  }
  return query;
}

QueryCatalog::QueryCatalog(const model::Cluster& cluster)
    : digest_(cluster.public_state().databases.digest()) {
  cluster.public_state().databases.ForEach([&](const model::Database& database) {
    database.continuous_queries.ForEach([&](const model::ContinuousQuery& each) {
      if (influxql::ParseQueryReach(database.name, each.query).interval <= 0) return;
      queries_.push_back(ParseRerunQuery(database.name, each.name, each.query));
    });
  });
  std::ranges::stable_sort(queries_, {},
                           [](const auto& it) { return std::tie(it.database, it.name); });
  Index by_target;
  for (std::size_t at = 0; at < queries_.size(); ++at) {
    for (auto* list : {&queries_[at].sources, &queries_[at].targets}) {
      for (influxql::Measurement& each : *list) {
        const model::Database* database = model::FindDatabase(cluster, each.database);
        if (each.policy.empty() && database != nullptr)
          each.policy = database->default_retention_policy;
      }
    }
    for (const auto& [database, policy, name] : queries_[at].sources) {
      by_source_.emplace(std::tuple(database, policy, name), at);
    }
    for (const auto& [database, policy, name] : queries_[at].targets) {
      by_target.emplace(std::tuple(database, policy, name), at);
    }
  }
  for (RerunQuery& query : queries_) {
    if (query.select.refusal.empty()) query.select.refusal = FindConflict(query, by_target);
  }
}

std::string QueryCatalog::FindConflict(const RerunQuery& query, const Index& by_target) const {
  if (FollowersOf(query).contains(&query)) return "it may read its own results";
  for (const RerunQuery* other : FindTargets(query, by_target)) {
    if (other != &query && std::ranges::find_first_of(query.select.fields, other->select.fields,
                                                      &influxql::WrittenField::MayEqual) !=
                               query.select.fields.end()) {
      return "another continuous query may write the same field";
    }
  }
  return "";
}

const RerunQuery* QueryCatalog::Find(const std::string& database, const std::string& name) const {
  const auto key = [](const RerunQuery& it) { return std::tie(it.database, it.name); };
  const auto found = std::ranges::lower_bound(queries_, std::tie(database, name), {}, key);
  return found != queries_.end() && key(*found) == std::tie(database, name) ? &*found : nullptr;
}

std::set<const RerunQuery*> QueryCatalog::FindTargets(const RerunQuery& query,
                                                      const Index& index) const {
  std::set<const RerunQuery*> found;
  for (const auto& [database, policy, name] : query.targets) {
    const auto add = [&](const std::string& first, bool is_any) {
      for (auto each = index.lower_bound({database, policy, first}); each != index.end(); ++each) {
        const auto& [its_database, its_policy, its_name] = each->first;
        if (its_database != database || its_policy != policy || (!is_any && its_name != first))
          break;
        found.insert(&queries_[each->second]);
      }
    };
    add("", name.empty());
    add(name, false);
  }
  return found;
}

std::set<const RerunQuery*> QueryCatalog::ReadersOf(const RerunQuery& query) const {
  return FindTargets(query, by_source_);
}

std::set<const RerunQuery*> QueryCatalog::FollowersOf(const RerunQuery& query) const {
  std::set<const RerunQuery*> seen;
  for (std::vector<const RerunQuery*> open{&query}; !open.empty();) {
    const RerunQuery* next = open.back();
    open.pop_back();
    for (const RerunQuery* reader : ReadersOf(*next)) {
      if (seen.insert(reader).second) open.push_back(reader);
    }
  }
  return seen;
}

}  // namespace almanac::supervisor::gaps
