// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a restore of the metadata writes.
//
// Layer: backup. Pure.
#pragma once

#include <cstdint>
#include <vector>

#include "backup/restore/present_owners.h"
#include "model/cluster.h"
#include "model/commands.h"

namespace almanac::backup {

/// The protocol has no conditional write, so the cluster can assign ids between the restore's last
/// read and its write. The counters skip this many ids to stay above those, and above the ids that
/// the backup's cluster assigned after the backup.
inline constexpr std::uint64_t kRestoreShardIdGap = 1'000'000;
inline constexpr std::uint64_t kRestoreNodeIdGap = 1'000;

/// The backup with the meta nodes and the ClusterID of `live`, and id counters above those of both.
[[nodiscard]] model::PublicState RestoredState(const model::PublicState& live,
                                               const model::PublicState& backup);

/// The labels and roles to restore: those in `saved`, and the present labels of the data nodes that
/// `kept` adds to `backup`.
[[nodiscard]] std::vector<model::Command> RestoredExtras(std::vector<model::Command> saved,
                                                         const std::vector<model::Command>& live,
                                                         const model::PublicState& backup,
                                                         const KeptOwners& kept);

}  // namespace almanac::backup
