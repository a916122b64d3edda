// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a restore writes, and what the running cluster loses by it.
//
// Layer: ctl. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "model/cluster.h"

namespace almanac::ctl {

/// The protocol has no conditional write, so the cluster can assign ids between the restore's last
/// read and its write. The counters skip this many ids to stay above those, and above the ids that
/// the backup's cluster assigned after the backup.
inline constexpr std::uint64_t kRestoreShardIdGap = 1'000'000;
inline constexpr std::uint64_t kRestoreNodeIdGap = 1'000;

/// The backup with the meta nodes and the ClusterID of `live`, and id counters above those of both.
[[nodiscard]] model::PublicState RestoredState(const model::PublicState& live,
                                               const model::PublicState& backup);

/// One phrase, such as "drop database x", for each thing in `live` that the backup removes or
/// changes. Data nodes and owners that return are included, because they may hold no data.
[[nodiscard]] std::vector<std::string> RestoreLosses(const model::PublicState& live,
                                                     const model::PublicState& backup);

}  // namespace almanac::ctl
