// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gaps/fills/rejections.h"

#include <algorithm>
#include <utility>

#include "model/lookups.h"
#include "supervisor/gaps/fills/copy_gaps.h"

namespace almanac::supervisor::gaps {

namespace {

/// It bounds the cost of a client that always sends a bad line.
constexpr UnixNanos kRejectionPause = 5 * kMinute;

}  // namespace

void RejectionWatch::Read(const DataNodeReport& report, Node* node) {
  const auto& statistics = report.reading.value;
  if (!statistics || statistics == node->statistics) return;
  const bool has_restarted = node->statistics && node->statistics->started != statistics->started;
  std::map<ShardId, Copy> earlier = std::exchange(node->copies, {});
  for (const auto& [shard, counters] : statistics->shards) {
    const auto known = earlier.find(shard);
    if (counters.is_internal || (counters.rejected == 0 && known == earlier.end())) continue;
    Copy& copy = node->copies[shard] = known == earlier.end() ? Copy() : known->second;
    const bool has_changed = std::exchange(copy.rejected, counters.rejected) != counters.rejected;
    if (counters.rejected == 0 || copy.unfilled_since || !(has_changed || has_restarted)) continue;
    // The previous leader may have been in a pause.
    copy.unfilled_since =
        node->statistics ? node->read_at : report.reading.asked.unix_nanos - kRejectionPause;
  }
  node->statistics = statistics;
  node->read_at = report.reading.asked.unix_nanos;
}

void RejectionWatch::AddGaps(const model::Cluster& cluster, const CensusReport& report,
                             UnixNanos now, model::NoteGaps* changes) {
  std::erase_if(nodes_, [&](const auto& each) { return report.Find(each.first) == nullptr; });
  for (const DataNodeReport& source : report.nodes) {
    const NodeId id = source.node.id;
    Read(source, &nodes_[id]);
    for (auto& [shard, copy] : nodes_[id].copies) {
      const auto is_open = [&](const model::CopyGap& gap) {
        return gap.shard == shard && gap.source == id && gap.is_last_minute();
      };
      if (!copy.unfilled_since || now < copy.paused_until ||
          std::ranges::any_of(model::GapsOf(cluster).copies, is_open)) {
        continue;
      }
      const UnixNanos since = *std::exchange(copy.unfilled_since, std::nullopt) - kMinute;
      copy.paused_until = now + kRejectionPause;
      const model::ShardView view = model::FindShard(cluster, shard);
      if (!view || !view.is_live || !view.owners->Contains(id) || view.group->end_time <= since)
        continue;
      for (const model::ShardOwner& owner : *view.owners) {
        if (owner.node_id != id)
          changes->copies.push_back(GapOfRange(shard, id, owner.node_id, since, now));
      }
    }
  }
}

}  // namespace almanac::supervisor::gaps
