// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gaps/rejections.h"

#include <algorithm>
#include <utility>

#include "model/lookups.h"

namespace almanac::supervisor::gaps {

namespace {

constexpr UnixNanos kRejectionPauseMin = 5 * kMinute;
/// A fill that finds values reads the whole target, so a large shard gets a longer pause.
constexpr std::uint64_t kRejectionBytesPerSecond = std::uint64_t{1} << 20U;

UnixNanos PauseFor(std::uint64_t bytes) {
  const auto seconds = std::min<std::uint64_t>(bytes / kRejectionBytesPerSecond, kDay / kSecond);
  return std::max(kRejectionPauseMin, static_cast<UnixNanos>(seconds) * kSecond);
}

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
    copy.unfilled_since = node->statistics
                              ? node->read_at
                              : report.reading.asked.unix_nanos - PauseFor(counters.file_bytes);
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
      copy.paused_until = now + PauseFor(report.BytesOf(id, shard).value_or(0));
      const model::ShardView view = model::FindShard(cluster, shard);
      if (!view || !view.is_live || !view.owners->Contains(id) || view.group->end_time <= since)
        continue;
      for (const model::ShardOwner& owner : *view.owners) {
        model::CopyGap gap{shard, id, owner.node_id, now, since};
        gap.has_target_stopped = true;  // The fill then takes this range, and no earlier points.
        if (gap.target != id) changes->copies.push_back(gap);
      }
    }
  }
}

}  // namespace almanac::supervisor::gaps
