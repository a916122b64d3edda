// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/census/census_report.h"

#include <algorithm>
#include <utility>

#include "base/go/go_time.h"
#include "base/numbers.h"
#include "datanode/listing_hash.h"
#include "datanode/marker.h"
#include "model/lookups.h"
#include "supervisor/census/shard_notes.h"

namespace almanac::supervisor {

void ShardListing::Fill(NodeId node, const std::map<ShardId, datanode::HeldShard>& listed,
                        const ShardListing* previous, Instant now) {
  copies.reserve(listed.size());
  for (const auto& [shard, held] : listed) {
    const ListedCopy* before = previous == nullptr ? nullptr : previous->Find(shard);
    const bool is_marker = datanode::IsMarker(shard) && !model::FindShard(*cluster, shard);
    (is_marker ? markers : copies)
        .push_back({shard, held.size_bytes, !held.error.empty(),
                    before == nullptr ? now : before->seen_since, datanode::ListedVersion(held),
                    held.state != "cold",
                    ParseGoTime(held.last_modified)
                        .value_or(std::nullopt)
                        .value_or(WallTime())
                        .unix_nanos});
    if (is_marker) continue;
    ListedCopy& copy = copies.back();
    copy.stays_unreadable =
        copy.has_error && (follows_absence || (before != nullptr && before->has_error));
    bytes += held.size_bytes;
    const model::ShardView known = model::FindShard(*cluster, shard);
    if (known && known.database->name == kMonitorDatabaseName) internal_bytes += held.size_bytes;
  }
  disk = IdentifyDisk(RecordedEpoch(*cluster, node), *this, std::nullopt);
  if (previous == nullptr) return;
  // The leader creates a marker before it records it. Meanwhile, the changed disk looks like one
  // whose metadata was rolled back.
  if (disk.kind == model::DiskKind::kSame && disk.shown == 0 &&
      previous->disk.kind >= model::DiskKind::kNew && previous->disk.recorded == disk.recorded) {
    disk.kind = model::DiskKind::kOld;
  }
}

const ListedCopy* ShardListing::Find(ShardId shard) const {
  const auto found = std::ranges::lower_bound(copies, shard, {}, &ListedCopy::shard);
  return found != copies.end() && found->shard == shard ? &*found : nullptr;
}

bool ShardListing::OmitsWrittenShard(NodeId node, ShardId shard) const {
  if (Find(shard) != nullptr || !cluster || !HasHadPoints(*cluster, shard)) return false;
  const model::ShardView then = model::FindShard(*cluster, shard);
  return then && then.owners->Contains(node);
}

std::string_view DataNodeReport::state_name() const {
  if (is_refused) return "refused";
  if (state == DataNodeState::kDown) return "down";
  if (is_hung) return "hung";
  if (is_full) return "full";
  if (state == DataNodeState::kBusy) return "busy";
  return is_draining ? "draining" : "up";
}

std::string_view Name(ShardHealth health) {
  switch (health) {
    case ShardHealth::kHealthy:
      return "healthy";
    case ShardHealth::kUnderReplicated:
      return "under-replicated";
    case ShardHealth::kUnavailable:
      return "unavailable";
    case ShardHealth::kOwnerless:
      return "ownerless";
  }
  return "";
}

const DataNodeReport* CensusReport::Find(NodeId node) const {
  const auto found = std::ranges::lower_bound(
      nodes, node, {}, [](const DataNodeReport& each) { return each.node.id; });
  return found != nodes.end() && found->node.id == node ? &*found : nullptr;
}

std::set<std::pair<ShardId, NodeId>> CensusReport::QueuedCopies() const {
  std::set<std::pair<ShardId, NodeId>> queued;
  for (const DataNodeReport& node : nodes) {
    if (node.state == DataNodeState::kDown || !node.activity) continue;
    for (const auto& [queue, deliveries] : node.activity->statistics.handoff.queues) {
      // A node lists a delivered queue for up to a minute. One with no attempt yet may be full.
      const bool is_delivered = deliveries.bytes_read > 0 &&
                                deliveries.bytes_read == deliveries.bytes_written &&
                                !node.activity->pending.contains(queue);
      if (is_delivered) continue;
      const model::ShardView shard = model::FindShard(*cluster, queue.second);
      if (shard && shard.owners->Contains(queue.first)) queued.emplace(queue.second, queue.first);
    }
  }
  return queued;
}

std::vector<std::string> CensusReport::NodesWithoutGateway() const {
  std::vector<std::string> addresses;
  for (const DataNodeReport& node : nodes) {
    if (node.last_contact && !node.gateway_start) addresses.push_back(node.node.tcp_address);
  }
  return addresses;
}

bool CensusReport::HasAllGateways() const {
  return !nodes.empty() && std::ranges::all_of(nodes, [](const DataNodeReport& node) {
    return node.gateway_start.has_value();
  });
}

WallTime CensusReport::TimeOn(NodeId node, WallTime now) const {
  const DataNodeReport* found = Find(node);
  if (found == nullptr || !found->activity) return now;
  return {ClampedSum(now.unix_nanos, found->activity->clock_offset.value_or(Duration()).count())};
}

std::optional<std::uint64_t> CensusReport::BytesOf(NodeId node, ShardId shard) const {
  const DataNodeReport* holder = Find(node);
  if (holder == nullptr || !holder->listing) return std::nullopt;
  const ListedCopy* copy = holder->listing->Find(shard);
  if (copy == nullptr || copy->has_error) return std::nullopt;
  return copy->bytes;
}

std::optional<std::uint64_t> CensusReport::HashOfListings(const model::Shard& shard) const {
  datanode::ListingHash listings;
  for (const model::ShardOwner& owner : shard.owners) {
    const DataNodeReport* node = Find(owner.node_id);
    if (node == nullptr) continue;
    if (!node->is_listed()) return std::nullopt;
    const ListedCopy* copy = node->listing->Find(shard.id);
    listings.Add(owner.node_id, copy == nullptr ? 0 : copy->version);
  }
  return listings.Finish();
}

bool IsKept(const model::Database& database, const model::ShardGroup& group) {
  return group.is_live() && database.name != kMonitorDatabaseName;
}

std::vector<datanode::NodeAddresses> AddressesOfDataNodes(const model::Cluster& cluster) {
  std::vector<datanode::NodeAddresses> addresses;
  for (const model::Node& node : cluster.public_state().data_nodes->nodes) {
    addresses.push_back({node.tcp_address, node.http_address});
  }
  return addresses;
}

void ForEachKeptGroup(const model::Cluster& cluster, const GroupVisitor& visit) {
  cluster.public_state().databases.ForEach([&](const model::Database& database) {
    database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      policy.shard_groups.ForEach([&](const model::Ref<model::ShardGroup>& group) {
        if (IsKept(database, *group)) visit(database, policy, *group);
      });
    });
  });
}

void ForEachKeptShard(const model::Cluster& cluster, const ShardVisitor& visit) {
  ForEachKeptGroup(cluster,
                   [&](const model::Database& database, const model::RetentionPolicy& policy,
                       const model::ShardGroup& group) {
                     for (const model::Shard& shard : group.shards) visit(database, policy, shard);
                   });
}

}  // namespace almanac::supervisor
