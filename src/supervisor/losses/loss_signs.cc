// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/losses/loss_signs.h"

#include <algorithm>
#include <cstdint>
#include <span>
#include <utility>

namespace almanac::supervisor {
namespace {

/// A file system can refuse a write while it still reports a few free blocks.
constexpr std::uint64_t kUsableBytesMin = 1 << 20;

/// For the directories of its shards and of their logs.
bool IsOutOfSpace(const DataNodeReport& node) {
  return std::ranges::any_of(std::span(node.disks).first<2>(),
                             [](const auto& disk) { return disk && disk->free < kUsableBytesMin; });
}

}  // namespace

HandoffLosses& LossSigns::LossesOf(Readings* readings, const CensusReport& report) const {
  if (!readings->losses) readings->losses.emplace(*report.cluster, is_periodic_);
  return *readings->losses;
}

void LossSigns::Observe(Readings* readings, NodeId node, datanode::NodeStatistics statistics,
                        const CallTiming& timing, const CensusReport& report) {
  const auto find = [&](const NodeActivity* before, const NodeActivity& now, bool has_failed) {
    // A node that is hung or out of space acknowledges a write once another owner has stored it.
    // Its own part of the write is in no queue, and a restart ends both that and its counters.
    // A leader that was elected in that time has no earlier statistics.
    const auto impaired = impaired_at_.extract(node);
    const DataNodeReport* seen = report.Find(node);
    const bool has_restarted =
        before != nullptr
            ? timing.has_new_counters
            : seen != nullptr && (!impaired || seen->presence.returned_at >= impaired.mapped());
    if (impaired && has_restarted) {
      for (const ShardId shard : HotShardsOf(report, node)) missed_.Add({shard, node});
    }
    missed_.ObserveSender(report, node, before, now, has_restarted);
    if (const std::optional<WriteFault>& fault = now.write_fault) {
      for (const ShardId shard : fault->shards) {
        missed_.Add({.shard = shard, .node = node, .is_new = has_failed});
      }
    }
    return LossesOf(readings, report)
        .Observe(report, node, before, now, timing.has_new_counters, &missed_);
  };
  activity_.Observe(&readings->nodes, node, std::move(statistics), timing, report, find);
}

void LossSigns::Fill(Readings* readings, CensusReport* report) {
  std::erase_if(impaired_at_,
                [&](const auto& entry) { return report->Find(entry.first) == nullptr; });
  for (const DataNodeReport& node : report->nodes) {
    if (node.is_hung || IsOutOfSpace(node)) impaired_at_[node.node.id] = report->taken_at;
  }
  activity_.Fill(&readings->nodes, report);
  LossesOf(readings, *report).Review(report, &missed_);
  missed_.Fill(report);
}

}  // namespace almanac::supervisor
