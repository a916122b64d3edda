// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The values of the record of gaps, and the command that changes it. gaps.h defines the terms. All
// times are Unix nanoseconds.
//
// Layer: model. Part of commands.h.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/strong_id.h"
#include "model/feature_level.h"

namespace almanac::model {

/// The latest time at which a DELETE or DROP without a RecordedDelete may have run in a database.
struct Deletion {
  std::string database{};  ///< Empty: one may have run in any database.
  std::int64_t time = 0;
  ShardId last_shard{};  ///< From level 14 on, Apply() notes the newest shard of that time.

  friend bool operator==(const Deletion&, const Deletion&) = default;
};

/// The last time at which a node was away while `other` ran, and may have executed a DELETE.
struct Separation {
  NodeId other{};
  std::int64_t time = 0;

  friend bool operator==(const Separation&, const Separation&) = default;
};

/// What the record has taken in of one data node's past. A time that is not known is 0.
struct NodeTimes {
  NodeId node{};
  std::uint64_t gateway = 0;  ///< These three are only stored. Servers of 0.12.0 set them.
  std::int64_t watched_since = 0;
  std::int64_t silent_since = 0;
  std::int64_t started = 0;       ///< Of the node's process, by its own clock.
  std::int64_t alive_at = 0;      ///< A recent time at which that process took writes.
  std::uint64_t failed_runs = 0;  ///< Of continuous queries, in that process.
  std::int64_t left_at = 0;       ///< These two are from its Absence.
  std::int64_t returned_at = 0;
  std::int64_t owed_since = 0;  ///< The start of its absences since it last had all its handoff.
  std::int64_t settled_at = 0;  ///< When that handoff had arrived.
  /// Not 0 if it has left outside maintenance, and may have restarted: the `left_at` of that time.
  std::int64_t stopped_at = 0;
  std::vector<Separation> separations{};
  /// The end of its absence before `stopped_at`, in which it may have missed a DELETE.
  std::int64_t present_since = 0;

  friend bool operator==(const NodeTimes&, const NodeTimes&) = default;
};

/// The numbers are stored.
enum class CopyGapStage : std::uint32_t {
  kClosed = 0,  ///< Only in a command, which then erases the gap.
  kOpen = 1,
  kWriting = 2,  ///< Its fill has found values to write.
  kFilled = 3,   ///< It stays until its doubt closes, so that the doubt starts no second fill.
};

/// Points that the copy on `source` may have, and that on `target` may lack.
struct CopyGap {
  ShardId shard{};
  NodeId source{};
  NodeId target{};
  /// For a *last minute*, when one of the two had stopped. For a doubt it is 0, and the fill takes
  /// the points up to its own start.
  std::int64_t until = 0;
  std::int64_t since = 0;
  LogIndex doubt{};  ///< The entry that opened the target's newest doubt.
  CopyGapStage stage = CopyGapStage::kOpen;
  std::int64_t present_since = 0;   ///< Of a source that has stopped; see NodeTimes.
  bool has_target_stopped = false;  ///< The last minute is the target's, and not the source's.

  [[nodiscard]] bool is_last_minute() const { return until != 0; }
  [[nodiscard]] bool has_source_stopped() const { return is_last_minute() && !has_target_stopped; }

  friend bool operator==(const CopyGap&, const CopyGap&) = default;
};

/// A continuous query has had this text since that time, or for longer.
struct KnownQuery {
  std::string database{};
  std::string name{};
  std::uint64_t text = 0;  ///< A digest.
  std::int64_t since = 0;  ///< 0 in a command that erases it.

  friend bool operator==(const KnownQuery&, const KnownQuery&) = default;
};

/// The numbers are stored.
enum class ResultGapStage : std::uint32_t {
  kClosed = 0,  ///< Only in a command, which then erases the gap.
  // These two name no query yet. They concern one database, or all if it is empty.
  kRuns = 1,    ///< The runs between those times were skipped, failed or lacked points.
  kPoints = 2,  ///< Points between those times have arrived late.
  // These have whole intervals of one query.
  kPending = 3,
  kBlocked = 4,  ///< As kPending, but the last attempt has failed in a way that needs an operator.
  kLeftOut = 5,
};

/// Results of continuous queries that may be missing or wrong.
struct ResultGap {
  std::uint64_t id = 0;  ///< 0 in a command that adds it.
  std::string database{};
  std::string query{};
  std::int64_t from = 0;
  std::int64_t until = 0;  ///< Exclusive.
  ResultGapStage stage = ResultGapStage::kRuns;
  std::int64_t opened_at = 0;
  std::int64_t next = 0;    ///< The start of its next window; 0 before the first one has run.
  std::uint64_t order = 0;  ///< Not 0 if an operator has asked for it.
  bool is_forced = false;
  std::string why{};         ///< What it waits for, or why it is left out.
  bool needs_force = false;  ///< It is left out, but an operator can force it.

  friend bool operator==(const ResultGap&, const ResultGap&) = default;
};

/// The numbers are stored.
enum class GapEventKind : std::uint32_t { kFilled = 1, kRecomputed, kLeftOut, kAccepted };

struct GapEvent {
  GapEventKind kind = GapEventKind::kFilled;
  std::string database{};
  std::string object{};
  std::string detail{};
};

/// Each element replaces the one with the same identity. A deletion only ever moves forward, and a
/// result gap whose id is no longer recorded is ignored.
struct NoteGaps {
  static constexpr int kType = 1089;
  static constexpr std::string_view kName = "NoteGaps";
  static constexpr FeatureLevel kLevel = FeatureLevel::kDefaults;
  std::vector<Deletion> deletions{};
  std::vector<NodeTimes> nodes{};
  std::vector<CopyGap> copies{};
  std::vector<KnownQuery> queries{};
  std::vector<ResultGap> results{};
  std::vector<GapEvent> events{};

  [[nodiscard]] bool empty() const {
    return deletions.empty() && nodes.empty() && copies.empty() && queries.empty() &&
           results.empty() && events.empty();
  }
};

}  // namespace almanac::model
