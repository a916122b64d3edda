// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Routes that page and aggregate the metadata for the web console: /databases, /shard-map and
// /shard-map/cell. Each response has a bounded size, and is computed on a worker.
#include <algorithm>
#include <charconv>
#include <map>
#include <ranges>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <boost/json.hpp>

#include "base/go/go_duration.h"
#include "base/go/go_time.h"
#include "model/apply/lower_case.h"
#include "model/jobs/barrier_database.h"
#include "model/lookups.h"
#include "model/placement/homes.h"
#include "server/api/on_worker.h"
#include "server/api/routes.h"
#include "server/health/shard_map.h"
#include "supervisor/census/census.h"
#include "supervisor/census/shard_notes.h"
#include "supervisor/fitness/standing.h"
#include "supervisor/losses/copy_review.h"

namespace almanac::server::routes {
namespace {

constexpr std::size_t kDatabasesPerPage = 50;
constexpr std::size_t kPoliciesListedMax = 100;
constexpr std::size_t kCellShardsPerPage = 10;
constexpr std::size_t kMapColumns = 48;
constexpr std::size_t kMapColumnsMax = 200;

struct BrowseQuery {
  std::size_t offset = 0;
  std::size_t columns = kMapColumns;
  std::uint64_t node = 0;
  StartRange range;
  bool is_by_size = false;
};

Result<BrowseQuery> ParseBrowseQuery(Call& call) {
  BrowseQuery query;
  std::string wrong;
  const auto read = [&](const char* name, auto& number) {
    const std::string text = call.Parameter(name);
    const auto [stop, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    if (!text.empty() && (error != std::errc() || stop != text.data() + text.size())) wrong = name;
  };
  read("offset", query.offset);
  read("columns", query.columns);
  read("node", query.node);
  read("first", query.range.first);
  read("last", query.range.last);
  if (!wrong.empty()) return Fail(ErrorCode::kInvalid, wrong + " must be a whole number in range");
  if (query.columns == 0 || query.columns > kMapColumnsMax) {
    return Fail(ErrorCode::kInvalid, "columns must be from 1 to " + std::to_string(kMapColumnsMax));
  }
  const std::string order = call.Parameter("order");
  query.is_by_size = order == "size";
  if (!order.empty() && order != "health" && !query.is_by_size) {
    return Fail(ErrorCode::kInvalid, "order must be health or size");
  }
  return query;
}

using Browser = Result<boost::json::object> (*)(Call&, const model::Cluster&, const BrowseQuery&);

void Browse(const CallPtr& call, Browser browse) {
  const auto parsed = ParseBrowseQuery(*call);
  if (!parsed) return call->Fail(parsed.error());
  OnBulkWorker(call, [call, browse, query = *parsed] {
    const auto view = call->context().store.view();
    const auto answer = browse(*call, *view->cluster, query);
    if (answer) return call->Json(boost::json::serialize(*answer));
    call->Fail(answer.error().code == ErrorCode::kNotFound ? 404 : 400, answer.error().message);
  });
}

/// Whether `name` contains each of the words in `search`, which is in lower case.
bool HasAllWords(std::string_view name, std::u32string_view search) {
  const std::u32string lower = model::LowerCasePoints(name);
  return std::ranges::all_of(std::views::split(search, U' '), [&](const auto& word) {
    return lower.contains(std::u32string_view(word));
  });
}

using FaultCount = std::map<ShardState, std::size_t>;
/// By database and policy.
using FaultCounts = std::map<std::string_view, std::map<std::string_view, FaultCount>>;

/// The census lists a bounded number of faults, the worst first. A shard that is lost or doubted
/// can be without one.
FaultCounts CountFaults(const supervisor::CensusReport& census) {
  std::set<ShardId> shards(std::from_range, supervisor::LostShards(*census.cluster));
  for (const supervisor::ShardFault& fault : census.shards->faults) shards.insert(fault.shard);
  if (census.review) {
    for (const model::CopyState& copy : census.review->doubted) shards.insert(copy.shard);
  }
  const supervisor::fitness::Judge judge(census);
  FaultCounts counts;
  for (const ShardId id : shards) {
    const model::ShardView shard = model::FindShard(*census.cluster, id);
    if (!shard || !supervisor::IsKept(*shard.database, *shard.group)) continue;
    const ShardState state =
        StateOfShard(judge, id,
                     Classify(judge, {id, shard.owners->list(), {}},
                              model::ReplicasOf(*census.cluster, *shard.database, *shard.policy)));
    if (state != ShardState::kHealthy) ++counts[shard.database->name][shard.policy->name][state];
  }
  return counts;
}

boost::json::object StatesJson(const FaultCount& counts) {
  boost::json::object out;
  for (const auto& [state, count] : counts) out[Name(state)] = count;
  return out;
}

boost::json::object BrowsedDatabaseJson(const model::Database& database, FaultCounts& faults,
                                        const supervisor::CensusReport& census) {
  boost::json::array policies;
  std::uint64_t total_bytes = 0;
  database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
    const std::uint64_t bytes = supervisor::SizeOfPolicy(census, policy).all_bytes;
    total_bytes += bytes;
    if (policies.size() == kPoliciesListedMax) return;
    FaultCount counts = faults[database.name][policy.name];
    boost::json::object states = StatesJson(counts);
    policies.push_back(boost::json::object{
        {"name", policy.name},
        {"default", policy.name == database.default_retention_policy},
        {"duration", FormatGoDuration(Duration(policy.duration))},
        {"shard-duration", FormatGoDuration(Duration(policy.shard_group_duration))},
        {"replication", model::ReplicasOf(*census.cluster, database, policy)},
        {"groups", policy.shard_groups.summary().live_count},
        {"bytes", bytes},
        {"subscriptions", policy.subscriptions.size()},
        {"unavailable", counts[ShardState::kUnavailable] + counts[ShardState::kOwnerless] +
                            counts[ShardState::kLost]},
        {"under-replicated",
         counts[ShardState::kUnderReplicated] + counts[ShardState::kIncomplete]},
        {"states", std::move(states)}});
  });
  return {{"name", database.name},
          {"bytes", total_bytes},
          {"continuous-queries", database.continuous_queries.size()},
          {"policy-count", database.retention_policies.size()},
          {"policies", std::move(policies)}};
}

void SortLargestFirst(const supervisor::CensusReport& census,
                      std::vector<const model::Database*>& databases) {
  std::map<std::string_view, std::uint64_t> bytes;
  for (const model::Database* database : databases) {
    database->retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      bytes[database->name] += supervisor::SizeOfPolicy(census, policy).all_bytes;
    });
  }
  std::ranges::stable_sort(databases, std::greater(),
                           [&](const model::Database* database) { return bytes[database->name]; });
}

