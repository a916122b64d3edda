// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which copy gaps (model/conditions/gaps.h) exist, and which points a fill may take.
//
// A fill cannot tell a point that the target has missed from one that a DELETE has removed only
// there. So it takes no point from before the database's last DELETE. No gateway sees a DELETE
// while the source is away, so it also takes none from before such a time, except in the source's
// own last minute.
//
// Layer: supervisor/gaps. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "model/conditions/gaps.h"
#include "supervisor/fitness/judge.h"
#include "supervisor/gaps/node_times.h"

namespace almanac::supervisor::gaps {

/// When the leader has first and last seen points in a handoff queue, by target and shard.
using QueueSightings = std::map<std::pair<NodeId, ShardId>, Range>;
void UpdateSightings(const CensusReport& report, QueueSightings* sightings);

/// Adds the gaps of new doubts, and the end of those that no longer apply.
void ReviewCopyGaps(const model::Cluster& cluster, const CensusReport& report,
                    const QueueSightings& queues, model::NoteGaps* changes);
void AddLastMinutes(const model::Cluster& cluster, const CensusReport& report,
                    const UnplannedStop& stop, model::NoteGaps* changes);

/// No point before this time may be filled in. The shard must exist.
[[nodiscard]] UnixNanos EarliestFilled(const model::Cluster& cluster, const model::CopyGap& gap);
/// What the gap's fill waits for; empty if it can run.
[[nodiscard]] std::string WhyNotFill(const fitness::Judge& judge, const model::CopyGap& gap);

/// Gives the gap that stage. Results are recomputed for `written`, or else for the whole gap if an
/// interrupted fill has been writing to it.
void EndFill(const model::Cluster& cluster, model::CopyGap gap, model::CopyGapStage stage,
             std::optional<Range> written, UnixNanos now, model::NoteGaps* changes);

}  // namespace almanac::supervisor::gaps
