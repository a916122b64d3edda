// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads the metadata that a backup saves.
//
// Layer: ctl.
#pragma once

#include <set>

#include "backup/manifest.h"
#include "ctl/current_metadata.h"

namespace almanac::ctl {

/// Its `bytes` are a backup file. An error if password hashes are missing.
[[nodiscard]] tl::expected<CurrentMetadata, CommandError> FetchMetadata(Invocation& invocation);

/// Also an error unless it is known to be current, and has what `selection` names.
[[nodiscard]] tl::expected<CurrentMetadata, CommandError> FetchForPoints(
    Invocation& invocation, const backup::Selection& selection);

/// The shards that the cluster has recorded as lost, which a data node cannot tell from new ones.
/// Empty for a server that records none, and after a failure, which causes a warning.
[[nodiscard]] std::set<ShardId> ReadLostShards(Invocation& invocation,
                                               const CurrentMetadata& metadata);

}  // namespace almanac::ctl