Result<boost::json::object> BrowseDatabases(Call& call, const model::Cluster& cluster,
                                            const BrowseQuery& query) {
  const auto census = call.context().data.census.report();
  FaultCounts faults = CountFaults(*census);
  std::map<std::string_view, int> urgency;  // The lowest comes first.
  urgency[datanode::kMonitorDatabaseName] = 1;
  for (const auto& [database, policies] : faults) {
    for (const auto& [policy, counts] : policies) {
      urgency[database] = std::min(urgency[database], -std::to_underlying(counts.rbegin()->first));
    }
  }
  const std::u32string search = model::LowerCasePoints(call.Parameter("search"));
  std::vector<const model::Database*> found;
  cluster.public_state().databases.ForEach([&](const model::Database& database) {
    if (model::IsBarrierDatabase(database.name)) return;
    if (HasAllWords(database.name, search)) found.push_back(&database);
  });
  std::ranges::sort(found, {}, [&](const model::Database* database) {
    const auto rank = urgency.find(database->name);
    return std::pair(rank == urgency.end() ? 0 : rank->second, std::string_view(database->name));
  });
  if (query.is_by_size) SortLargestFirst(*census, found);
  boost::json::array page;
  for (std::size_t i = query.offset; i < found.size() && page.size() < kDatabasesPerPage; ++i) {
    page.push_back(BrowsedDatabaseJson(*found[i], faults, *census));
  }
  return boost::json::object{{"total", found.size()}, {"databases", std::move(page)}};
}

std::string MapTime(model::UnixNanos time) { return FormatGoTime(WallTime{time}); }

/// Calls `render` with the groups that the request selects.
template <typename Render>
Result<boost::json::object> WithMapSource(Call& call, const model::Cluster& cluster,
                                          const BrowseQuery& query, const Render& render) {
  const std::string name = call.Parameter("database");
  if (name.empty()) return Fail(ErrorCode::kInvalid, "database is required");
  const model::Database* database = model::FindDatabase(cluster, name);
  if (database == nullptr) return Fail(ErrorCode::kNotFound, "database not found");
  const model::RetentionPolicy* policy =
      model::FindRetentionPolicyOrDefault(*database, call.Parameter("policy"));
  if (policy == nullptr) return Fail(ErrorCode::kNotFound, "retention policy not found");
  const auto census = call.context().data.census.report();
  const auto moving = BusyTasks(model::JobsOf(cluster));
  return render(ShardMapSource{supervisor::fitness::Judge(*census), moving,
                               LiveGroupsIn(*policy, query.range),
                               model::ReplicasOf(cluster, *database, *policy)});
}

