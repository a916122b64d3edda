// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Routes on the placement rules: GET and POST /placement, and POST /min-replicas.
#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include <boost/json.hpp>

#include "base/numbers.h"
#include "base/text/lists.h"
#include "model/apply/apply.h"
#include "model/events/event.h"
#include "model/jobs/barrier_database.h"
#include "model/lookups.h"
#include "model/placement/homes.h"
#include "model/placement/placement.h"
#include "server/api/on_worker.h"
#include "server/api/routes.h"
#include "server/api/shards/job_parameters.h"
#include "server/api/shards/jobs_json.h"
#include "store/execute_and_wait.h"
#include "supervisor/census/census.h"
#include "supervisor/census/space.h"
#include "supervisor/orders/job_starter.h"
#include "supervisor/placement/capacity.h"
#include "supervisor/placement/layout_of.h"
#include "supervisor/placement/plan_notes.h"

namespace almanac::server::routes {
namespace {

using TcpAddresses = std::map<NodeId, std::string>;

/// Omits the ids that do not belong to data nodes.
template <typename Ids>
boost::json::array TcpAddressesJson(const TcpAddresses& addresses, const Ids& ids) {
  boost::json::array out;
  for (const NodeId id : ids) {
    const auto found = addresses.find(id);
    if (found != addresses.end()) out.emplace_back(found->second);
  }
  return out;
}

boost::json::object DatabasePlacementJson(const model::Cluster& cluster,
                                          const TcpAddresses& addresses,
                                          const model::Database& database) {
  const model::PlacementRules& rules = model::RulesOf(cluster);
  const model::DatabaseHomes entry = rules.EntryOf(database.name);
  const bool is_split = database.name != model::kInternalDatabase && model::IsSplit(database);
  std::set<NodeId> owners;
  std::set<std::uint32_t> counts;
  bool is_away = false;
  database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
    const std::uint32_t replicas = model::ReplicasOf(cluster, database, policy);
    counts.insert(replicas);
    const auto first = entry.homes.begin();
    const auto end = first + std::min<std::ptrdiff_t>(std::ssize(entry.homes), replicas);
    policy.shard_groups.ForEach([&](const model::Ref<model::ShardGroup>& group) {
      if (!group->is_live()) return;
      for (const model::Shard& shard : group->shards) {
        for (const model::ShardOwner& owner : shard.owners) {
          owners.insert(owner.node_id);
          is_away = is_away || (first != end && std::find(first, end, owner.node_id) == end);
        }
      }
    });
  });
  const bool is_together = rules.IsTogether(database.name);
  return {{"name", database.name},
          {"rule", is_together ? "together" : "spread"},
          {"exception", entry.rule != model::PlacementRule::kUnset},
          {"homes", TcpAddressesJson(addresses, entry.homes)},
          {"chosen", entry.is_chosen},
          {"nodes", TcpAddressesJson(addresses, owners)},
          {"replicas", boost::json::array(counts.begin(), counts.end())},
          {"min-replicas", rules.MinReplicasOf(database.name)},
          {"own-minimum", entry.min_replicas != 0},
          {"inherited-minimum", entry.is_inherited},
          {"divided", !is_split && database.name != model::kInternalDatabase &&
                          model::HasDividedGroups(database)},
          {"split", is_split},
          {"needs-rebalance", is_together && (is_split || is_away)}};
}

/// Describes the database `only`, or all databases if it is empty. It visits all their shard
/// groups.
boost::json::object PlacementJson(const model::Cluster& cluster,
                                  const supervisor::CensusReport& census, const std::string& only) {
  const model::PlacementRules& rules = model::RulesOf(cluster);
  TcpAddresses addresses;
  for (const model::Node& node : cluster.public_state().data_nodes->nodes) {
    addresses.emplace(node.id, node.tcp_address);
  }
  const auto jobs = supervisor::placement::JobsChangingOwners(cluster);
  boost::json::array databases;
  cluster.public_state().databases.ForEach([&](const model::Database& database) {
    if (model::IsBarrier(database) || (!only.empty() && database.name != only)) return;
    boost::json::object entry = DatabasePlacementJson(cluster, addresses, database);
    if (const auto job = jobs.find(database.name); job != jobs.end()) {
      entry["job"] = job->second.value();
    } else if (entry["split"] == true && supervisor::placement::LacksReplicas(cluster, database)) {
      entry["lacks-replicas"] = true;
    }
    databases.push_back(std::move(entry));
  });
  boost::json::object out{{"default", model::Name(rules.ClusterRule())},
                          {"min-replicas", rules.MinReplicasOf("")},
                          {"databases", std::move(databases)}};
  if (census.HasAllGateways()) out["all-gateways"] = true;
  return out;
}

