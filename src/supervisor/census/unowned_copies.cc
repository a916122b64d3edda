// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/census/unowned_copies.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/text/lists.h"
#include "base/text/shell_word.h"
#include "datanode/marker.h"
#include "model/backups/restores.h"
#include "model/jobs/copy_records.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "supervisor/census/census_report.h"

namespace almanac::supervisor {
namespace {

constexpr std::size_t kShardsNamed = 20;
constexpr std::size_t kShardsPerCommand = 200;

bool IsUnowned(const model::Cluster& cluster, ShardId id, NodeId node) {
  const model::ShardView shard = model::FindShard(cluster, id);
  if (!shard) return !datanode::IsMarker(id) && !model::IsReservedByRestore(cluster, id);
  return !shard.owners->Contains(node) && HasRegisteredOwner(cluster, *shard.owners) &&
         IsKept(*shard.database, *shard.group);
}

/// Without shards, the command takes every stray of the node.
std::string StraysCommand(const std::string& verb, const std::string& address,
                          const std::vector<ShardId>& shards) {
  std::string command = "influxd-ctl strays " + verb + " " + ShellWord(address);
  for (std::size_t i = 0; i < shards.size() && i < kShardsPerCommand; ++i) {
    command += " " + std::to_string(shards[i].value());
  }
  return command;
}

std::vector<ShardId> StraysWhere(const std::vector<UnownedCopy>& copies, bool can_be_merged) {
  std::vector<ShardId> shards;
  for (const UnownedCopy& copy : copies) {
    if (copy.is_stray() && copy.can_be_merged() == can_be_merged) shards.push_back(copy.shard);
  }
  return shards;
}

}  // namespace

bool HasRegisteredOwner(const model::Cluster& cluster, const model::ShardOwners& owners) {
  return std::ranges::any_of(cluster.public_state().data_nodes->nodes,
                             [&](const model::Node& node) { return owners.Contains(node.id); });
}

std::vector<UnownedCopy> FindUnownedCopies(const model::Cluster& cluster, NodeId node,
                                           const ShardListing& listing) {
  std::vector<UnownedCopy> found;
  for (const ListedCopy& copy : listing.copies) {
    if (!IsUnowned(cluster, copy.shard, node) || !IsUnowned(*listing.cluster, copy.shard, node)) {
      continue;
    }
    const bool is_in_metadata = static_cast<bool>(model::FindShard(cluster, copy.shard));
    found.push_back({copy.shard, copy.bytes, std::nullopt, is_in_metadata});
    if (const model::CopyRecord* record = model::CopyRecordsOf(cluster).Find(copy.shard, node)) {
      found.back().origin = record->origin;
    }
  }
  for (const model::Cluster* version : {&cluster, listing.cluster.get()}) {
    if (found.empty()) break;
    const auto busy = model::BusyShards(model::JobsOf(*version));
    std::erase_if(found, [&](const UnownedCopy& copy) { return busy.contains(copy.shard); });
  }
  return found;
}

std::string DescribeStrays(const std::string& address, const std::vector<UnownedCopy>& copies) {
  std::vector<ShardId> strays;
  for (const UnownedCopy& copy : copies) {
    if (copy.is_stray()) strays.push_back(copy.shard);
  }
  if (strays.empty()) return "";
  return address + " holds " + (strays.size() == 1 ? "a stray copy" : "stray copies") + " of " +
         NameShards(strays) + ", which no query reads";
}

std::string StrayMergeCommand(const std::string& address, const std::vector<UnownedCopy>& copies) {
  std::vector<ShardId> shards = StraysWhere(copies, true);
  if (shards.empty()) return "";
  if (StraysWhere(copies, false).empty()) shards.clear();
  return StraysCommand("merge", address, shards);
}

std::string StrayDeleteCommand(const std::string& address, const std::vector<UnownedCopy>& copies) {
  const std::vector<ShardId> shards = StraysWhere(copies, false);
  return shards.empty() ? "" : StraysCommand("delete", address, shards);
}

std::string AdviseOnStrays(const std::string& address, const std::vector<UnownedCopy>& copies) {
  std::string advice = "influxd-ctl strays lists them";
  if (const std::string merge = StrayMergeCommand(address, copies); !merge.empty()) {
    advice += "; run " + merge + " to add their points to the owners, deleted points included, " +
              "or " + StraysCommand("delete", address, {}) + " to discard them";
  }
  if (const std::string erase = StrayDeleteCommand(address, copies); !erase.empty()) {
    advice += "; run " + erase + " to discard those that match no shard in the metadata";
  }
  const std::string newer = WarnOfNewerCopies(copies);
  return newer.empty() ? advice : advice + "; " + newer;
}

std::string WarnOfNewerCopies(const std::vector<UnownedCopy>& copies) {
  const auto is_unknown = [](const UnownedCopy& copy) {
    return copy.is_stray() && !copy.is_in_metadata;
  };
  if (std::ranges::none_of(copies, is_unknown)) return "";
  return "if the metadata was restored or recovered, the copies that it does not list can be newer "
         "than the backup, and hold points that exist nowhere else; before you delete them, follow "
         "docs/recovery.md#bring-back-newer-shards";
}

std::string WarnOfRepeatingIds(const model::Cluster& cluster,
                               const std::vector<UnownedCopy>& copies) {
  std::vector<ShardId> shards;
  for (const UnownedCopy& copy : copies) {
    if (copy.shard > cluster.public_state().max_shard_id) shards.push_back(copy.shard);
  }
  if (shards.empty()) return "";
  return "shard ids will repeat, so another database can return the points of " +
         NameShards(shards) +
         "; stop the node now, move the directories of these shards out of its dir and wal-dir, "
         "and "
         "start it; if it was a single InfluxDB, follow "
         "docs/move_from_single_node.md#reuse-the-old-host instead";
}

std::vector<std::string> RescueCommands(const CensusReport& report) {
  std::set<ShardId> lost;
  for (const ShardFault& fault : report.shards->faults) {
    if (fault.standing.health == ShardHealth::kUnavailable && !fault.standing.missing.empty()) {
      lost.insert(fault.shard);
    }
  }
  std::vector<std::string> commands;
  for (const DataNodeReport& node : report.nodes) {
    std::vector<ShardId> shards;
    for (const UnownedCopy& copy : node.unowned) {
      if (copy.can_be_merged() && lost.contains(copy.shard)) shards.push_back(copy.shard);
    }
    if (shards.empty() || node.state == DataNodeState::kDown) continue;
    commands.push_back(StraysCommand("merge", node.node.tcp_address, shards));
  }
  return commands;
}

std::string NameShards(const std::vector<ShardId>& shards) {
  return NameList("shard", shards, kShardsNamed);
}

}  // namespace almanac::supervisor
