// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which copy gaps (model/conditions/gaps.h) exist, and which points a fill may take.
//
// A fill cannot tell a point that the target has missed from one that a DELETE has removed only
// there. So it takes no point from before the database's last unrecorded DELETE, or from before the
// source's last absence, except in the source's own last minute. Points of any age are taken only
// if verification has found the copy incomplete, and the record has all deletes of the shard.
//
// Layer: supervisor/gaps/fills. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "model/conditions/gaps.h"
#include "supervisor/fitness/judge.h"
#include "supervisor/gaps/node_times.h"

namespace almanac::supervisor::gaps {

/// A gap of exactly these times. It is stored like the last minute of its target.
[[nodiscard]] inline model::CopyGap GapOfRange(ShardId shard, NodeId source, NodeId target,
                                               UnixNanos first, UnixNanos last) {
  return {.shard = shard,
          .source = source,
          .target = target,
          .until = last,
          .since = first,
          .has_target_stopped = true};
}

/// When the leader has first and last seen points in a handoff queue, by target and shard.
using QueueSightings = std::map<std::pair<NodeId, ShardId>, Range>;
void UpdateSightings(const CensusReport& report, QueueSightings* sightings);

/// Adds the gaps of new doubts, and the end of those that no longer apply.
void ReviewCopyGaps(const model::Cluster& cluster, const CensusReport& report,
                    const QueueSightings& queues, model::NoteGaps* changes);
/// The time of the last comparison whose finding has had its fill, by shard and target.
using FilledFindings = std::map<std::pair<ShardId, NodeId>, UnixNanos>;
/// Opens the gaps of each incomplete copy that may get points of any age, once for each finding.
void AddFindings(const model::Cluster& cluster, UnixNanos now, FilledFindings* filled,
                 model::NoteGaps* changes);
void AddLastMinutes(const model::Cluster& cluster, const CensusReport& report,
                    const UnplannedStop& stop, model::NoteGaps* changes);

/// Whether the fill takes points of any age, because its target has been found incomplete.
[[nodiscard]] bool TakesAnyAge(const model::Cluster& cluster, const model::CopyGap& gap);
/// The command that has the target compared, unless the target has such a doubt already.
[[nodiscard]] std::optional<model::NoteCopies> DoubtTarget(const model::Cluster& cluster,
                                                           const model::CopyGap& gap,
                                                           UnixNanos now);
/// When the leader learnt of the gap.
[[nodiscard]] UnixNanos KnownSince(const model::Cluster& cluster, const model::CopyGap& gap);
/// When an unrecorded delete may last have touched the shard, which must exist; 0 if never.
[[nodiscard]] UnixNanos LastUnrecordedDelete(const model::Cluster& cluster, ShardId shard);
/// Unless TakesAnyAge(), no point before this time may be filled in. The shard must exist.
[[nodiscard]] UnixNanos EarliestFilled(const model::Cluster& cluster, const model::CopyGap& gap);
/// What the gap's fill waits for; empty if it can run.
[[nodiscard]] std::string WhyNotFill(const fitness::Judge& judge, const model::CopyGap& gap);

/// Gives the gap that stage. Results are recomputed for `written`, or else for the whole gap if an
/// interrupted fill has been writing to it.
void EndFill(const model::Cluster& cluster, model::CopyGap gap, model::CopyGapStage stage,
             std::optional<Range> written, UnixNanos now, model::NoteGaps* changes);

}  // namespace almanac::supervisor::gaps
