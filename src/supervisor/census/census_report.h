// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What one server knows of the data nodes and their shard copies. The census fills in the facts,
// supervisor/losses what each copy may lack, and supervisor/fitness the tally.
//
// Layer: supervisor/census. Pure: plain values, and functions of them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/strong_id.h"
#include "datanode/fixed_texts.h"
#include "datanode/node_observer.h"
#include "model/cluster.h"
#include "model/conditions/doubts.h"
#include "supervisor/census/activity.h"
#include "supervisor/census/disk_identity.h"
#include "supervisor/census/presence.h"
#include "supervisor/census/unowned_copies.h"
#include "supervisor/census/usage.h"
#include "wire/gateway_protocol.h"

namespace almanac::supervisor {

using datanode::kMonitorDatabaseName;

/// How long a write may take to create a shard on its other owners.
inline constexpr std::chrono::seconds kFirstWriteSpread{1};

/// A node whose clock is this far from those of most hosts gets no clients.
inline constexpr Duration kClockErrorMax = std::chrono::hours(1);

/// After this time, a node that is still catching up gets clients again, so that a rolling restart
/// cannot wait forever. The status continues to warn about the node. The time for which a sender
/// had already been away when the node left counts too, so a restart does not renew the wait.
inline constexpr std::chrono::minutes kCatchUpMax{10};

struct ListedCopy {
  ShardId shard;
  std::uint64_t bytes = 0;
  bool has_error = false;     ///< The node lists the shard, but cannot read it.
  Instant seen_since;         ///< Every listing of this node has had the shard since then.
  std::uint64_t version = 0;  ///< A hash that changes with each write, flush and compaction.
  bool is_hot = false;        ///< It has unflushed points or uncompacted files, so it will shrink.
  std::int64_t modified_at = 0;  ///< Unix nanoseconds, by the node's clock. 0: unknown.
  /// It has an error, and also had one in the previous listing, or the node has just returned.
  bool stays_unreadable = false;

  /// A job can create a copy with an empty write, which leaves a few bytes in its log.
  [[nodiscard]] bool has_points() const { return bytes > datanode::kBytesWithoutAPointMax; }
};

/// One response to ListShards. It omits shards that were never written or failed to open.
struct ShardListing {
  std::vector<ListedCopy> copies;  ///< By rising shard id.
  std::uint64_t bytes = 0;         ///< Of all copies, owned or not.
  Instant asked_at;
  std::shared_ptr<const model::Cluster> cluster;  ///< The metadata at `asked_at`.
  std::uint64_t internal_bytes = 0;               ///< The part of `bytes` in `_internal`.
  std::vector<ListedCopy> markers{};              ///< They are not in `copies`.
  /// The result of comparing `markers` with the disk that `cluster` records for the node.
  DiskFinding disk{};
  bool follows_absence = false;  ///< The node has been away since its previous listing.

