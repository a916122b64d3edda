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
#include <string>
#include <vector>

#include "backup/manifest.h"
#include "base/error.h"
#include "datanode/client.h"
#include "model/cluster.h"

namespace almanac::backup {

/// One data node's shards.
struct Listing {
  std::string address;
  std::string failure;  ///< Why the node could not be listed; empty if it was.
  std::map<ShardId, CopyStamp> copies;
  std::map<ShardId, std::string> broken;  ///< Copies that the node lists with an error.
};
using Listings = std::map<NodeId, Listing>;

enum class Need : std::uint8_t {
  kNothing,  ///< The earlier archive is current, or no copy can be read.
  kProbe,    ///< No owner lists the shard. It was never written, or it failed to open.
  kRecheck,  ///< Only times differ, as after a restart. The earlier archive may be current.
  kCopy,
};

/// A shard on its way into the backup.
struct ShardWork {
  datanode::ShardPath path;
  std::vector<NodeId> owners;  ///< Sorted.
  /// What the manifest will list. At first, the earlier archive.
  std::optional<ArchiveEntry> archive = {};
  /// False: `archive` only stands in if no copy can be read.
  bool may_reuse = false;
  CopyStamps copies = {};  ///< Of the owners that list it.
  Need need = Need::kNothing;
  /// A comparison has shown that each copy has all values.
  bool are_copies_equal = false;
  bool has_conflicts = false;  ///< Copies have different values for a key and time.
  bool was_copied = false;
  std::vector<std::string> doubts = {};
};

/// The shards of live groups, by rising id. `_internal` is left out unless `selection` names it.
[[nodiscard]] std::vector<ShardWork> SelectShards(const model::PublicState& state,
                                                  const Selection& selection);
/// kNotFound if `selection` names something that does not exist.
[[nodiscard]] Status CheckSelection(const model::PublicState& state, const Selection& selection);

/// Sets `copies` and `need`. Returns the doubts that the listings raise.
[[nodiscard]] std::vector<std::string> Assess(const Listings& listings, ShardWork* shard);

/// The listed size of the largest copy.
[[nodiscard]] std::uint64_t LargestCopyBytes(const ShardWork& shard);

}  // namespace almanac::backup
