// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Checks the databases of a restore, and places their shards.
//
// Layer: model. Inside of Apply().
#pragma once

#include <string>
#include <vector>

#include "model/apply/draft.h"
#include "model/backups/restores.h"

namespace almanac::model {

[[nodiscard]] Outcome RestoreRejected(RestoreRejection why, std::string text);

/// Rejects databases that a cluster cannot run on, and names that are in use or reserved.
[[nodiscard]] Outcome CheckRestoredDatabases(const Draft& draft,
                                             const std::vector<RestoredDatabase>& databases);

/// Takes ids from the draft's counters, and chooses owners as for new groups.
[[nodiscard]] Outcome PlaceRestoredShards(Draft& draft, const std::vector<NodeId>& absent,
                                          RestorePlan& plan);

/// Replaces the owners that new shards would avoid, and records the copies that they may have.
[[nodiscard]] Outcome ReplaceRestoredOwners(Draft& draft, const std::vector<NodeId>& absent,
                                            const EntryContext& entry, RestorePlan& plan);

}  // namespace almanac::model
