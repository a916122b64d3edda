// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Shards may have moved since a backup was taken. A restore of the metadata moves no files, so it
// keeps the owners that have them now.
//
// Layer: backup. Pure.
#pragma once

#include <cstddef>
#include <set>
#include <utility>
#include <vector>

#include "model/cluster.h"

namespace almanac::backup {

/// Owners that have responded without listing their copy. Every other owner may have one.
using AbsentCopies = std::set<std::pair<ShardId, NodeId>>;

struct KeptOwners {
  model::PublicState state;          ///< The backup, with the owners and data nodes that stay.
  std::size_t shards = 0;            ///< How many shards have other owners than in the backup.
  std::vector<model::Node> nodes{};  ///< Those that the backup lacks, or has at another address.
};

/// Applies only if both have one ClusterID, and only to shards with the same id, database, policy
/// and time range in both. Such a shard keeps the present owners that may have a copy, and those
/// that the backup names too. If no present owner may have a copy, the backup's owners apply.
[[nodiscard]] KeptOwners KeepPresentOwners(const model::PublicState& live,
                                           const model::PublicState& backup,
                                           const AbsentCopies& absent);

/// Removes from `absent` the nodes that did not own the shard in `before`, the metadata that
/// preceded the listing. A move may have filled such a node after it was listed.
void KeepEarlierOwners(const model::PublicState& before, AbsentCopies& absent);

}  // namespace almanac::backup
