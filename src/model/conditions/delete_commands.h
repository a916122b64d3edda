// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The record of the deletes that the leader drives, and the commands that change it
// (docs/internals/deletes.md). It is a part of model::Gaps. All times are Unix nanoseconds.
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

/// The numbers are stored.
enum class DeleteStage : std::uint32_t {
  kRunning = 1,  ///< A leader is driving it.
  kCut = 2,      ///< It has failed, and may still be running on an owner.
  kUnequal = 3,  ///< It runs nowhere, but the owners of some shards may differ.
  kDone = 4,
};

/// A DELETE, DROP SERIES or DROP MEASUREMENT, or several finished ones.
struct RecordedDelete {
  std::uint64_t id = 0;
  std::string database{};
  std::vector<std::string> measurements{};  ///< Sorted. Empty if it may have named any.
  std::int64_t first = 0;
  std::int64_t last = 0;  ///< Inclusive.
  DeleteStage stage = DeleteStage::kRunning;
  std::int64_t at = 0;   ///< When it began, or when it last may have deleted a point.
  ShardId last_shard{};  ///< The newest shard at that time.
  /// Sorted. Those that it covers, or in kUnequal, those whose owners are yet to be filled.
  std::vector<ShardId> shards{};

  friend bool operator==(const RecordedDelete&, const RecordedDelete&) = default;
};

/// Shards that a DROP has taken out of the metadata, and that some nodes may still have.
struct PendingDrop {
  std::uint64_t id = 0;
  std::string database{};
  std::vector<ShardId> shards{};
  std::vector<NodeId> nodes{};
  /// The nodes may be dropping the whole database by its name, so nobody may create that again.
  bool holds_name = false;
  bool is_running = false;  ///< Its client still waits.

  friend bool operator==(const PendingDrop&, const PendingDrop&) = default;
};

/// Whether all of a data node's clients pass its gateway. It also holds while the node is down.
struct NotedPort {
  NodeId node{};
  bool is_guarded = false;

  friend bool operator==(const NotedPort&, const NotedPort&) = default;
};

/// Records a statement before any owner runs it. It is rejected if a job has begun on one of the
/// shards, or if an earlier statement in the database may still be running.
struct BeginDelete {
  static constexpr int kType = 1076;
  static constexpr std::string_view kName = "BeginDelete";
  static constexpr FeatureLevel kLevel = FeatureLevel::kDeletes;
  RecordedDelete statement{};  ///< Its id is random. Apply() sets the stage, `at` and `last_shard`.
  std::string object{};        ///< These two are for the event.
  std::string detail{};
};

/// DropShard if `shard` is set, DropRetentionPolicy if `policy` is, and otherwise DropDatabase. It
/// also records a PendingDrop with that id, unless the metadata lacks the object.
struct DropEverywhere {
  static constexpr int kType = 1077;
  static constexpr std::string_view kName = "DropEverywhere";
  static constexpr FeatureLevel kLevel = FeatureLevel::kDeletes;
  std::uint64_t id = 0;
  std::string database{};
  std::string policy{};
  ShardId shard{};
};

/// A stage never goes back. kUnequal without shards is kDone.
struct DeleteProgress {
  std::uint64_t id = 0;
  DeleteStage stage = DeleteStage::kDone;
  std::vector<ShardId> unequal{};
};

/// It also ends the client's wait, and releases the name.
struct DropProgress {
  std::uint64_t id = 0;
  std::vector<NodeId> cleared{};
};

/// Unknown ids are ignored.
struct NoteDeletes {
  static constexpr int kType = 1078;
  static constexpr std::string_view kName = "NoteDeletes";
  static constexpr FeatureLevel kLevel = FeatureLevel::kDeletes;
  std::vector<DeleteProgress> deletes{};
  std::vector<DropProgress> drops{};
  std::vector<NotedPort> ports{};
};

}  // namespace almanac::model
