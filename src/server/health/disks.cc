// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/disks.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/text/lists.h"
#include "base/text/quantities.h"
#include "server/health/node_reasons.h"
#include "supervisor/census/space.h"

namespace almanac::server {
namespace {

/// What the data nodes keep on one file system.
struct DiskContents {
  std::uint64_t shards = 0;
  std::uint64_t handoff = 0;
  /// The largest copy that is still to be flushed or compacted, which takes its size again.
  supervisor::ListedCopy largest_hot{};
  std::set<std::string> nodes;
};

std::uint64_t LogBytesOf(const supervisor::DataNodeReport& node) {
  std::uint64_t bytes = 0;
  if (!node.activity) return bytes;
  for (const auto& [id, shard] : node.activity->statistics.shards) bytes += shard.log_bytes;
  return bytes;
}

DiskContents ContentsOfDisk(const supervisor::CensusReport& census, const DiskSpace& space) {
  DiskContents contents;
  for (const supervisor::DataNodeReport& node : census.nodes) {
    const auto& [data, wal, handoff] = node.disks;
    const auto is_here = [&](const std::optional<DiskSpace>& other) {
      return other && other->file_system == space.file_system;
    };
    if (std::ranges::any_of(node.disks, is_here)) contents.nodes.insert(node.node.tcp_address);
    if (is_here(handoff) && node.activity)
      contents.handoff += node.activity->workload.handoff_bytes;
    // The size of a shard includes its write-ahead log, which can be on another disk.
    const std::uint64_t logs = std::min(LogBytesOf(node), node.bytes());
    if (is_here(wal)) contents.shards += std::min(logs, space.size);
    if (!is_here(data) || !node.listing) continue;
    contents.shards += std::min(node.bytes() - logs, space.size);
    for (const supervisor::ListedCopy& copy : node.listing->copies) {
      if (copy.is_hot && copy.bytes > contents.largest_hot.bytes) contents.largest_hot = copy;
    }
  }
  return contents;
}

std::string FullnessText(const DiskSpace& space) {
  return " is " + std::to_string(space.used() * 100 / space.size) + "% full, with " +
         FormatBytes(space.free) + " free";
}

/// A disk without free inodes is reported as one without free bytes.
std::string InodeAdvice(const DiskSpace& space) {
  return space.free > 0
             ? ""
             : "if df -i on that host shows no free inodes, remove many small files; otherwise ";
}

/// The advice is for the largest of the three parts.
void AdviseOnDisk(const DiskContents& contents, std::uint64_t other, HealthReason* reason) {
  if (other > std::max(contents.shards, contents.handoff)) {
    reason->advice =
        "find the other files with du on that host, and remove those that are not the node's; "
        "series files and indexes also count as other files; or enlarge the disk";
  } else if (contents.handoff > contents.shards) {
    reason->advice =
        "bring back the nodes that the handoff waits for, or replace them with heal; or enlarge "
        "the disk";
  } else {
    reason->advice =
        "shorten a retention policy, enlarge the disk, or add a node and rebalance; a DELETE frees "
        "space only after a compaction, which needs space itself";
    reason->commands = {"influxd-ctl usage"};
  }
}

std::optional<HealthReason> NodeDiskReason(const ClusterFacts& facts, const MemberDisk& disk,
                                           const DiskSpace& space) {
  const DiskContents contents = ContentsOfDisk(*facts.health.census, space);
  const std::uint64_t own = contents.shards + contents.handoff;
  const bool blocks_compaction = space.free < contents.largest_hot.bytes;
  const bool is_critical = blocks_compaction || space.free == 0;
  if (!is_critical && !supervisor::IsFilling(space, own, facts.capacity_percent))
    return std::nullopt;
  const std::uint64_t other = space.used() - std::min(space.used(), own);
  HealthReason reason{.verdict = is_critical ? Verdict::kFail : Verdict::kDegraded,
                      .code = is_critical ? "disk-too-full" : "disk-filling",
                      .text = "the disk of " + AbridgeList(contents.nodes, kNodeReasonsMax) + " (" +
                              FormatList(disk.directories) + ")" + FullnessText(space),
                      .advice = "",
                      .nodes = {disk.data_node}};
  if (space.free == 0) reason.text += ", so writes to it fail";
  if (blocks_compaction && space.free > 0) {
    reason.text += ", too little to flush or compact shard " +
                   std::to_string(contents.largest_hot.shard.value()) + " (" +
                   FormatBytes(contents.largest_hot.bytes) + ")";
  }
  reason.text += "; shards take " + FormatBytes(contents.shards) + ", handoff " +
                 FormatBytes(contents.handoff) + ", and other files " + FormatBytes(other);
  AdviseOnDisk(contents, other, &reason);
  reason.advice.insert(0, InodeAdvice(space));
  return reason;
}

bool IsServerDown(const HealthFacts& health, const std::string& raft_address) {
  const auto member = std::ranges::find(health.members, raft_address, &MemberFact::raft_address);
  if (member == health.members.end() || !health.raft) return false;
  return member->is_up == false ||
         std::ranges::any_of(health.raft->peers, [&](const consensus::PeerProgress& peer) {
           return peer.id == member->id && !peer.is_active;
         });
}

}  // namespace

std::vector<MemberDisk> DisksOfMembers(const ClusterFacts& facts) {
  std::vector<MemberDisk> disks;
  for (const supervisor::DataNodeReport& node : facts.health.census->nodes) {
    std::vector<MemberDisk> own;
    for (std::size_t at = 0; at < node.disks.size(); ++at) {
      const std::optional<DiskSpace>& space = node.disks.at(at);
      auto same = std::ranges::find_if(own, [&](const MemberDisk& other) {
        return space && other.space ? space->file_system == other.space->file_system
                                    : space == other.space;
      });
      if (same == own.end())
        same = own.insert(same, {node.node.tcp_address, node.node.id, {}, space});
      same->directories.push_back(wire::kNodeDirectories.at(at));
    }
    disks.append_range(own);
  }
  for (const model::Node& server : facts.cluster->public_state().meta_nodes->nodes) {
    const auto heard = facts.announced.find(server.tcp_address);
    disks.push_back(
        {server.http_address,
         NodeId(),
         {"meta"},
         heard == facts.announced.end() || IsServerDown(facts.health, server.tcp_address)
             ? std::nullopt
             : heard->second.disk});
  }
  return disks;
}

std::vector<HealthReason> DiskReasons(const ClusterFacts& facts) {
  std::vector<HealthReason> reasons;
  std::set<std::uint64_t> seen;
  for (const MemberDisk& disk : DisksOfMembers(facts)) {
    if (!disk.space) continue;
    if (disk.data_node != NodeId()) {
      if (!seen.insert(disk.space->file_system).second) continue;
      if (auto reason = NodeDiskReason(facts, disk, *disk.space))
        reasons.push_back(std::move(*reason));
    } else if (supervisor::IsFilling(*disk.space, 0, facts.capacity_percent)) {
      reasons.push_back({.code = "disk-filling",
                         .text = "the disk of server " + disk.address + FullnessText(*disk.space),
                         .advice = InodeAdvice(*disk.space) +
                                   "find what fills it with du on that host, and remove files that "
                                   "are not the server's; or enlarge the disk"});
    }
  }
  std::ranges::stable_sort(reasons, std::greater(), &HealthReason::verdict);
  reasons.resize(std::min(reasons.size(), kNodeReasonsMax));
  return reasons;
}

}  // namespace almanac::server