  [[nodiscard]] const ListedCopy* Find(ShardId shard) const;
  /// Whether it omits a shard that `node` owned, and that had points, at the time of the listing.
  [[nodiscard]] bool OmitsWrittenShard(NodeId node, ShardId shard) const;
  /// Computes the listing from `listed`, the response of `node`. The caller must set `cluster`
  /// first. `previous` is the node's previous listing, or null.
  void Fill(NodeId node, const std::map<ShardId, datanode::HeldShard>& listed,
            const ShardListing* previous, Instant now);
};

enum class DataNodeState {
  kUp,
  kBusy,  ///< Responds, but ListShards blocks, as it does while the node receives a copy.
  kDown,
};

struct DataNodeReport {
  model::Node node;
  DataNodeState state = DataNodeState::kUp;
  bool is_draining = false;
  /// The node uses a wrong cluster token. If it was started with that token, `state` is kDown.
  bool is_refused = false;
  bool is_full = false;  ///< It had no space for a copy.
  std::map<std::string, std::string> labels;
  /// When the node last responded. Unset if it has not responded since this server started.
  std::optional<WallTime> last_contact;
  std::optional<Instant> down_since;  ///< When this server first found it down; only if kDown.
  Presence presence;
  std::string problem;          ///< Why it is down, or why its last listing failed.
  std::size_t shard_count = 0;  ///< Live shards that it owns, without `_internal`.
  /// The newest listing, which is kept while the node is down. Null before the first one.
  std::shared_ptr<const ShardListing> listing;
  /// The copies in `listing` that the node does not own.
  std::vector<UnownedCopy> unowned;
  /// It has been kBusy for too long, and no upload by this cluster explains that.
  bool is_hung = false;
  std::optional<Instant> uploaded_at;  ///< When it was last seen to receive an upload of ours.
  /// The newest statistics, which are kept while the node is down. Only the leader reads them. Null
  /// before the first response.
  std::shared_ptr<const NodeActivity> activity;
  std::string activity_problem;  ///< Why the last call for its statistics failed.
  bool is_in_maintenance = false;
  bool is_detached = false;  ///< It has lost its list of meta servers, and rejects all writes.
  /// The incarnation that last responded to a ping; 0 if this server cannot notice a restart.
  datanode::Incarnation incarnation{};
  bool is_starting = false;  ///< It has restarted since `listing`.
  /// Handoff that was queued for it at its return may not have arrived yet.
  bool is_catching_up = false;
  bool awaits_queues = false;  ///< The other nodes' queues were not all read since its return.
  /// The shards whose newest points it may lack, because they wait in a queue or its writes fail.
  std::set<ShardId> behind{};
  /// The earlier expiry of its two ports. Only a leader that reads statistics sees the HTTP port.
  std::optional<WallTime> certificate_expiry{};
  /// The node withholds its statistics, so a retry will not end `activity_problem`.
  bool hides_statistics = false;
  /// The statistics exceed a size limit, and stay unreadable until the node has fewer shards.
  bool has_too_many_statistics = false;
  /// On the leader: the newest statistics that any caller has got from the node's present process
  /// in this term, even if the periodic reads are off. The value is null if there are none.
  datanode::Observed<datanode::NodeStatistics> reading{};
  /// Set if its last response to a ping came through a gateway; see wire::kGatewayHeader.
  std::optional<std::uint64_t> gateway_start{};
  /// By how much its clock is ahead of most hosts. Zero unless it is off by kClockErrorMax or more.
  Duration clock_error{};
  bool is_unresolved = false;  ///< A call has failed, and DNS gives no answer for its name.
  /// On the leader: its gateway runs, but asks for no verdict, so it also serves reads that lack
  /// points.
  bool is_gateway_silent = false;
  /// On the leader: its gateway has reported wire::kLongPoolHeader.
  bool has_long_pool = false;
  /// From when kCatchUpMax counts: its return according to the record of absences, or earlier if it
  /// only waits for senders that had left before it.
  std::optional<Instant> owed_since{};
  /// The TCP addresses of the nodes that may hold handoff for it, and cannot be read.
  std::vector<std::string> silent_senders{};
  /// `behind`, without the shards that only *silent* senders may owe: those that have been away or
  /// unreadable, and have not been read since its return. Unset while other readings are awaited.
  std::optional<std::set<ShardId>> backlog{};
  wire::NodeDisks disks{};  ///< From its gateway's response to the last ping.
  /// On the leader: the shards for which its gateway has withheld a write since the last report.
  std::set<ShardId> damaged_writes{};
  wire::ClientPort client_port = wire::ClientPort::kBare;  ///< As of its last response to a ping.

