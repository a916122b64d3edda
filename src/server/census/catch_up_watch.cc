// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/census/catch_up_watch.h"

#include <algorithm>
#include <optional>

#include "model/lookups.h"

namespace almanac::server {
namespace {

/// Returns the queue if it may hold points, otherwise null.
const datanode::Deliveries* FindNonEmptyQueue(const NodeActivity& sender, NodeId target,
                                              ShardId shard) {
  const std::pair key(target, shard);
  const bool may_hold = sender.untried.contains(key) || sender.pending.contains(key);
  return may_hold ? &sender.statistics.handoff.queues.at(key) : nullptr;
}

bool OwnsKeptShard(const model::Cluster& cluster, ShardId id, NodeId node) {
  const model::ShardView shard = model::FindShard(cluster, id);
  return shard && IsKept(*shard.database, *shard.group) && shard.owners->Contains(node);
}

void AddShardsBehindFromFaults(const CensusReport& report, DataNodeReport& node) {
  if (const WriteFault* fault = node.write_fault()) {
    node.behind.insert(fault->shards.begin(), fault->shards.end());
  }
  for (const DataNodeReport& sender : report.nodes) {
    if (!sender.activity || !sender.activity->stalled.contains(node.node.id)) continue;
    for (const auto& [target, shard] : sender.activity->pending) {
      if (target == node.node.id) node.behind.insert(shard);
    }
  }
}

}  // namespace

bool IsHeldForCatchUp(const DataNodeReport& node, Instant now) {
  return node.is_catching_up && node.presence.returned_at > now - kCatchUpMax;
}

void CatchUpWatch::TrackCatchUp(const CensusReport& report, Return& watched, DataNodeReport& node) {
  const NodeId id = node.node.id;
  const bool is_recent = report.taken_at - watched.at < kCatchUpMax;
  std::erase_if(watched.backlogs,
                [&](const auto& backlog) { return report.Find(backlog.first) == nullptr; });
  // The node's own statistics are awaited too: they show whether it has created a lost copy again.
  for (const DataNodeReport& sender : report.nodes) {
    const NodeActivity* activity = sender.activity.get();
    if (activity == nullptr || activity->asked_at < watched.at) {
      // Do not wait for a sender whose queues cannot be read; the status reports it separately.
      if (sender.state == DataNodeState::kDown || sender.is_hung ||
          !sender.activity_problem.empty()) {
        watched.awaited.erase(sender.node.id);
      }
      node.awaits_queues |= is_recent && watched.awaited.contains(sender.node.id);
      continue;
    }
    watched.awaited.erase(sender.node.id);
    const auto [entry, is_new] =
        watched.backlogs.try_emplace(sender.node.id, HandoffBacklog{activity->asked_at});
    HandoffBacklog& backlog = entry->second;
    // A restart of the sender resets its counters, so the goals are computed again. The size of a
    // queue's files is an upper bound for what it has yet to deliver.
    const bool has_reset = !backlog.goals.empty() && activity->restarted_at > backlog.read_at;
    if ((is_new && is_recent) || has_reset) {
      backlog = {activity->asked_at};
      for (const auto& [key, queue] : activity->statistics.handoff.queues) {
        if (key.first == id) backlog.goals[key.second] = queue.bytes_read + queue.disk_bytes;
      }
    }
    std::erase_if(backlog.goals, [&](const auto& goal) {
      const datanode::Deliveries* queue = FindNonEmptyQueue(*activity, id, goal.first);
      return queue == nullptr || queue->bytes_read >= goal.second ||
             !OwnsKeptShard(*report.cluster, goal.first, id);
    });
    for (const auto& [shard, goal] : backlog.goals) node.behind.insert(shard);
  }
  node.is_catching_up = node.awaits_queues || !node.behind.empty();
}

void CatchUpWatch::Fill(CensusReport* report) {
  std::erase_if(returns_, [&](const auto& entry) { return report->Find(entry.first) == nullptr; });
  for (DataNodeReport& node : report->nodes) {
    if (node.state == DataNodeState::kDown) continue;
    if (const std::optional<Instant> at = node.presence.returned_at) {
      Return& watched = returns_[node.node.id];
      if (watched.at != *at) {
        watched = {*at};
        for (const DataNodeReport& sender : report->nodes) watched.awaited.insert(sender.node.id);
      }
      // A node that returned in an earlier term already serves clients, so it does not wait for the
      // queues to be read.
      if (*at < report->leads_since) watched.awaited.clear();
      TrackCatchUp(*report, watched, node);
    }
    AddShardsBehindFromFaults(*report, node);
  }
}

}  // namespace almanac::server
