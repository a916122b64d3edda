// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Keeps the record of the copies that have files (model::NodeDisk::flushed), and finds the copies
// that a node has opened without their files.
//
// Layer: supervisor/losses. Pure.
#pragma once

#include <optional>

#include <cstdint>
#include <set>
#include "datanode/handoff.h"
#include "model/conditions/disks.h"
#include "supervisor/census/census_report.h"

namespace almanac::supervisor {

/// The leader's working copy of the fields of one model::NodeDisk.
struct FileRecord {
  std::uint64_t epoch = 0;
  LogIndex changed_in{};
  std::int64_t started = 0;
  std::set<ShardId> flushed{};
  std::set<ShardId> unloaded{};

  [[nodiscard]] static FileRecord Of(const model::NodeDisk& disk);
  /// Whether the node still has the disk that this record describes.
  [[nodiscard]] bool IsCurrent(const model::Cluster& cluster, NodeId node) const;
  /// The statistics must come from the node's present process, on that disk.
  void Update(const datanode::NodeStatistics& statistics);
  /// Returns the command that makes `disk` agree with this record, unless it does already.
  [[nodiscard]] std::optional<model::NoteFiles> ChangeOf(const model::NodeDisk& disk) const;

  friend bool operator==(const FileRecord&, const FileRecord&) = default;
};

/// Whether `listing` suggests that some copy got its first file after `statistics` were read.
[[nodiscard]] bool MayHaveNewFiles(const FileRecord& files, const ShardListing& listing,
                                   const datanode::NodeStatistics& statistics);

}  // namespace almanac::supervisor
