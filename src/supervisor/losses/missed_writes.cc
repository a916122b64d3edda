// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/losses/missed_writes.h"

#include <algorithm>
#include <utility>

#include "model/lookups.h"

namespace almanac::supervisor {
namespace {

/// How long before an election the previous leader may have last read a node's statistics.
constexpr Duration kUnreadBeforeElection = 4 * kActivityInterval;
/// A write reaches the running owners at once, but can take this long to fail on another.
constexpr std::chrono::seconds kFailingWriteMax{15};

}  // namespace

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
  for (const DataNodeReport& node : report.nodes) {
    if (node.node.id != sender && (suspects_all || was_away(node))) {
      AddGap(report, node.node.id, since, model::DoubtCause::kMissedWrites);
    }
  }
}

void MissedWrites::AddGap(const CensusReport& report, NodeId node, Instant since,
                          model::DoubtCause cause) {
  const WallTime from{report.taken_at_wall.unix_nanos -
                      Duration(report.taken_at - since + kFailingWriteMax).count()};
  Gap& gap = gaps_.try_emplace({node, cause}, Gap{from, report.taken_at}).first->second;
  gap = {WallTime{std::min(gap.from.unix_nanos, from.unix_nanos)}, report.taken_at};
}

bool MissedWrites::MarkWritesInGap(const CensusReport& report, NodeId node, model::DoubtCause cause,
                                   const Gap& gap) {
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
        Add({copy.shard, node, cause});
      }
    }
  }
  return are_all_listed;
}

void MissedWrites::Fill(CensusReport* report) {
  std::erase_if(gaps_, [&](const auto& each) {
    return MarkWritesInGap(*report, each.first.first, each.first.second, each.second);
  });
  report->missed_writes = std::exchange(found_, {});
}

}  // namespace almanac::supervisor
