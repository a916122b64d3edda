// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Keeps the shard ids of a restore apart from those of the cluster that made the backup. Hinted
// handoff addresses a shard only by its id, so a surviving data node of that cluster would deliver
// its queued points to any shard here that has the same id.
//
// Layer: ctl. Pure.
#pragma once

#include "base/clock.h"
#include "ctl/restore/review.h"

namespace almanac::ctl {

/// If the backup is of another cluster, sets `review->ids_above`, adds it to the plan, and warns of
/// the users' shards whose ids that cluster may have used.
void ReviewShardIds(const backup::SavedBackup& saved, const RestoreTarget& target, WallTime now,
                    RestoreReview* review);

}  // namespace almanac::ctl