  /// Whether the last attempt to list its shards has succeeded, and no later one is overdue.
  [[nodiscard]] bool is_listed() const {
    return state == DataNodeState::kUp && listing && problem.empty();
  }
  /// Whether `activity` describes the present.
  [[nodiscard]] bool has_workload() const {
    return activity && activity_problem.empty() && state != DataNodeState::kDown && !is_hung;
  }
  /// Null unless its newest statistics show failed writes.
  [[nodiscard]] const WriteFault* write_fault() const {
    if (!activity) return nullptr;
    const std::optional<WriteFault>& fault = activity->write_fault;
    return fault ? &*fault : nullptr;
  }
  [[nodiscard]] std::uint64_t bytes() const { return listing ? listing->bytes : 0; }
  /// "refused", "down", "hung", "full", "busy", "draining" or "up": the first that applies.
  [[nodiscard]] std::string_view state_name() const;
};

/// Returns whether the node is catching up, and kCatchUpMax has not passed.
[[nodiscard]] inline bool IsHeldForCatchUp(const DataNodeReport& node, Instant now) {
  return node.is_catching_up &&
         (node.owed_since ? node.owed_since : node.presence.returned_at) > now - kCatchUpMax;
}

enum class ShardHealth {
  kHealthy,
  kUnderReplicated,  ///< Has a replica, but fewer than wanted.
  kUnavailable,      ///< Has owners, but no replica.
  kOwnerless,        ///< No owner is a data node of the cluster.
};
/// "healthy", "under-replicated", "unavailable" or "ownerless".
[[nodiscard]] std::string_view Name(ShardHealth health);

struct ShardStanding {
  ShardHealth health = ShardHealth::kHealthy;
  /// The replication factor, but at most the number of data nodes: more cannot be placed.
  std::size_t wanted = 0;
  std::vector<NodeId> replicas;  ///< Running owners whose copies have no known fault.
  std::vector<NodeId> down;      ///< Owners that are down.
  /// Owners that are up, but cannot read their copy, or lack a shard that another node has.
  std::vector<NodeId> missing;
  /// Owners whose copies lack values that another owner has.
  std::vector<NodeId> incomplete;
  std::uint64_t conflicts = 0;  ///< Points for which replicas hold different values.
  std::string problem;          ///< Why the replicas cannot be compared.
  bool is_replicated = false;   ///< It has several owners.
  /// Its replicas were found equal, and their listings have not changed since.
  bool is_verified = false;
  /// Owners whose next listing decides: the last one may predate the shard's first write, or may
  /// have met a reopening.
  std::vector<NodeId> unconfirmed{};
  /// Owners that lack the newest points for a reason in DataNodeReport, and need no repair so far.
  std::vector<NodeId> behind{};
  /// The owners in `missing` that run on another disk, while a running owner has the shard's
  /// points.
  std::vector<NodeId> displaced{};
  std::vector<NodeId> unindexed{};  ///< Owners whose index lacks series that their files have.
  std::vector<NodeId> damaged{};    ///< Owners that cannot open or read a copy, or have lost it.
};

struct ShardFault {
  ShardId shard;
  std::string database;
  std::string policy;
  ShardStanding standing;
};

/// Summarizes the health of the shards that ForEachKeptShard() visits.
struct ShardTally {
  /// Bounds `faults`, and with it the memory and the responses; the counts are exact.
  static constexpr std::size_t kFaultsMax = 10'000;