/// Lists the nodes that accept new shards, each with the size up to which a restore may fill it.
boost::json::array PossibleHomesJson(const model::Cluster& cluster,
                                     const supervisor::CensusReport& census,
                                     std::uint64_t percent) {
  const model::Placement& marks = model::PlacementOf(cluster);
  boost::json::array out;
  for (const model::Node& node : cluster.public_state().data_nodes->nodes) {
    if (marks.MarksOf(node.id).is_draining || supervisor::placement::IsMarkedFull(cluster, node.id))
      continue;
    boost::json::object home{
        {"id", node.id.value()}, {"tcpAddr", node.tcp_address}, {"zone", marks.ZoneOf(node.id)}};
    std::vector<std::uint64_t> limits;
    if (const auto capacity = supervisor::placement::CapacityOf(cluster, node.id)) {
      limits.push_back(*capacity / 100 * percent);
    }
    if (const auto disk = supervisor::ShardDiskOf(census, node.id)) {
      home["bytes-free"] = disk->space.free / disk->nodes;
      limits.push_back(census.Find(node.id)->bytes() + disk->space.free / disk->nodes);
    }
    if (!limits.empty()) home["bytes-max"] = std::ranges::min(limits);
    out.push_back(std::move(home));
  }
  return out;
}

/// `list` is a comma-separated list of TCP addresses or ids.
std::vector<NodeId> ReadHomes(const model::Cluster& cluster, const std::string& list,
                              JobParameters* parameters) {
  std::vector<NodeId> homes;
  for (std::size_t begin = 0; begin <= list.size();) {
    const std::size_t end = std::min(list.find(',', begin), list.size());
    const std::string text = list.substr(begin, end - begin);
    const auto id = ParseUnsigned(text);
    const model::Node* node = id ? model::FindDataNode(cluster.public_state(), NodeId(*id))
                                 : model::FindDataNode(cluster, text);
    if (node == nullptr) {
      parameters->Reject("no data node has the TCP address or id \"" + model::EventText(text) +
                         "\"; see `show`");
      break;
    }
    if (std::ranges::contains(homes, node->id)) {
      parameters->Reject("'on' names " + node->tcp_address + " twice");
      break;
    }
    if (model::PlacementOf(cluster).MarksOf(node->id).is_draining) {
      parameters->Reject(node->tcp_address + " is draining, and takes no shards");
    }
    homes.push_back(node->id);
    begin = end + 1;
  }
  return homes;
}

/// Returns the parameter "db", or "" if the request has none.
std::string ReadPlacedDatabase(const CallPtr& call, bool must_exist, JobParameters* parameters) {
  std::string database = call->Parameter("db");
  const auto cluster = call->context().store.view()->cluster;
  if (parameters->Has("db") &&
      (database.empty() || (must_exist && model::FindDatabase(*cluster, database) == nullptr))) {
    parameters->Reject("database \"" + model::EventText(database) + "\" does not exist");
  }
  return database;
}

/// Empty if the command spreads nothing, or every data node has a gateway. It blocks.
std::string WhyNotSpread(const ApiContext& context, const model::SetPlacementRule& command) {
  const auto cluster = context.store.view()->cluster;
  const auto next = model::Apply(cluster, command, {}).next;
  if (!model::RulesOf(*cluster).IsTogether(command.database) ||
      model::RulesOf(*next).IsTogether(command.database)) {
    return "";
  }
  const auto report = context.data.census.Refresh();
  if (!report) return "cannot check the gateways: " + report.error().message;
  std::vector<std::string> nodes;
  for (const supervisor::DataNodeReport& node : (*report)->nodes) {
    if (!node.gateway_start) nodes.push_back(node.node.tcp_address);
  }
  if (nodes.empty()) return "";
  return "no gateway has responded for " + NameList("data node", nodes, 3) +
         ", so queries on a spread database would return nothing at random; add gateways "
         "(docs/gateway_setup.md) and wait a minute, or accept that with -force";
}

/// The plan of the job that the leader would start in `cluster`, with the nodes' free space.
/// Blocks.
Result<boost::json::object> MinimumPlanJson(const ApiContext& context,
                                            const std::shared_ptr<const model::Cluster>& cluster) {
  constexpr std::size_t kListedShardsMax = 20;
  const auto census = context.data.census.Refresh();
  if (!census) return std::unexpected(census.error());
  const WallTime now = context.clock.WallNow();
  const supervisor::ShardOrder order{.kind = supervisor::OrderKind::kMinimum, .is_dry_run = true};
  const auto planned = supervisor::PlanJob(
      order, cluster, **census, now,
      supervisor::placement::LayoutOf(
          *cluster, **census, now, {.capacity_percent = context.observed.health.capacity_percent}),
      nullptr);
  if (!planned) return std::unexpected(planned.error());
  boost::json::object plan = PlanJson(order, *planned, kListedShardsMax);
  for (boost::json::value& node : plan["nodes"].as_array()) {
    const auto disk =
        supervisor::ShardDiskOf(**census, NodeId(node.at("id").to_number<std::uint64_t>()));
    if (disk) node.as_object()["bytes-free"] = disk->space.free / disk->nodes;
  }
  return plan;
}

