// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a restore writes, and what the running cluster loses by it.
//
// Layer: ctl. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "ctl/dry_run/present_owners.h"
#include "model/cluster.h"
#include "model/commands.h"

namespace almanac::ctl {

/// The protocol has no conditional write, so the cluster can assign ids between the restore's last
/// read and its write. The counters skip this many ids to stay above those, and above the ids that
/// the backup's cluster assigned after the backup.
inline constexpr std::uint64_t kRestoreShardIdGap = 1'000'000;
inline constexpr std::uint64_t kRestoreNodeIdGap = 1'000;

/// The backup with the meta nodes and the ClusterID of `live`, and id counters above those of both.
[[nodiscard]] model::PublicState RestoredState(const model::PublicState& live,
                                               const model::PublicState& backup);

/// Gives the data nodes that `kept` adds to `backup` their present labels.
[[nodiscard]] std::vector<model::Command> RestoredExtras(std::vector<model::Command> saved,
                                                         const std::vector<model::Command>& live,
                                                         const model::PublicState& backup,
                                                         const KeptOwners& kept);

struct RestoreLoss {
  std::string kind;  ///< What the summary counts it as, such as "database dropped".
  std::string text;  ///< A phrase, such as "drop database x".
};

/// One for each thing in `live` that the backup removes or changes. Data nodes and owners that
/// return are included, because they may hold no data.
[[nodiscard]] std::vector<RestoreLoss> RestoreLosses(const model::PublicState& live,
                                                     const model::PublicState& backup);

/// How often each kind of change occurs, also the harmless ones: objects that return, and owners
/// and data nodes that stay.
[[nodiscard]] std::map<std::string, std::size_t> SummarizeRestore(
    const model::PublicState& live, const KeptOwners& kept, const std::vector<RestoreLoss>& losses);

}  // namespace almanac::ctl