boost::json::object MapColumnJson(const ShardMapColumn& column) {
  boost::json::object cells;
  for (const auto& [node, cell] : column.cells) {
    boost::json::object counts = {{"shards", cell.shards},
                                  {"under-replicated", cell.under_replicated},
                                  {"unavailable", cell.unavailable},
                                  {"moving", cell.moving},
                                  {"bytes", cell.bytes},
                                  {"states", StatesJson(cell.states)}};
    for (const CopyActivity activity : kCopyActivities) {
      const auto found = cell.activities.find(activity);
      counts[Name(activity)] = found == cell.activities.end() ? 0 : found->second;
    }
    cells[std::to_string(node.value())] = std::move(counts);
  }
  // Nanoseconds are strings, because JavaScript rounds such numbers.
  return {{"first", std::to_string(column.starts.first)},
          {"last", std::to_string(column.starts.last)},
          {"start", MapTime(column.starts.first)},
          {"end", MapTime(column.end)},
          {"groups", column.groups},
          {"cells", std::move(cells)}};
}

Result<boost::json::object> BrowseMap(Call& call, const model::Cluster& cluster,
                                      const BrowseQuery& query) {
  return WithMapSource(call, cluster, query, [&](const ShardMapSource& source) {
    boost::json::array columns;
    for (const ShardMapColumn& column : MapShards(source, query.columns)) {
      columns.push_back(MapColumnJson(column));
    }
    return boost::json::object{{"replication", source.replica_n},
                               {"groups", source.groups.size()},
                               {"columns", std::move(columns)}};
  });
}

boost::json::array ActivitiesJson(const MappedShard& mapped,
                                  const supervisor::CensusReport& census) {
  boost::json::array activities;
  for (const auto& [id, activity] : mapped.activities) {
    const supervisor::DataNodeReport* node = census.Find(id);
    if (node == nullptr) continue;
    activities.push_back(boost::json::object{{"id", id.value()},
                                             {"tcpAddr", node->node.tcp_address},
                                             {"activity", std::string(Name(activity))}});
  }
  return activities;
}

boost::json::object MappedShardJson(const MappedShard& mapped,
                                    const supervisor::CensusReport& census) {
  const supervisor::ShardStanding& standing = mapped.standing;
  boost::json::array owners;
  for (const model::ShardOwner owner : mapped.shard->owners) {
    const supervisor::DataNodeReport* node = census.Find(owner.node_id);
    if (node == nullptr) continue;
    const bool is_down = std::ranges::contains(standing.down, owner.node_id);
    const bool is_missing = std::ranges::contains(standing.missing, owner.node_id);
    boost::json::value bytes;
    if (const auto listed = census.BytesOf(owner.node_id, mapped.shard->id)) bytes = *listed;
    owners.push_back(boost::json::object{
        {"id", owner.node_id.value()},
        {"tcpAddr", node->node.tcp_address},
        {"copy", is_down                                                      ? "down"
                 : is_missing                                                 ? "missing"
                 : std::ranges::count(standing.incomplete, owner.node_id) > 0 ? "incomplete"
                                                                              : "ok"},
        {"bytes", std::move(bytes)}});
  }
  return {{"id", mapped.shard->id.value()},
          {"start", MapTime(mapped.group->start_time)},
          {"end", MapTime(mapped.group->effective_end())},
          {"health", std::string(Name(standing.health))},
          {"state", Name(mapped.state)},
          {"wanted", standing.wanted},
          {"job", mapped.busy.job.value()},
          {"activities", ActivitiesJson(mapped, census)},
          {"owners", std::move(owners)}};
}

Result<boost::json::object> BrowseCell(Call& call, const model::Cluster& cluster,
                                       const BrowseQuery& query) {
  return WithMapSource(call, cluster, query, [&](const ShardMapSource& source) {
    const CellListing listing =
        ListCell(source, NodeId(query.node), query.offset, kCellShardsPerPage);
    boost::json::array shards;
    for (const MappedShard& mapped : listing.shards) {
      shards.push_back(MappedShardJson(mapped, source.judge.census()));
    }
    return boost::json::object{{"total", listing.total}, {"shards", std::move(shards)}};
  });
}

}  // namespace

void ListDatabases(const CallPtr& call) { Browse(call, BrowseDatabases); }
void ShardMap(const CallPtr& call) { Browse(call, BrowseMap); }
void ShardMapCellShards(const CallPtr& call) { Browse(call, BrowseCell); }

}  // namespace almanac::server::routes