/// It blocks, so run it on a worker thread.
template <typename Change>
void StorePlacementChange(const CallPtr& call, const Change& command, bool is_dry_run) {
  const ApiContext& context = call->context();
  model::Applied applied;
  if (is_dry_run) {
    applied = model::Apply(context.store.view()->cluster, command, {});
  } else {
    const auto done = store::ExecuteAndWait(context.store, context.clock, command, call->origin());
    if (!done) return FailJobRequest(call, done.error());
    applied = {context.store.view()->cluster, done->outcome, done->index};
  }
  if (!applied.outcome.ok()) return call->Fail(409, applied.outcome.error);
  boost::json::object out =
      PlacementJson(*applied.next, *context.data.census.report(), command.database);
  out["dry-run"] = is_dry_run;
  out["stored"] = applied.outcome.value != 0;
  if (std::is_same_v<Change, model::SetMinReplicas> && is_dry_run &&
      model::RulesOf(*applied.next).unsettled_raises > 0) {
    auto plan = MinimumPlanJson(context, applied.next);
    if (!plan) return FailJobRequest(call, plan.error());
    out["plan"] = std::move(*plan);
  }
  call->Json(boost::json::serialize(out));
}

}  // namespace

void ShowPlacement(const CallPtr& call) {
  JobParameters parameters(call);
  std::string database = ReadPlacedDatabase(call, /*must_exist=*/true, &parameters);
  if (!parameters.Accept()) return;
  OnBulkWorker(call, [call, database = std::move(database)] {
    const auto cluster = call->context().store.view()->cluster;
    const auto census = call->context().data.census.report();
    boost::json::object out = PlacementJson(*cluster, *census, database);
    out["possible-homes"] =
        PossibleHomesJson(*cluster, *census, call->context().observed.health.capacity_percent);
    call->Json(boost::json::serialize(out));
  });
}

void ChangePlacement(const CallPtr& call) {
  JobParameters parameters(call);
  model::SetPlacementRule command;
  const std::string rule = call->Parameter("rule");
  for (const auto each : {model::PlacementRule::kSpread, model::PlacementRule::kTogether}) {
    if (rule == model::Name(each)) command.rule = each;
  }
  if (rule != model::Name(command.rule)) {
    parameters.Reject("'rule' must be together, spread or default");
  }
  command.database = ReadPlacedDatabase(call, !parameters.Flag("in-advance"), &parameters);
  command.only_if_new = parameters.Flag("if-new");
  if (parameters.Has("on")) {
    if (command.database.empty() || command.rule != model::PlacementRule::kTogether) {
      parameters.Reject("'on' needs 'db' and the rule together");
    }
    command.homes =
        ReadHomes(*call->context().store.view()->cluster, call->Parameter("on"), &parameters);
  }
  const bool is_dry_run = parameters.Flag("dry-run");
  // A restore stores rules in advance, and has warned of their effect.
  const bool is_forced = parameters.Flag("force") || parameters.Flag("in-advance");
  if (!parameters.Accept()) return;
  OnDataWorker(call, [call, command = std::move(command), is_dry_run, is_forced] {
    const std::string refusal = is_forced ? "" : WhyNotSpread(call->context(), command);
    if (!refusal.empty()) return call->Fail(409, refusal);
    StorePlacementChange(call, command, is_dry_run);
  });
}

void ChangeMinReplicas(const CallPtr& call) {
  JobParameters parameters(call);
  const std::string text = call->Parameter("replicas");
  const std::uint64_t replicas = ParseUnsigned(text).value_or(0);
  if (text != "default" && (replicas == 0 || replicas > model::kMinReplicasMax)) {
    parameters.Reject("the minimum must be default, or a number from 1 to " +
                      std::to_string(model::kMinReplicasMax));
  }
  model::SetMinReplicas command{
      ReadPlacedDatabase(call, !parameters.Flag("in-advance"), &parameters),
      static_cast<std::uint32_t>(replicas), parameters.Flag("inherited")};
  if (command.is_for_inherited && !command.database.empty()) {
    parameters.Reject("'inherited' excludes 'db'");
  }
  const bool is_dry_run = parameters.Flag("dry-run");
  if (!parameters.Accept()) return;
  OnDataWorker(call, [call, command = std::move(command), is_dry_run] {
    StorePlacementChange(call, command, is_dry_run);
  });
}

}  // namespace almanac::server::routes
