// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/census/census_report.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>

#include "base/go/go_time.h"
#include "base/numbers.h"
#include "datanode/marker.h"
#include "model/homes.h"
#include "model/lookups.h"
#include "model/observations.h"
#include "server/census/lost_shards.h"

namespace almanac::server {
namespace {

/// The earliest time at which an owner was seen to hold points of the shard.
std::optional<Instant> FirstSeen(const CensusReport& report, const model::Shard& shard) {
  std::optional<Instant> first;
  for (const model::ShardOwner& owner : shard.owners) {
    const DataNodeReport* node = report.Find(owner.node_id);
    if (node == nullptr || !node->listing) continue;
    const ListedCopy* copy = node->listing->Find(shard.id);
    if (copy == nullptr || !copy->has_points()) continue;
    first = std::min(first.value_or(Instant::max()), copy->seen_since);
  }
  return first;
}

/// The same for the nodes that do not own it.
std::optional<Instant> FirstSeenUnowned(const CensusReport& report, ShardId shard) {
  std::optional<Instant> first;
  for (const DataNodeReport& node : report.nodes) {
    const auto copy = std::ranges::lower_bound(node.unowned, shard, {}, &UnownedCopy::shard);
    if (copy == node.unowned.end() || copy->shard != shard) continue;
    if (copy->bytes <= datanode::kBytesWithoutAPointMax || !copy->can_be_merged()) continue;
    first = std::min(first.value_or(Instant::max()), node.listing->Find(shard)->seen_since);
  }
  return first;
}

/// Whether a listing that omits the shard proves it missing: the node should have had it by then.
bool ProvesAbsence(const ShardListing& listing, NodeId node, ShardId shard, Instant written_by) {
  if (listing.asked_at < written_by + kFirstWriteSpread) return false;
  const auto then = model::FindShard(*listing.cluster, shard);
  return then && then.owners->Contains(node);
}

std::optional<NodeId> LargestHolder(const CensusReport& report, ShardId shard) {
  std::optional<NodeId> holder;
  std::uint64_t largest = 0;
  for (const DataNodeReport& node : report.nodes) {
    if (node.state == DataNodeState::kDown) continue;
    const auto bytes = report.BytesOf(node.node.id, shard);
    if (!bytes || (holder && *bytes <= largest)) continue;
    holder = node.node.id;
    largest = *bytes;
  }
  return holder;
}

/// Applies the last verdict. A finding holds until it is replaced; "verified" only until a change.
void ApplyVerdict(const CensusReport& report, const model::Shard& shard, bool is_listed,
                  ShardStanding* out) {
  out->is_replicated =
      out->replicas.size() + out->down.size() + out->missing.size() + out->behind.size() > 1;
  if (!out->is_replicated || !report.cluster) return;
  const model::ShardVerdict* verdict =
      model::ObservationsOf(*report.cluster).verdicts.Find(shard.id);
  const std::optional<std::uint64_t> listings = report.ListingsOf(shard);
  if (verdict == nullptr) {
    out->is_verified = listings && !is_listed && out->missing.empty();
    return;
  }
  out->is_verified = verdict->is_clean() && listings == verdict->listings && out->missing.empty();
  out->conflicts = verdict->conflicts;
  out->problem = verdict->problem;
  for (const model::IncompleteCopy& copy : verdict->incomplete) {
    if (std::erase(out->replicas, copy.node) + std::erase(out->behind, copy.node) > 0) {
      out->incomplete.push_back(copy.node);
    }
  }
  for (const model::IncompleteCopy& copy : verdict->unindexed) {
    if (std::erase(out->replicas, copy.node) > 0) out->unindexed.push_back(copy.node);
  }
}

/// Moves the owners on another disk to `missing`, if an owner that is not may have points.
void ApplyDisks(const CensusReport& report, const model::Shard& shard, ShardStanding* out) {
  if (!report.cluster || !HasDisplacedOwner(report, shard)) return;
  std::vector<NodeId> displaced;
  bool is_held = false;
  bool is_served = false;
  for (const model::ShardOwner& owner : shard.owners) {
    const DataNodeReport* node = report.Find(owner.node_id);
    if (node == nullptr) continue;
    const bool is_running = node->state != DataNodeState::kDown;
    if (IsDisplaced(*report.cluster, *node, shard.id)) {
      if (is_running) displaced.push_back(owner.node_id);
      continue;
    }
    const bool has_points =
        report.BytesOf(owner.node_id, shard.id) > datanode::kBytesWithoutAPointMax;
    is_held = is_held || has_points || HasHadPoints(*report.cluster, shard.id);
    is_served =
        is_served || (is_running && (has_points || HasHadPoints(*report.cluster, shard.id)) &&
                      report.BytesOf(owner.node_id, shard.id));
  }
  if (!is_held) return;
  for (const NodeId node : displaced) {
    if (std::erase(out->replicas, node) > 0) out->missing.push_back(node);
  }
  if (is_served) out->displaced = std::move(displaced);
}

void ApplyLag(const CensusReport& report, const model::Shard& shard, ShardStanding* out) {
  if (shard.owners.size() < 2) return;
  std::erase_if(out->replicas, [&](NodeId id) {
    const DataNodeReport& node = *report.Find(id);
    const bool lags = node.is_starting || node.awaits_queues || node.behind.contains(shard.id);
    if (!lags && !node.is_detached) return false;
    out->behind.push_back(id);
    return true;
  });
}

bool IsExplained(const CensusReport& report, const ShardStanding& standing) {
  return standing.health == ShardHealth::kUnderReplicated && standing.missing.empty() &&
         standing.replicas.size() + standing.down.size() + standing.incomplete.size() +
                 standing.behind.size() + standing.unindexed.size() >=
             standing.wanted &&
         std::ranges::all_of(standing.down,
                             [&](NodeId node) { return report.Find(node)->is_in_maintenance; });
}

void CountStanding(const CensusReport& report, const ShardStanding& standing, ShardTally* tally) {
  ++tally->total;
  if (standing.needs_newer_listing) ++tally->needing_newer_listing;
  if (standing.is_replicated) ++tally->replicated;
  if (standing.is_verified) ++tally->verified;
  if (!standing.incomplete.empty()) ++tally->incomplete;
  if (!standing.unindexed.empty()) ++tally->unindexed;
  if (IsExplained(report, standing)) ++tally->explained;
  for (const NodeId node : standing.displaced) ++tally->displaced[node];
  if (standing.conflicts > 0) ++tally->conflicting;
  if (!standing.problem.empty()) ++tally->incomparable;
  if (standing.health == ShardHealth::kUnderReplicated) ++tally->under_replicated;
  if (standing.health == ShardHealth::kUnavailable) ++tally->unavailable;
  // If the replicas cannot be compared, one of them is probably damaged.
  const std::size_t assumed_damaged = standing.problem.empty() || standing.replicas.empty() ? 0 : 1;
  const auto responsive = static_cast<std::size_t>(std::ranges::count_if(
      standing.replicas, [&](NodeId node) { return !report.Find(node)->is_hung; }));
  if (responsive == 0) {
    for (const NodeId node : standing.replicas) ++tally->stranded[node];
  }
  const std::size_t replicas = responsive - std::min(responsive, assumed_damaged);
  tally->fewest_replicas = std::min(tally->fewest_replicas.value_or(replicas), replicas);
  for (const auto* owners : {&standing.replicas, &standing.down, &standing.missing,
                             &standing.incomplete, &standing.behind, &standing.unindexed}) {
    for (const NodeId owner : *owners) ++tally->owned[owner];
  }
}

}  // namespace

void ShardListing::Fill(NodeId node, const std::map<ShardId, datanode::HeldShard>& listed,
                        const ShardListing* previous, Instant now) {
  copies.reserve(listed.size());
  for (const auto& [shard, held] : listed) {
    const ListedCopy* before = previous == nullptr ? nullptr : previous->Find(shard);
    const Digest version =
        DigestBuilder().Add(held.size_bytes).Add(held.last_modified).Add(held.error).Finish();
    const bool is_marker = datanode::IsMarker(shard) && !model::FindShard(*cluster, shard);
    (is_marker ? markers : copies)
        .push_back({shard, held.size_bytes, !held.error.empty(),
                    before == nullptr ? now : before->seen_since, version.value,
                    held.state != "cold",
                    ParseGoTime(held.last_modified)
                        .value_or(std::nullopt)
                        .value_or(WallTime())
                        .unix_nanos});
    if (is_marker) continue;
    bytes += held.size_bytes;
    const model::ShardView known = model::FindShard(*cluster, shard);
    if (known && known.database->name == kMonitorDatabaseName) internal_bytes += held.size_bytes;
  }
  disk = IdentifyDisk(RecordedEpoch(*cluster, node), *this, std::nullopt);
  if (previous == nullptr) return;
  const auto check = [&](ShardId shard) {
    if (listed.contains(shard)) return;
    const auto owns = [&](const model::Cluster& version) {
      const model::ShardView found = model::FindShard(version, shard);
      return found && found.is_live && found.owners->Contains(node);
    };
    if (owns(*cluster) && owns(*previous->cluster)) lost.push_back(shard);
  };
  std::ranges::for_each(previous->lost, check);
  for (const ListedCopy& copy : previous->copies) {
    if (copy.has_points()) check(copy.shard);
  }
  std::ranges::sort(lost);
}

const ListedCopy* ShardListing::Find(ShardId shard) const {
  const auto found = std::ranges::lower_bound(copies, shard, {}, &ListedCopy::shard);
  return found != copies.end() && found->shard == shard ? &*found : nullptr;
}

bool ShardListing::LacksWritten(NodeId node, ShardId shard) const {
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

std::optional<std::uint64_t> CensusReport::ListingsOf(const model::Shard& shard) const {
  DigestBuilder listings;
  for (const model::ShardOwner& owner : shard.owners) {
    const DataNodeReport* node = Find(owner.node_id);
    if (node == nullptr) continue;
    if (!node->is_listed()) return std::nullopt;
    const ListedCopy* copy = node->listing->Find(shard.id);
    listings.Add(owner.node_id.value()).Add(copy == nullptr ? 0 : copy->version);
  }
  return listings.Finish().value;
}

ShardStanding CensusReport::Classify(const model::Shard& shard, std::uint32_t replica_n) const {
  ShardStanding out;
  out.wanted = std::min<std::size_t>(std::max(replica_n, 1U), nodes.size());
  std::optional<Instant> written_by = FirstSeen(*this, shard);
  if (!written_by) written_by = FirstSeenUnowned(*this, shard.id);
  for (const model::ShardOwner& owner : shard.owners) {
    const DataNodeReport* node = Find(owner.node_id);
    if (node == nullptr) continue;
    std::vector<NodeId>* list = &out.replicas;
    if (node->state == DataNodeState::kDown) {
      list = &out.down;
    } else if (node->listing) {
      const ListedCopy* copy = node->listing->Find(shard.id);
      const auto is_lost = [&] {
        if (cluster && IsGivenUp(*cluster, shard.id)) return false;
        return std::ranges::binary_search(node->listing->lost, shard.id) ||
               (!written_by && node->listing->LacksWritten(owner.node_id, shard.id));
      };
      if (copy != nullptr ? copy->has_error : is_lost()) {
        list = &out.missing;
      } else if (copy == nullptr && written_by) {
        const bool is_absent = ProvesAbsence(*node->listing, owner.node_id, shard.id, *written_by);
        if (is_absent) list = &out.missing;
        out.needs_newer_listing = out.needs_newer_listing || !is_absent;
      }
    }
    // SetData can name an owner twice.
    if (std::ranges::find(*list, owner.node_id) == list->end()) list->push_back(owner.node_id);
  }
  ApplyDisks(*this, shard, &out);
  ApplyLag(*this, shard, &out);
  ApplyVerdict(*this, shard, written_by.has_value(), &out);
  // Partial copies still make a shard available, unless an owner that is down may have the rest.
  const bool has_partial = !out.incomplete.empty() || !out.behind.empty() || !out.unindexed.empty();
  if (out.replicas.empty() && (!has_partial || !out.down.empty())) {
    const bool has_owner = !out.down.empty() || !out.missing.empty();
    out.health = has_owner ? ShardHealth::kUnavailable : ShardHealth::kOwnerless;
  } else if (out.replicas.size() < out.wanted || has_partial || !out.displaced.empty()) {
    out.health = ShardHealth::kUnderReplicated;
  }
  return out;
}

bool IsKept(const model::Database& database, const model::ShardGroup& group) {
  return group.is_live() && database.name != kMonitorDatabaseName;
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

ShardTally TallyShards(const CensusReport& report) {
  ShardTally tally;
  std::map<ShardHealth, std::vector<ShardFault>, std::greater<>> by_kind;
  const auto count = [&](const model::Database& database, const model::RetentionPolicy& policy,
                         const model::Shard& shard) {
    ShardStanding standing = report.Classify(shard, policy.replica_n);
    CountStanding(report, standing, &tally);
    if (standing.health == ShardHealth::kHealthy && standing.conflicts == 0 &&
        standing.problem.empty()) {
      return;
    }
    if (standing.health == ShardHealth::kOwnerless) {
      ++tally.ownerless;
      if (const auto holder = LargestHolder(report, shard.id)) {
        tally.ownerless_files[shard.id] = *holder;
      }
    }
    std::vector<ShardFault>& faults = by_kind[standing.health];
    if (faults.size() < ShardTally::kFaultsMax) {
      faults.push_back({shard.id, database.name, policy.name, std::move(standing)});
    }
  };
  ForEachKeptShard(*report.cluster, count);
  tally.databases = SizesOfDatabases(report);
  report.cluster->public_state().databases.ForEach([&](const model::Database& database) {
    if (database.name != kMonitorDatabaseName && model::IsSplit(database)) {
      tally.split.push_back(database.name);
    }
  });
  for (auto& [health, faults] : by_kind) {
    std::ranges::sort(faults, {}, &ShardFault::shard);
    faults.resize(std::min(faults.size(), ShardTally::kFaultsMax - tally.faults.size()));
    std::ranges::move(faults, std::back_inserter(tally.faults));
  }
  return tally;
}

}  // namespace almanac::server
