// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a recovery makes of a cluster that lost its quorum for good (contracts 20), and the file
// that says how far one is.
//
// Layer: store. docs/internals/storage_format.md has an example of the file.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"
#include "base/os/file_system.h"
#include "base/strong_id.h"
#include "model/cluster.h"

namespace almanac::store {

/// The Index, the log and the ids of nodes, shard groups and shards go on this far behind what this
/// node knows: beyond whatever the lost members may have acknowledged.
inline constexpr std::uint64_t kRecoveryGap = 1'000'000;

/// Members on record beside `self`: those that a recovery drops.
[[nodiscard]] std::vector<model::Member> OtherMembers(const model::Cluster& cluster, RaftId self);

/// The cluster with `self`, which is on record, as its only member, under another group id: the
/// others' meta nodes and every removal under way are gone, and the Index and the highest ids are
/// kRecoveryGap higher (less where there are not that many left).
[[nodiscard]] std::shared_ptr<const model::Cluster> RecoveredCluster(const model::Cluster& cluster,
                                                                     RaftId self,
                                                                     const model::GroupId& group);

/// A recovery that was begun: what it makes.
struct Recovery {
  model::GroupId group{};  ///< The new one.
  LogIndex index;          ///< Of the snapshot that holds the recovered state.
  Term term;
  friend bool operator==(const Recovery&, const Recovery&) = default;
};

/// recovery.json in a meta directory: there from before the first change of a recovery until after
/// the last. A server does not start while it is there.
///
/// Thread-compatible. Borrows the file system.
class RecoveryFile {
 public:
  static constexpr std::string_view kName = "recovery.json";

  RecoveryFile(FileSystem& files, std::string directory)
      : files_(files), directory_(std::move(directory)) {}

  /// Nothing if there is no file; kCorrupt if it can't be read.
  [[nodiscard]] Result<std::optional<Recovery>> Load() const;
  /// Both durable when they return.
  [[nodiscard]] Status Save(const Recovery& recovery);
  [[nodiscard]] Status Remove();

 private:
  FileSystem& files_;
  const std::string directory_;
};

}  // namespace almanac::store
