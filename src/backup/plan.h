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
#include <vector>

#include "backup/manifest.h"
#include "base/error.h"
#include "datanode/client.h"
#include "model/cluster.h"

namespace almanac::backup {

/// The largest size of a copy that may have no points: creating a shard leaves a few bytes in its
/// write-ahead log. Every TSM file is larger, but a log with one point need not be.
inline constexpr std::uint64_t kEmptyCopyBytesMax = 31;

/// One data node's shards.
struct Listing {
  std::string address;
  std::string failure;  ///< Why the node could not be listed; empty if it was.
  std::map<ShardId, CopyStamp> copies;
  std::map<ShardId, std::string> broken;  ///< Copies that the node lists with an error.
};
using Listings = std::map<NodeId, Listing>;

enum class Need : std::uint8_t {
  kNothing,  ///< The earlier archive is current, or there is no copy to read.
  /// The copies may hold nothing new: only their times differ, as after a restart, or they are as
  /// small as empty ones, or an earlier release's archive has the size of one.
  kRecheck,
  /// An earlier release's archive agrees with one of the copies. It is current if they are equal.
  kComparison,
  kCopy,
};

/// A shard on its way into the backup.
struct ShardWork {
  datanode::ShardPath path;
  std::vector<NodeId> owners;  ///< Sorted.
  /// What the manifest will list. At first, the earlier archive.
  std::optional<ArchiveEntry> archive = {};
  /// Whether an earlier `archive` may be kept if the shard is unchanged. False, as with -full: it
  /// is kept only if no copy can be read.
  bool may_reuse = false;
  CopyStamps copies = {};  ///< Of the owners that list it.
  Need need = Need::kNothing;
  /// Of a shard without known points, the owners that do not list it. They have never written it,
  /// or it failed to open.
  std::vector<NodeId> unlisted = {};
  /// A comparison has shown that each copy has all values.
  bool are_copies_equal = false;
  bool has_conflicts = false;  ///< Copies have different values for a key and time.
  bool was_copied = false;
  std::vector<std::string> doubts = {};
  /// The owners that could not confirm that they had sent all files.
  std::set<NodeId> unconfirmed = {};
};

/// The shards of the groups that the metadata has not deleted, expired or not, by rising id.
/// `_internal` is left out unless `selection` names it.
[[nodiscard]] std::vector<ShardWork> SelectShards(const model::PublicState& state,
                                                  const Selection& selection);
/// kNotFound if `selection` names something that does not exist.
[[nodiscard]] Status CheckSelection(const model::PublicState& state, const Selection& selection);

/// Sets `copies`, `need` and `unlisted`. Returns the doubts that the listings raise.
[[nodiscard]] std::vector<std::string> Assess(const Listings& listings, ShardWork* shard);

/// Keeps the shard's archive, once confirmed streams have shown that it holds the present copies.
void ReuseArchive(ShardWork* shard);

/// Whether the owner's copy must be reopened before it counts as empty. That is too costly for each
/// copy that was never written, which is known by the empty write in its log: a flush of points
/// would have deleted that log.
[[nodiscard]] bool MayHaveFiles(const ShardWork& shard, NodeId owner);

/// Whether an owner that responded lacks the copy that it should have, or cannot open it.
[[nodiscard]] bool LacksCopy(const Listings& listings, const ShardWork& shard);

/// The listed size of the largest copy.
[[nodiscard]] std::uint64_t LargestCopyBytes(const ShardWork& shard);

}  // namespace almanac::backup
