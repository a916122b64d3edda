// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which shards a backup covers, and what the data nodes' listings mean for each of them.
//
// Layer: backup. Pure functions.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "backup/manifest.h"
#include "base/error.h"
#include "datanode/client.h"
#include "model/cluster.h"

namespace almanac::backup {

/// The largest listed size at which a copy may have no points: creating a shard leaves a few bytes
/// in its write-ahead log. Every TSM file is larger than this, but a log with one point can be as
/// small.
inline constexpr std::uint64_t kEmptyCopyBytesMax = 31;

/// The shards that one data node reports that it has.
struct Listing {
  std::string address;
  std::string failure;  ///< Why the node could not be listed; empty if it was.
  std::map<ShardId, CopyStamp> copies;
  std::map<ShardId, std::string> broken;        ///< Copies that the node lists with an error.
  std::map<ShardId, std::uint64_t> versions{};  ///< The datanode::ListedVersion() of `copies`.
  std::set<ShardId> hot{};  ///< Copies with cached points, or that are not fully compacted.
};
using Listings = std::map<NodeId, Listing>;

/// What the backup has to do for a shard.
enum class Need : std::uint8_t {
  kNothing,  ///< The earlier archive is current, or there is no copy to read.
  /// The copies must be streamed to find out whether they hold anything new. This applies if only
  /// their modification times changed, as after a restart, or if they are as small as empty copies.
  kRecheck,
  kCopy,
};

/// The state of one shard during a backup.
struct ShardWork {
  datanode::ShardPath path;
  std::vector<NodeId> owners;  ///< Sorted.
  /// The archive that the manifest will list. It starts as the previous backup's archive, if any.
  std::optional<ArchiveEntry> archive = {};
  /// Whether the previous `archive` may be kept if the shard is unchanged. If false, as with -full,
  /// that archive is kept only if no copy can be read.
  bool may_reuse = false;
  CopyStamps copies = {};  ///< The size and modification time on each owner that lists the shard.
  Need need = Need::kNothing;
  /// The owners that do not list the shard, if it is not known to have points. Such an owner has
  /// either never written the shard or failed to open it.
  std::vector<NodeId> unlisted = {};
  /// A comparison has shown that each copy has all values.
  bool are_copies_equal = false;
  bool has_conflicts = false;  ///< Copies have different values for a key and time.
  bool was_copied = false;
  /// Doubts are the reasons why the backup may lack acknowledged points of this shard.
  std::vector<std::string> doubts = {};
  /// One of the doubts may pass by itself: the owners have changed, another node has a copy, or an
  /// owner has stopped during the backup.
  bool is_disturbed = false;
  /// The owners that could not confirm that they had sent all files.
  std::set<NodeId> unconfirmed = {};
  /// Set if `are_copies_equal` rests on an earlier verdict. The copy that the backup reads must
  /// then have its tsm::CopyDigest from here.
  std::map<NodeId, std::uint64_t> verified_digests = {};
  /// The nodes that a job is adding to the owners, or has just removed. They may have missed
  /// overwrites, so the other copies' values win.
  std::set<NodeId> outranked = {};
  /// An owner has listed its copy as hot during this backup, even if only before the flush.
  bool is_busy = false;
  /// The backup reads one copy without a comparison; see SkipComparison().
  bool skips_comparison = false;
  /// The leader records that an operator has accepted the shard's loss, so its owners may lack it.
  bool is_given_up = false;

  [[nodiscard]] bool reads_one_copy() const { return are_copies_equal || skips_comparison; }
  /// No comparison has run for this backup, so one must run if that copy shows any fault.
  [[nodiscard]] bool defers_comparison() const {
    return skips_comparison || !verified_digests.empty();
  }
};

/// The leader's record that the replicas of a shard were equal.
struct Verdict {
  std::uint64_t listings = 0;  ///< Their datanode::ListingHash at that time.
  std::vector<std::pair<NodeId, std::uint64_t>> digests{};  ///< In the metadata's order of owners.
};

/// Sets `are_copies_equal` and `verified_digests` if the shard has no doubt, and every owner lists
/// it as it did for the verdict.
void ReuseVerdict(const Verdict& verdict, const Listings& listings, ShardWork* shard);

/// Sets `skips_comparison` if the shard is busy and has no doubt, and every owner lists a copy.
/// Call it only if the leader finds all owners fit, and all handoff queues are known.
void SkipComparison(ShardWork* shard);

/// Returns the selected shards in ascending order of id. It includes expired groups, but not
/// deleted ones. `_internal` is left out unless `selection` names it.
[[nodiscard]] std::vector<ShardWork> SelectShards(const model::PublicState& state,
                                                  const Selection& selection);
/// kNotFound if `selection` names something that does not exist.
[[nodiscard]] Status CheckSelection(const model::PublicState& state, const Selection& selection);

/// Sets the shard's `copies`, `need` and `unlisted` from the listings. Returns the doubts that the
/// listings raise.
[[nodiscard]] std::vector<std::string> AssessListedCopies(const Listings& listings,
                                                          ShardWork* shard);

/// Keeps the shard's previous archive. Call it once confirmed streams have shown that the archive
/// holds everything in the present copies.
void ReuseArchive(ShardWork* shard);

/// Returns whether the owner's copy may have files that the node failed to load, so that it must be
/// reopened before it counts as empty. Reopening is too slow to do for every copy that was never
/// written. Such a copy is recognized by the empty write that is still in its write-ahead log,
/// because a flush of points would have deleted that log.
[[nodiscard]] bool MayHaveFiles(const ShardWork& shard, NodeId owner);

/// Whether an owner that responded lacks the copy that it should have, or cannot open it.
[[nodiscard]] bool LacksCopy(const Listings& listings, const ShardWork& shard);

/// The listed size of the largest copy.
[[nodiscard]] std::uint64_t LargestCopyBytes(const ShardWork& shard);

}  // namespace almanac::backup
