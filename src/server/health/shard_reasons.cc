// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/shard_reasons.h"

#include <string>

namespace almanac::server {
namespace {

constexpr std::size_t kDownNodesNamed = 5;

/// "; down: a:8088, b:8088", or nothing.
std::string DownNodesText(const CensusReport& report) {
  std::string text;
  std::size_t count = 0;
  for (const DataNodeReport& node : report.nodes) {
    if (node.state != DataNodeState::kDown || node.shard_count == 0) continue;
    if (++count <= kDownNodesNamed)
      text += (count == 1 ? "; down: " : ", ") + node.node.tcp_address;
  }
  if (count > kDownNodesNamed) text += " and " + std::to_string(count - kDownNodesNamed) + " more";
  return text;
}

}  // namespace

std::vector<HealthReason> ShardReasons(const CensusReport& report) {
  const ShardTally& tally = *report.shards;
  std::vector<HealthReason> reasons;
  const auto add = [&](std::size_t count, const char* code, const std::string& what,
                       const std::string& advice) {
    if (count == 0) return;
    reasons.push_back({Verdict::kDegraded, code,
                       std::to_string(count) + " of " + std::to_string(tally.total) + " shards " +
                           (count == 1 ? "has " : "have ") + what,
                       advice + "; influxd-ctl show-shards -m lists the shards"});
  };
  add(tally.unavailable, "shards-unavailable", "no readable replica" + DownNodesText(report),
      "start the owners, or check their logs for shards that failed to open; if the files are "
      "lost, restore the points from a backup");
  add(tally.ownerless, "shards-ownerless", "no owner",
      "start the data node that holds the files, and the leader makes it the owner; if no node "
      "has them, run DROP SHARD");
  add(tally.under_replicated, "shards-under-replicated",
      "fewer replicas than the replication factor" + DownNodesText(report),
      "start the data nodes that are down, or run influxd-ctl heal");
  for (const DataNodeReport& node : report.nodes) {
    std::string strays = DescribeStrays(node.node.tcp_address, node.unowned);
    if (strays.empty()) continue;
    reasons.push_back({Verdict::kDegraded, "stray-copies", std::move(strays),
                       StrayCommands(node.node.tcp_address)});
  }
  return reasons;
}

HealthReason IdleRestoreReason(const IdleRestore& restore) {
  const std::string id = std::to_string(restore.id);
  std::string text = "restore " + id + " of " + restore.backup + " was left open";
  if (!restore.databases.empty()) text += "; it reserves database " + restore.databases.front();
  if (restore.databases.size() > 1) {
    text += " and " + std::to_string(restore.databases.size() - 1) + " more";
  }
  return {Verdict::kDegraded, "restore-open", text,
          "repeat the restore command, or run influxd-ctl restore -abort " + id};
}

}  // namespace almanac::server