  std::size_t total = 0;
  std::size_t under_replicated = 0;
  std::size_t unavailable = 0;
  std::size_t ownerless = 0;
  std::size_t replicated = 0;
  std::size_t verified = 0;
  std::size_t incomplete = 0;
  std::size_t conflicting = 0;
  std::size_t incomparable = 0;
  std::optional<std::size_t> fewest_replicas;  ///< Nothing without shards.
  std::vector<ShardFault> faults;              ///< The worst kinds first, then by shard id.
  std::map<NodeId, std::size_t> owned;         ///< Shards by owner.
  std::map<ShardId, NodeId> ownerless_files;   ///< The live node with the largest copy of each.
  /// By hung node: its shards that have no replica on a node that is not hung.
  std::map<NodeId, std::size_t> stranded;
  std::vector<DatabaseSize> databases;  ///< The largest first, `_internal` included.
  /// The under-replicated shards that lack only owners which are behind, incomplete, without a full
  /// index, or down for maintenance.
  std::size_t explained = 0;
  /// The under-replicated shards that lack only owners in maintenance, which are down or behind.
  std::size_t in_maintenance = 0;
  std::size_t unindexed = 0;
  std::map<NodeId, std::size_t> displaced{};  ///< By node: the counts of ShardStanding::displaced.
  std::set<NodeId> outdated_listings{};       ///< Nodes whose next listing decides a finding.
  std::vector<std::string> split{};           ///< The databases for which model::IsSplit() holds.
  std::vector<std::string> divided{};  ///< The others for which model::HasDividedGroups() holds.
  /// For each node with a damaged copy: the owners that have a replica of such a shard.
  std::map<NodeId, std::set<NodeId>> damaged{};
};

/// A sign in the statistics that a copy has not received some writes.
struct MissedWrite {
  ShardId shard;
  NodeId node;
  model::DoubtCause cause = model::DoubtCause::kMissedWrites;
  bool is_new = true;  ///< If false, the fault lasts, but no further write has failed.
};

struct CopyReview;

/// Immutable once published.
struct CensusReport {
  std::shared_ptr<const model::Cluster> cluster;  ///< What it was computed from; never null.
  std::vector<DataNodeReport> nodes;              ///< By rising id.
  std::shared_ptr<const ShardTally> shards;       ///< Never null.
  Instant taken_at{};
  /// The server had a leader and had caught up. Old metadata makes live replicas look like strays.
  bool is_current = true;
  std::vector<MissedWrite> missed_writes{};  ///< Those found since the previous report.
  /// What the leader has concluded about the copies, and may not have committed yet. Null on other
  /// servers. Read it through losses/copy_review.h.
  std::shared_ptr<const CopyReview> review{};
  WallTime taken_at_wall{};
  Instant leads_since{};  ///< On a follower, the same as `taken_at`.
  /// On the leader: the records of absences that differ from the committed ones, and are due.
  std::vector<model::Absence> absences{};

  /// The owners' copies for which a running node lists a handoff queue that may hold points.
  [[nodiscard]] std::set<std::pair<ShardId, NodeId>> QueuedCopies() const;
  /// Whether there are data nodes, and each answers through a gateway.
  [[nodiscard]] bool HasAllGateways() const;
  /// The TCP addresses of the nodes that have responded without a gateway.
  [[nodiscard]] std::vector<std::string> NodesWithoutGateway() const;
  /// What the node's clock shows when this server's shows `now`, as far as is known.
  [[nodiscard]] WallTime TimeOn(NodeId node, WallTime now) const;
  [[nodiscard]] const DataNodeReport* Find(NodeId node) const;
  /// The size of that copy. Nothing: not listed, which means unknown, not empty.
  [[nodiscard]] std::optional<std::uint64_t> BytesOf(NodeId node, ShardId shard) const;
  /// A hash of the owners and their listings of the shard. Nothing if an owner is down, or its last
  /// listing has failed or not returned.
  [[nodiscard]] std::optional<std::uint64_t> HashOfListings(const model::Shard& shard) const;
};

/// Whether the group's points still matter: it is neither deleted nor in `_internal`. An expired
/// group counts until a data node deletes it, because this server's clock may be wrong.
[[nodiscard]] bool IsKept(const model::Database& database, const model::ShardGroup& group);

/// Returns the TCP and HTTP addresses of each data node, as a datanode::NodeDirectory needs them.
[[nodiscard]] std::vector<datanode::NodeAddresses> AddressesOfDataNodes(
    const model::Cluster& cluster);

using GroupVisitor = std::function<void(const model::Database&, const model::RetentionPolicy&,
                                        const model::ShardGroup&)>;
using ShardVisitor =
    std::function<void(const model::Database&, const model::RetentionPolicy&, const model::Shard&)>;

/// These visit the groups for which IsKept() holds, or their shards. They pass over all groups, so
/// call them on a worker thread.
void ForEachKeptGroup(const model::Cluster& cluster, const GroupVisitor& visit);
void ForEachKeptShard(const model::Cluster& cluster, const ShardVisitor& visit);

}  // namespace almanac::supervisor
