// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/census/missed_writes.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "datanode/copy_signs.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "server/census/job_history.h"
#include "server/census/lost_shards.h"

namespace almanac::server {
namespace {

/// How long before an election the previous leader may have last read a node's statistics.
constexpr Duration kUnreadBeforeElection = 4 * kActivityInterval;
/// A write reaches the running owners at once, but can take this long to fail on another.
constexpr std::chrono::seconds kFailingWriteMax{15};

/// Whether the copy had points before the node's start, and the node has created it anew since.
bool WasCreatedAgain(const ListedCopy& before, const datanode::NodeStatistics& statistics) {
  const datanode::ShardCounters* now = statistics.Find(before.shard);
  return before.has_points() && before.modified_at > 0 &&
         before.modified_at < StartOf(statistics) && now != nullptr && now->files == 0 &&
         now->fields_created > 0 && !HasReplayedLog(*now);
}

bool HasPointsOnAnotherOwner(const CensusReport& report, ShardId id, NodeId node) {
  const model::ShardView shard = model::FindShard(*report.cluster, id);
  return shard && IsKept(*shard.database, *shard.group) &&
         std::ranges::any_of(shard.owners->list(), [&](const model::ShardOwner& owner) {
           return owner.node_id != node &&
                  report.BytesOf(owner.node_id, id) > datanode::kBytesWithoutAPointMax;
         });
}

}  // namespace

std::map<ShardId, WallTime> SuspectShards::Update(const model::Cluster& cluster) {
  std::map<ShardId, WallTime> remaining;
  if (shards_.empty()) return remaining;
  const std::map<ShardId, const model::ShardJob*> repairs = LastRepairs(cluster);
  for (auto& [id, suspicion] : shards_) {
    const model::ShardView shard = model::FindShard(cluster, id);
    if (!shard || !shard.is_live || shard.owners->size() < 2) continue;
    const model::ShardVerdict* verdict = model::ObservationsOf(cluster).verdicts.Find(id);
    const std::int64_t equal_at =
        verdict != nullptr && verdict->is_clean() ? verdict->compared_at : 0;
    if (!suspicion.last_job) {
      suspicion.last_job = model::JobsOf(cluster).last_id;
      suspicion.last_compared_at = equal_at;
    }
    const auto repair = repairs.find(id);
    if (repair != repairs.end() && repair->second->id > suspicion.last_job) continue;
    if (equal_at != suspicion.last_compared_at && equal_at > suspicion.since.unix_nanos) continue;
    remaining[id] = {std::max(suspicion.since.unix_nanos, equal_at)};
  }
  std::erase_if(shards_, [&](const auto& entry) { return !remaining.contains(entry.first); });
  return remaining;
}

std::set<ShardId> HotShardsOf(const CensusReport& report, NodeId owner) {
  std::set<ShardId> hot;
  for (const DataNodeReport& node : report.nodes) {
    if (!node.listing) continue;
    for (const ListedCopy& copy : node.listing->copies) {
      if (!copy.is_hot) continue;
      const model::ShardView shard = model::FindShard(*report.cluster, copy.shard);
      if (shard && shard.owners->Contains(owner)) hot.insert(copy.shard);
    }
  }
  return hot;
}

// The record does not say when a copy missed its writes, so the mark counts as set now.
void MissedWrites::AdoptRecorded(const CensusReport& report) {
  const bool is_new_term = std::exchange(leads_since_, report.leads_since) != report.leads_since;
  const auto& observations = report.cluster->private_state().observations;
  if (std::exchange(adopted_, observations) == observations && !is_new_term) return;
  std::map<NodeId, std::set<ShardId>> recorded;
  model::ObservationsOf(*report.cluster)
      .notes.ForEach([&](ShardId id, const model::ShardNote& note) {
        for (const NodeId node : note.missed_by) recorded[node].insert(id);
      });
  for (const DataNodeReport& node : report.nodes) {
    MarkedNode& known = nodes_[node.node.id];
    const std::set<ShardId> earlier =
        std::exchange(known.recorded, std::move(recorded[node.node.id]));
    for (const ShardId shard : known.recorded) {
      if (is_new_term || (!earlier.contains(shard) && !known.marked.Contains(shard))) {
        known.marked.Add(shard, report.taken_at_wall);
      }
    }
  }
}

// The next write creates a vanished copy again, and its listing then looks like any other.
void MissedWrites::MarkVanishedCopies(const CensusReport& report, const DataNodeReport& node) {
  if (!node.listing) return;
  const NodeId id = node.node.id;
  MarkedNode& known = nodes_[id];
  if (std::exchange(known.returned_at, node.presence.returned_at) != node.presence.returned_at &&
      !known.before_return) {
    known.before_return = known.listing;
  }
  std::vector<ShardId> vanished;
  if (std::exchange(known.listing, node.listing) != node.listing) vanished = node.listing->lost;
  if (known.before_return && !node.is_starting && node.activity &&
      node.activity->asked_at > node.presence.returned_at) {
    for (const ListedCopy& copy : known.before_return->copies) {
      if (WasCreatedAgain(copy, node.activity->statistics)) vanished.push_back(copy.shard);
    }
    known.before_return = nullptr;
  }
  // A change of disk and a lost log have conditions of their own.
  if (vanished.empty() || node.listing->disk.kind != model::DiskKind::kSame) return;
  // A job may be replacing the copy.
  const auto busy = model::BusyShards(model::JobsOf(*node.listing->cluster));
  for (const ShardId shard : vanished) {
    const bool is_being_replaced = busy.contains(shard) && node.listing->Find(shard) == nullptr;
    if (!known.marked.Contains(shard) && !is_being_replaced &&
        !IsDisplaced(*report.cluster, node, shard) && HasPointsOnAnotherOwner(report, shard, id)) {
      known.marked.Add(shard, report.taken_at_wall);
    }
  }
}

// The sender's counter names neither the node nor the shard.
void MissedWrites::ObserveSender(const CensusReport& report, NodeId sender,
                                 const NodeActivity* before, const NodeActivity& now,
                                 bool has_restarted) {
  const std::uint64_t known =
      before == nullptr || has_restarted ? 0 : before->statistics.points_undelivered;
  if (now.statistics.handoff_writes > 0 || now.statistics.points_undelivered <= known) return;
  const Instant since =
      before != nullptr ? before->asked_at : report.leads_since - kUnreadBeforeElection;
  const auto was_away = [&](const DataNodeReport& node) {
    return node.node.id != sender && (node.state == DataNodeState::kDown || node.is_hung ||
                                      node.is_starting || node.presence.returned_at >= since);
  };
  // Without an earlier count, the failures may be old, and then an earlier leader has seen them.
  const bool suspects_all = before != nullptr && std::ranges::none_of(report.nodes, was_away);
  const WallTime from{report.taken_at_wall.unix_nanos -
                      Duration(report.taken_at - since + kFailingWriteMax).count()};
  for (const DataNodeReport& node : report.nodes) {
    if (node.node.id == sender || !(suspects_all || was_away(node))) continue;
    std::optional<Gap>& gap = nodes_[node.node.id].gap;
    gap = Gap{gap && gap->from.unix_nanos < from.unix_nanos ? gap->from : from, report.taken_at};
  }
}

void MissedWrites::MarkWritesInGap(const CensusReport& report, NodeId node) {
  MarkedNode& known = nodes_[node];
  if (!known.gap) return;
  const Gap gap = *known.gap;
  bool are_all_listed = true;
  for (const DataNodeReport& other : report.nodes) {
    if (other.node.id == node || !other.listing) continue;
    const bool is_stale = other.listing->asked_at < gap.until;
    if (is_stale && other.is_listed()) are_all_listed = false;
    const WallTime from = report.TimeOn(other.node.id, gap.from);
    for (const ListedCopy& copy : other.listing->copies) {
      const bool is_time_known = copy.modified_at > 0 && !is_stale;
      if (copy.modified_at < from.unix_nanos && (is_time_known || !copy.is_hot)) continue;
      const model::ShardView shard = model::FindShard(*report.cluster, copy.shard);
      if (shard && IsKept(*shard.database, *shard.group) && shard.owners->Contains(node)) {
        known.marked.Add(copy.shard, report.taken_at_wall);
      }
    }
  }
  if (are_all_listed) known.gap.reset();
}

void MissedWrites::Fill(CensusReport* report) {
  const model::Cluster& cluster = *report->cluster;
  std::erase_if(nodes_, [&](const auto& entry) { return report->Find(entry.first) == nullptr; });
  AdoptRecorded(*report);
  for (DataNodeReport& node : report->nodes) {
    MarkVanishedCopies(*report, node);
    MarkWritesInGap(*report, node.node.id);
    MarkedNode& known = nodes_[node.node.id];
    node.missed_writes.clear();
    for (const auto& [shard, time] : known.marked.Update(cluster)) {
      // A node that becomes an owner again gets a new copy.
      if (model::FindShard(cluster, shard).owners->Contains(node.node.id) &&
          !IsGivenUp(cluster, shard)) {
        node.missed_writes[shard] = time;
      } else {
        known.marked.Remove(shard);
      }
    }
    node.recovered_writes = known.recorded;
    std::erase_if(node.recovered_writes,
                  [&](ShardId shard) { return known.marked.Contains(shard); });
  }
}

}  // namespace almanac::server
