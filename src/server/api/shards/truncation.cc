// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/api/shards/truncation.h"

#include <algorithm>
#include <vector>

#include "base/text/lists.h"
#include "base/text/quantities.h"
#include "model/events/event.h"
#include "model/queries/query_reach.h"
#include "supervisor/census/shard_notes.h"

namespace almanac::server {
namespace {

/// The warning travels in a header.
constexpr std::size_t kRewritingQueriesNamed = 10;

std::vector<const model::ShardGroup*> GroupsCutAt(const model::Cluster& before,
                                                  model::UnixNanos at) {
  std::vector<const model::ShardGroup*> cut;
  supervisor::ForEachKeptGroup(before,
                               [&](const auto&, const auto&, const model::ShardGroup& group) {
                                 if (group.effective_end() > std::max(at, group.start_time))
                                   cut.push_back(&group);
                               });
  return cut;
}

/// Whether consecutive runs compute the same interval.
bool RewritesResults(const model::QueryReach& query) {
  const std::int64_t every = query.resample_every != 0 ? query.resample_every : query.interval;
  return query.interval > 0 && std::max(query.resample_for, query.interval) > every;
}

/// The listings do not tell the times of a group's points.
std::string WarnOfCutPoints(supervisor::Census* census, const model::Cluster& before,
                            model::UnixNanos at) {
  const std::vector<const model::ShardGroup*> cut = GroupsCutAt(before, at);
  if (cut.empty()) return "";
  const auto report = census != nullptr ? census->Refresh().value_or(nullptr) : nullptr;
  const auto has_points = [&](const model::Shard& shard) {
    if (!report || supervisor::HasHadPoints(before, shard.id)) return true;
    return std::ranges::any_of(report->nodes, [&](const supervisor::DataNodeReport& node) {
      const supervisor::ListedCopy* copy = node.listing ? node.listing->Find(shard.id) : nullptr;
      return copy != nullptr && copy->has_points();
    });
  };
  const auto written = std::ranges::count_if(cut, [&](const model::ShardGroup* group) {
    return std::ranges::any_of(group->shards, has_points);
  });
  if (written == 0) return "";
  return FormatCount(static_cast<std::uint64_t>(written), "truncated shard group") +
         " may hold points later than the cut; a batch that spans the cut adds more; those "
         "stay readable, so writing them again duplicates them; DELETE such points before you "
         "write them again";
}

}  // namespace

// A query's target is not parsed, and a truncation cuts the current groups of all databases.
std::string WarnOfRewritingQueries(const model::Cluster& before, model::UnixNanos at) {
  std::vector<std::string> names;
  before.public_state().databases.ForEach([&](const model::Database& database) {
    database.continuous_queries.ForEach([&](const model::ContinuousQuery& query) {
      if (!RewritesResults(model::ParseQueryReach(database.name, query.query))) return;
      names.push_back(model::EventText(database.name + "." + query.name));
    });
  });
  if (names.empty() || GroupsCutAt(before, at).empty()) return "";
  return (names.size() == 1 ? "continuous query " : "continuous queries ") +
         AbridgeList(names, kRewritingQueriesNamed) +
         " can store the results just after the cut twice, because of RESAMPLE; see "
         "docs/data_nodes.md#truncate-shards-can-duplicate-later-points";
}

std::string WarnOfTruncation(supervisor::Census* census, const model::Cluster& before,
                             model::UnixNanos at) {
  const std::string points = WarnOfCutPoints(census, before, at);
  const std::string queries = WarnOfRewritingQueries(before, at);
  return points + (points.empty() || queries.empty() ? "" : "; ") + queries;
}

}  // namespace almanac::server
