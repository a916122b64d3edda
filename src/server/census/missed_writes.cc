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
  if (std::exchange(known.returned_at, node.returned_at) != node.returned_at &&
      !known.before_return) {
    known.before_return = known.listing;
  }
  std::vector<ShardId> vanished;
  if (std::exchange(known.listing, node.listing) != node.listing) vanished = node.listing->lost;
  if (known.before_return && !node.is_starting && node.activity &&
      node.activity->asked_at > node.returned_at) {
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

void MissedWrites::Fill(CensusReport* report) {
  const model::Cluster& cluster = *report->cluster;
  std::erase_if(nodes_, [&](const auto& entry) { return report->Find(entry.first) == nullptr; });
  AdoptRecorded(*report);
  for (DataNodeReport& node : report->nodes) {
    MarkVanishedCopies(*report, node);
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
