// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/catch_up_reason.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <string>

#include "base/numbers.h"
#include "base/text/lists.h"
#include "base/text/quantities.h"
#include "model/conditions/observations.h"
#include "supervisor/census/job_history.h"

namespace almanac::server {
namespace {

using enum supervisor::fitness::Condition;

constexpr std::size_t kOwedShardsNamed = 5;
/// The leader notices two nodes that lose power together within this time of each other.
constexpr Duration kSameOutageWithin = std::chrono::minutes(1);

/// Whether a sender ran for a while without the node, and is the only other owner of a shard.
/// Queries then probably miss the writes of that time.
bool HasMissedSoleSender(const supervisor::CensusReport& census, const model::Absence& record) {
  std::set<NodeId> outlasting;
  for (const model::Debt& debt : record.debts) {
    const model::Absence sender = model::ObservationsOf(*census.cluster).AbsenceOf(debt.sender);
    if (ClampedSum(sender.left_at, -record.left_at) > kSameOutageWithin.count()) {
      outlasting.insert(debt.sender);
    }
  }
  return std::ranges::any_of(census.shards->faults, [&](const supervisor::ShardFault& fault) {
    const supervisor::ShardStanding& shard = fault.standing;
    return shard.replicas.empty() && std::ranges::contains(shard.behind, record.node) &&
           std::ranges::any_of(shard.down, [&](NodeId id) { return outlasting.contains(id); });
  });
}

/// The owed shards for which a repair ends the wait. It needs every owner, and proves nothing with
/// a copy that a job has filled from this node's.
std::set<ShardId> FindRepairableShards(const supervisor::fitness::Judge& judge,
                                       const supervisor::DataNodeReport& node,
                                       const model::Absence& record) {
  const auto filled = supervisor::CopiesFilledSince(judge.cluster(), record.left_at);
  std::set<ShardId> shards = node.behind;
  std::erase_if(shards, [&](ShardId id) {
    bool has_witness = false;
    for (const supervisor::fitness::JudgedCopy& copy : judge.OfShard(id).copies) {
      if (copy.conditions.HasAny({kDown, kHung})) return true;
      has_witness = has_witness || (copy.id() != record.node && !filled.contains({id, copy.id()}));
    }
    return !has_witness;
  });
  return shards;
}

std::string AdviceOnSilentSenders(const supervisor::fitness::Judge& judge,
                                  const supervisor::DataNodeReport& node,
                                  const model::Absence& record) {
  const auto may_be_lost = [&](const supervisor::DataNodeReport& sender) {
    const supervisor::fitness::Conditions is = judge.OfNode(sender.node.id);
    return std::ranges::contains(node.silent_senders, sender.node.tcp_address) && is.Has(kDown) &&
           IsFit(is, supervisor::fitness::Purpose::kGiveUp);
  };
  std::string advice = "bring that sender back";
  if (std::ranges::any_of(judge.census().nodes, may_be_lost)) {
    advice += "; only if it is lost, run `remove-data -force`, which gives up those writes";
  }
  if (const std::set<ShardId> shards = FindRepairableShards(judge, node, record); !shards.empty()) {
    advice += "; `influxd-ctl entropy repair SHARD` ends the wait for " +
              NameList("shard", shards, kOwedShardsNamed);
  }
  return advice;
}

}  // namespace

std::optional<HealthReason> CatchUpReason(const supervisor::fitness::Judge& judge,
                                          const supervisor::DataNodeReport& node) {
  const supervisor::fitness::Conditions is = judge.OfNode(node.node.id);
  if (!is.HasAny({kStarting, kCatchingUp, kOverdue})) return std::nullopt;
  if (is.Has(kMaintenance) && !is.Has(kOverdue)) return std::nullopt;
  const std::string shards = FormatCount(node.behind.size(), "shard");
  std::string lack = "hinted handoff for " + shards + " has not arrived yet";
  std::string advice = "check the log and the disk of this node, and start the nodes that are down";
  bool hides_points = false;
  if (is.Has(kStarting) || node.awaits_queues || node.behind.empty()) {
    lack = "the leader has not yet checked what it has missed";
  } else if (!node.silent_senders.empty()) {
    const model::Absence record = model::ObservationsOf(judge.cluster()).AbsenceOf(node.node.id);
    lack = "the newest writes to " + shards + " may still wait on " +
           FormatList(node.silent_senders) + ", whose queues cannot be read";
    advice = AdviceOnSilentSenders(judge, node, record);
    hides_points = HasMissedSoleSender(judge.census(), record);
  }
  return HealthReason{.code = "data-node-catching-up",
                      .text = "data node " + node.node.tcp_address +
                              " has restarted or returned, and " + lack +
                              (is.Has(kOverdue) ? "; it gets clients again nevertheless" : ""),
                      .advice = "wait before you stop another data node; if this lasts, " + advice,
                      .hides_points = hides_points};
}

}  // namespace almanac::server
