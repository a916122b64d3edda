// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Feature levels: which kinds of log entries and of replicated state a cluster may contain.
//
// Layer: model. A server stops at an entry that it does not know. The level is therefore part of
// the replicated state, and the leader raises it only when every member supports the new one.
#pragma once

#include <cstdint>

namespace almanac::model {

/// Each level includes the earlier ones. The numbers are stored: add new levels before kEnd, and
/// never extend a level that has been released.
enum class FeatureLevel : std::uint32_t {
  kInitial = 0,    ///< The first release, which has no notion of levels.
  kMetaNodeOrder,  ///< ReorderMetaNodes.
  kEvents,         ///< Origins in entries, and the history of events.
  kShardJobs,      ///< The commands of shard_commands.h.
  kAccess,         ///< Roles and permissions: ChangeAccess, RestoreAccess.
  kShardFiles,     ///< Records of copies, refills, deletions by a job, restores, observations.
  kShardNotes,     ///< Notes on written and lost shards; new groups avoid full nodes.
  kDiskEpochs,     ///< Epochs of disks, placement rules, maintenance, index findings, RecordMerge.
  kDatabaseMoves,  ///< Moves of whole databases, records of flushed copies, PassLease.
  kEvidence,       ///< Evidence that names its disks; records of the runs of continuous queries.
  kTurns,          ///< Expiry does not bar a node that runs the continuous queries at each turn.
  kDoubts,         ///< Records of what copies may lack; NoteProcess.
  kCreates,        ///< A create without a policy changes no existing database; absences.
  kDefaults,       ///< The default rule and minimum, TruncateGroups, SetFreeSpace, NoteGaps.
  kDeletes,        ///< delete_commands.h; SetMinReplicas for a database that is yet to come.
  kEnd,
};

[[nodiscard]] constexpr std::uint32_t LevelNumber(FeatureLevel level) {
  return static_cast<std::uint32_t>(level);
}

/// The level of the last release. Below it, a server only replays, serves data nodes and changes of
/// membership, and raises the level. So only Apply() and the codecs know the earlier levels.
inline constexpr FeatureLevel kFloorLevel = FeatureLevel::kDefaults;

/// The highest level that this program can apply.
inline constexpr FeatureLevel kSupportedLevel{LevelNumber(FeatureLevel::kEnd) - 1};

}  // namespace almanac::model
