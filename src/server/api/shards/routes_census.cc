// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Routes that report on data nodes and their copies: /data-nodes, /shard-health, /workload, /usage
// and /dry-run.
#include <algorithm>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <boost/json.hpp>

#include "base/go/go_duration.h"
#include "base/go/go_time.h"
#include "base/numbers.h"
#include "model/conditions/doubts.h"
#include "model/conditions/evidence.h"
#include "model/conditions/observations.h"
#include "model/lookups.h"
#include "model/placement/homes.h"
#include "model/placement/placement.h"
#include "server/api/on_worker.h"
#include "server/api/routes.h"
#include "server/api/shards/minimum_warning.h"
#include "server/api/shards/truncation.h"
#include "server/api/shards/workload_json.h"
#include "server/health/gather.h"
#include "supervisor/census/census.h"
#include "supervisor/census/shard_notes.h"
#include "supervisor/fitness/standing.h"
#include "supervisor/ledger/shard_ledger.h"

namespace almanac::server::routes {
namespace {

boost::json::object DataNodesJson(const supervisor::CensusReport& report) {
  boost::json::array nodes;
  for (const supervisor::DataNodeReport& node : report.nodes) {
    boost::json::object labels;
    for (const auto& [key, value] : node.labels) labels[key] = value;
    const std::string zone(model::PlacementOf(*report.cluster).ZoneOf(node.node.id));
    boost::json::value last_contact;
    if (const auto time = node.last_contact) last_contact = FormatGoTime(*time);
    nodes.push_back(boost::json::object{{"id", node.node.id.value()},
                                        {"tcpAddr", node.node.tcp_address},
                                        {"httpAddr", node.node.http_address},
                                        {"state", std::string(node.state_name())},
                                        {"draining", node.is_draining},
                                        {"gateway", node.gateway_start.has_value()},
                                        {"last-contact", last_contact},
                                        {"labels", labels},
                                        {"zone", zone},
                                        {"shards", node.shard_count},
                                        {"bytes", node.bytes()},
                                        {"problem", node.problem}});
  }
  boost::json::object out;
  out["nodes"] = std::move(nodes);
  return out;
}

boost::json::array AddressesJson(const supervisor::CensusReport& report,
                                 const std::vector<NodeId>& nodes) {
  boost::json::array out;
  for (const NodeId id : nodes) {
    if (const supervisor::DataNodeReport* node = report.Find(id))
      out.emplace_back(node->node.tcp_address);
  }
  return out;
}

boost::json::object FaultJson(const supervisor::CensusReport& report,
                              const supervisor::ShardFault& fault, bool is_lost) {
  const supervisor::ShardStanding& standing = fault.standing;
  const bool looks_healthy = standing.health == supervisor::ShardHealth::kHealthy;
  return {{"id", fault.shard.value()},
          {"database", fault.database},
          {"retention-policy", fault.policy},
          {"health", is_lost && looks_healthy ? "lost" : std::string(Name(standing.health))},
          {"wanted", standing.wanted},
          {"replicas", AddressesJson(report, standing.replicas)},
          {"down", AddressesJson(report, standing.down)},
          {"missing", AddressesJson(report, standing.missing)},
          {"incomplete", AddressesJson(report, standing.incomplete)},
          {"behind", AddressesJson(report, standing.behind)},
          {"unindexed", AddressesJson(report, standing.unindexed)},
          {"conflicts", standing.conflicts},
          {"problem", standing.problem}};
}

/// The faults, and then the lost shards that have none because writes have created them again.
boost::json::array FaultsJson(const supervisor::CensusReport& report, std::set<ShardId> lost) {
  boost::json::array shards;
  for (const supervisor::ShardFault& fault : report.shards->faults) {
    shards.push_back(FaultJson(report, fault, lost.erase(fault.shard) > 0));
  }
  if (lost.empty()) return shards;
  const supervisor::fitness::Judge judge(report);
  for (const ShardId id : lost) {
    const model::ShardView shard = model::FindShard(*report.cluster, id);
    if (!shard || shards.size() >= supervisor::ShardTally::kFaultsMax) continue;
    const supervisor::ShardFault fault{
        id, shard.database->name, shard.policy->name,
        Classify(judge, {id, shard.owners->list(), {}},
                 model::ReplicasOf(*report.cluster, *shard.database, *shard.policy))};
    shards.push_back(FaultJson(report, fault, /*is_lost=*/true));
  }
  return shards;
}

boost::json::object ShardHealthJson(const supervisor::CensusReport& report,
                                    const model::Cluster& newest, bool reviews) {
  const supervisor::ShardTally& tally = *report.shards;
  std::set<ShardId> lost_shards =
      reviews ? supervisor::UnrecordedLosses(newest, report) : std::set<ShardId>();
  for (const ShardId shard : supervisor::LostShards(newest)) lost_shards.insert(shard);
  boost::json::array lost;
  for (const ShardId shard : lost_shards) lost.emplace_back(shard.value());
  return {{"total", tally.total},
          {"under-replicated", tally.under_replicated},
          {"unavailable", tally.unavailable},
          {"ownerless", tally.ownerless},
          {"lost", lost},
          {"shards", FaultsJson(report, lost_shards)}};
}

boost::json::array GivenUpShardsJson(const model::Cluster& cluster) {
  boost::json::array ids;
  model::ObservationsOf(cluster).notes.ForEach([&](ShardId id, const model::ShardNote& note) {
    if (note.presence == model::ShardPresence::kGivenUp) ids.emplace_back(id.value());
  });
  return ids;
}

/// The JSON of a dry run. `id` need not be a shard that exists.
boost::json::object PreviewJson(const supervisor::Preview& preview, const model::Cluster& cluster,
                                ShardId id) {
  constexpr std::size_t kLastCopiesListed = 20;
  boost::json::array last_copies;
  for (std::size_t i = 0; i < std::min(preview.last_copies.size(), kLastCopiesListed); ++i) {
    last_copies.emplace_back(preview.last_copies[i].value());
  }
  boost::json::value shard;
  if (const auto found = model::FindShard(cluster, id)) {
    boost::json::array owners;
    for (const model::Node& node : cluster.public_state().data_nodes->nodes) {
      if (found.owners->Contains(node.id)) owners.emplace_back(node.tcp_address);
    }
    shard = boost::json::object{{"database", found.database->name},
                                {"retention-policy", found.policy->name},
                                {"owners", owners}};
  }
  return {{"refusal", preview.refusal},
          {"shard", shard},
          {"owned", preview.owned},
          {"merged", preview.merged},
          {"last-copy-count", preview.last_copies.size()},
          {"last-copies", last_copies},
          {"doubtful-count", preview.doubtful},
          {"conflicting-count", preview.conflicting},
          {"has-delivered", preview.has_delivered},
          {"keeps-files-because", preview.keeps_files_because}};
}

boost::json::array FlushedCopiesJson(const model::Cluster& cluster) {
  const auto ids = [](const std::vector<ShardId>& shards) {
    boost::json::array numbers;
    for (const ShardId shard : shards) numbers.emplace_back(shard.value());
    return numbers;
  };
  boost::json::array nodes;
  for (const model::Node& node : cluster.public_state().data_nodes->nodes) {
    const model::NodeDisk* disk = model::DisksOf(cluster).Find(node.id);
    if (disk == nullptr) continue;
    nodes.push_back(boost::json::object{{"address", node.tcp_address},
                                        {"started", disk->started},
                                        {"flushed", ids(disk->flushed)},
                                        {"unloaded", ids(disk->unloaded)}});
  }
  return nodes;
}

/// The verdicts that can replace a backup's comparison: each owner has a digest, runs on the same
/// disk, and could stand in for the others. The tool checks the listings and the digests.
boost::json::array ReusableVerdictsJson(const supervisor::fitness::Judge& judge,
                                        const supervisor::Census& census) {
  const model::Cluster& cluster = judge.cluster();
  std::set<NodeId> restarted;
  for (const supervisor::DataNodeReport& node : judge.census().nodes) {
    if (census.AbsenceSince(node) >= supervisor::Certainty::kSuspected)
      restarted.insert(node.node.id);
  }
  boost::json::array out;
  model::ObservationsOf(cluster).verdicts.ForEach([&](ShardId id, const model::ShardVerdict& of) {
    if (!of.is_clean() || of.copies.empty() || model::DoubtsAsOf(cluster, id) != LogIndex() ||
        model::FindChangedDisk(cluster, {.shard = id}, of.disks_as_of) != NodeId()) {
      return;
    }
    const supervisor::fitness::JudgedShard shard = judge.OfShard(id);
    boost::json::array owners;
    for (const supervisor::fitness::JudgedCopy& copy : shard.copies) {
      const auto verified = std::ranges::find(of.copies, copy.id(), &model::VerifiedCopy::node);
      if (verified == of.copies.end() || restarted.contains(copy.id()) ||
          !IsFit(copy.conditions, supervisor::fitness::Purpose::kStandIn)) {
        return;
      }
      owners.push_back(boost::json::object{{"node", copy.id().value()},
                                           {"digest", std::to_string(verified->digest)}});
    }
    if (owners.empty()) return;
    out.push_back(boost::json::object{{"shard", id.value()},
                                      {"listings", std::to_string(of.listings)},
                                      {"copies", std::move(owners)}});
  });
  return out;
}

/// Lists and reads the nodes that have been away since the census last did. It asks no node if all
/// have kept running. Only those observations show a copy that a write has created again.
void ReviewReturnedNodes(supervisor::Census& census) {
  const auto may_be_outdated = [&](const supervisor::DataNodeReport& node) {
    return node.is_starting || census.AbsenceSince(node) >= supervisor::Certainty::kSuspected;
  };
  const auto last = census.report();
  const bool lists = !last->review || std::ranges::any_of(last->nodes, may_be_outdated);
  const auto report = lists ? census.Refresh().value_or(last) : last;
  std::optional<Instant> since;
  for (const supervisor::DataNodeReport& node : report->nodes) {
    if (node.state == supervisor::DataNodeState::kDown || node.is_hung || node.reading.value)
      continue;
    since = std::max({since, node.presence.returned_at, std::optional(report->leads_since)});
  }
  if (since) static_cast<void>(census.RefreshActivity(*since, supervisor::Urgency::kAtOnce));
}

void ReplyFromCensus(
    const CallPtr& call,
    const std::function<boost::json::object(const supervisor::CensusReport&)>& format,
    bool reviews = false) {
  const bool asks_nodes = call->Parameter("refresh") == "true";
  OnDataWorker(call, [call, format, asks_nodes, reviews] {
    supervisor::Census& census = call->context().data.census;
    if (reviews) ReviewReturnedNodes(census);
    const auto report = asks_nodes ? census.Refresh() : census.report();
    if (!report) return call->Fail(report.error());
    call->Json(boost::json::serialize(format(**report)));
  });
}

void PreviewTruncation(const CallPtr& call) {
  WithTruncationPlan(call, /*needs_leader=*/false, [call](const TruncationPlan& plan) {
    supervisor::Preview preview;
    preview.refusal = plan.refusal;
    boost::json::object answer =
        PreviewJson(preview, *call->context().store.view()->cluster, ShardId());
    answer["warning"] = plan.warning;
    answer["groups"] = plan.groups.size();
    call->Json(boost::json::serialize(answer));
  });
}

}  // namespace

void ShowDataNodes(const CallPtr& call) {
  ReplyFromCensus(call, [&context = call->context()](const supervisor::CensusReport& report) {
    const ClusterFacts facts = GatherCluster(context.observed.health);
    boost::json::object out = DataNodesJson(report);
    out["disks"] = DisksJson(facts);
    // After a start, the metadata and then the first report take a moment.
    out["complete"] = context.data.census.last_current_at() != Instant::min() &&
                      report.nodes.size() == facts.cluster->public_state().data_nodes->nodes.size();
    return out;
  });
}

void ShowShardHealth(const CallPtr& call) {
  const ApiContext& context = call->context();
  const bool has_files = call->Parameter("files") == "true";
  const bool has_verdicts = call->Parameter("verdicts") == "true";
  const bool reviews = call->Parameter("losses") == "true";
  // Only the leader knows of handoff queues, missed writes and losses that are not recorded yet.
  if ((has_verdicts || reviews) && !context.member.leadership().is_serving) {
    return call->RedirectToLeader();
  }
  const auto format = [&context, has_files, has_verdicts,
                       reviews](const supervisor::CensusReport& report) {
    // The census's metadata can be seconds old, and a tool must see the newest record.
    const auto cluster = context.store.view()->cluster;
    boost::json::object health = ShardHealthJson(report, *cluster, reviews);
    if (reviews) health["given-up"] = GivenUpShardsJson(*cluster);
    if (has_files) health["files"] = FlushedCopiesJson(*cluster);
    if (has_verdicts) {
      const supervisor::fitness::Judge judge(
          supervisor::fitness::Evidence{report, *cluster, context.clock.WallNow()});
      health["verdicts"] = ReusableVerdictsJson(judge, context.data.census);
    }
    return health;
  };
  ReplyFromCensus(call, format, reviews);
}

void ShowWorkload(const CallPtr& call) {
  const Member& member = call->context().member;
  if (member.LeaderAddress().http != member.options().http_address) return call->RedirectToLeader();
  OnDataWorker(call, [call] {
    const ApiContext& context = call->context();
    const bool is_on = context.data.census.watches_activity();
    const auto report = context.data.census.report();
    boost::json::array nodes;
    for (const supervisor::DataNodeReport& node : report->nodes) {
      boost::json::array samples;
      if (is_on && node.activity) {
        samples = WorkloadHistoryJson(*node.activity, context.clock.WallNow());
      }
      nodes.push_back(boost::json::object{{"id", node.node.id.value()},
                                          {"tcp_address", node.node.tcp_address},
                                          {"samples", std::move(samples)}});
    }
    call->Json(boost::json::serialize(
        boost::json::object{{"statistics", is_on ? "on" : "off"},
                            {"reported_by", context.member.options().http_address},
                            {"interval_seconds", supervisor::kActivityInterval.count()},
                            {"data_nodes", std::move(nodes)}}));
  });
}

void ShowUsage(const CallPtr& call) {
  const std::string limit_text = call->Parameter("limit");
  const std::uint64_t limit =
      limit_text.empty() ? ~std::uint64_t{0} : ParseUnsigned(limit_text).value_or(0);
  if (limit == 0) return call->Fail(400, "'limit' must be a whole number from 1 on");
  const std::string refresh = call->Parameter("refresh");
  if (!refresh.empty() && refresh != "true" && refresh != "false") {
    return call->Fail(400, "'refresh' must be true or false");
  }
  const Member& member = call->context().member;
  if (member.LeaderAddress().http != member.options().http_address) return call->RedirectToLeader();
  OnDataWorker(call, [call, limit, asks_nodes = refresh == "true"] {
    supervisor::Census& census = call->context().data.census;
    const auto report = asks_nodes ? census.Refresh() : census.report();
    if (!report) return call->Fail(report.error());
    boost::json::object out = UsageJson(**report, census.watches_activity(), limit);
    out["disks"] = DisksJson(GatherCluster(call->context().observed.health));
    call->Json(boost::json::serialize(out));
  });
}

void DryRun(const CallPtr& call) {
  const std::string command = call->Parameter("command");
  if (command == "truncate-shards") return PreviewTruncation(call);
  if (command != "copy-shard" && command != "remove-shard" && command != "remove-data") {
    return call->Fail(400,
                      "command must be copy-shard, remove-shard, remove-data or truncate-shards");
  }
  const ShardId shard(ParseUnsigned(call->Parameter("shard")).value_or(0));
  OnDataWorker(call, [call, command, shard, from = call->Parameter("src"),
                      to = call->Parameter("dest"), force = ForceOf(call)] {
    supervisor::ShardMoves& moves = call->context().data.shards;
    const auto preview = command == "copy-shard"     ? moves.PreviewCopy(from, to, shard)
                         : command == "remove-shard" ? moves.PreviewRemove(from, shard, force)
                                                     : moves.PreviewEvacuation(from, force);
    if (!preview) return call->Fail(preview.error());
    const auto view = call->context().store.view();
    boost::json::object out = PreviewJson(*preview, *view->cluster, shard);
    const std::size_t nodes = view->cluster->public_state().data_nodes->nodes.size();
    if (command == "remove-data" && nodes > 0) {
      out["warning"] = WarnOfMinimum(*view->cluster, nodes - 1);
    }
    call->Json(boost::json::serialize(out));
  });
}

}  // namespace almanac::server::routes
