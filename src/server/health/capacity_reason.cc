// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/capacity_reason.h"

#include <map>
#include <string>

#include "base/text/quantities.h"
#include "base/text/shell_word.h"
#include "model/lookups.h"
#include "model/placement/homes.h"
#include "supervisor/placement/capacity.h"
#include "supervisor/placement/plan_notes.h"
#include "supervisor/placement/room.h"

namespace almanac::server {
namespace {

/// The bytes that the node holds of each database that is kept together.
std::map<std::string, std::uint64_t> BytesKeptTogether(const model::Cluster& cluster,
                                                       const supervisor::ShardListing& listing) {
  std::map<std::string, std::uint64_t> bytes;
  for (const supervisor::ListedCopy& copy : listing.copies) {
    const model::ShardView shard = model::FindShard(cluster, copy.shard);
    if (shard && shard.is_live && model::RulesOf(cluster).IsTogether(shard.database->name)) {
      bytes[shard.database->name] += copy.bytes;
    }
  }
  return bytes;
}

}  // namespace

std::optional<HealthReason> CapacityReason(const ClusterFacts& facts,
                                           const supervisor::DataNodeReport& node) {
  const auto capacity = supervisor::placement::CapacityOf(*facts.cluster, node.node.id);
  if (!capacity) return std::nullopt;
  const auto fits = [limit = *capacity, &facts](std::uint64_t bytes) {
    return supervisor::placement::FitsCapacity(limit, facts.capacity_percent, bytes, 0, 0);
  };
  if (fits(node.bytes())) return std::nullopt;
  HealthReason reason{
      .code = "data-node-filling",
      .text = "data node " + node.node.tcp_address + " holds " + FormatBytes(node.bytes()) +
              ", which is over " + std::to_string(facts.capacity_percent) +
              " % of its capacity of " + FormatBytes(*capacity),
      .advice =
          "find what fills it; then delete points, shorten a retention policy, enlarge its "
          "disk and its label, or add a node and rebalance",
      .commands = {"influxd-ctl usage"}};
  for (const auto& [name, bytes] : BytesKeptTogether(*facts.cluster, *node.listing)) {
    if (fits(bytes)) continue;
    reason.text +=
        "; " + supervisor::placement::NameDatabases({name}) + " alone takes " + FormatBytes(bytes);
    reason.advice =
        "that database is kept together, so each of its homes holds all of it, and more nodes of "
        "this size cannot help; delete points, shorten a retention policy, or enlarge the homes' "
        "disks and their labels; or spread it over more nodes than it has replicas";
    const std::string database = " -db " + ShellWord(name);
    reason.commands = {"influxd-ctl usage" + database};
    if (facts.health.census->HasAllGateways()) {
      reason.advice += ", at the price that docs/gateway.md#limits then apply to its queries";
      reason.commands.push_back("influxd-ctl placement spread" + database);
      reason.commands.push_back("influxd-ctl rebalance" + database);
    } else {
      reason.advice +=
          ", after you have added gateways, without which its queries would return nothing at "
          "random";
    }
    break;
  }
  return reason;
}

}  // namespace almanac::server
