// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The values of the record of copies, and the command that changes it. doubts.h defines the terms.
//
// Layer: model. Part of commands.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "model/conditions/absence.h"
#include "model/conditions/disks.h"
#include "model/conditions/observation_commands.h"

namespace almanac::model {

enum class DoubtCause : std::uint32_t;

struct Doubt {
  DoubtCause cause{};
  LogIndex opened_in{};      ///< The entry that opened or renewed it; 0 until that is committed.
  std::int64_t seen_at = 0;  ///< When the leader last saw the cause, in Unix nanoseconds.
  JobId last_job{};          ///< The newest job at that time. Only a later job can close the doubt.
  /// When the node's process had started, by its clock; 0 if unknown. kMissedWrites has it only if
  /// that process has rejected the leader's empty write, because the copy failed to open.
  std::int64_t started = 0;
  /// For a copy that failed to open: the size that it should have. For kUnloaded: the size of the
  /// largest other owner's files, which must shrink to show a delete.
  std::uint64_t bytes = 0;
  friend bool operator==(const Doubt&, const Doubt&) = default;
};

struct CopyState {
  ShardId shard{};
  NodeId node{};
  /// The last entry that cleared this state, because the node became an owner or the shard was
  /// given up. Whatever was observed before that entry no longer applies.
  LogIndex reset_in{};
  /// The baseline: a time at which the copy held points, in Unix nanoseconds by its node's clock.
  /// It is 0 if the copy was never seen with points, or was seen empty since.
  std::int64_t held_at = 0;
  std::vector<Doubt> doubts{};  ///< At most one for each cause, sorted by cause.
  friend bool operator==(const CopyState&, const CopyState&) = default;
};

struct CopyChange {
  ShardId shard{};
  NodeId node{};
  LogIndex reset_in{};  ///< The change is ignored unless the copy's state has the same value.
  std::optional<std::int64_t> held_at{};
  std::vector<Doubt> opened{};  ///< Each replaces an earlier doubt of its cause.
  std::vector<Doubt> closed{};  ///< A doubt that has been renewed since stays open.
  friend bool operator==(const CopyChange&, const CopyChange&) = default;
};

/// Records everything that follows from the leader's latest observations, so that a baseline never
/// changes without the doubt that it has proved. It is rejected as a whole if a part is rejected.
struct NoteCopies {
  static constexpr int kType = 1088;
  static constexpr std::string_view kName = "NoteCopies";
  static constexpr FeatureLevel kLevel = FeatureLevel::kDoubts;
  std::vector<CopyChange> changes{};
  std::vector<NoteFiles> files{};
  NoteShards shards{};
  /// Each replaces the record of its node. They are ignored below Absence::kLevel.
  std::vector<Absence> absences{};
};

}  // namespace almanac::model
