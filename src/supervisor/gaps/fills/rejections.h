// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Opens copy gaps for the batches of which an owner has rejected a line.
//
// A node removes a rejected point from the list that it is still sending to the other owners, so
// they can miss good points. Nothing fails then, and only the count of rejected points shows it.
//
// Layer: supervisor/gaps/fills. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>

#include "model/conditions/gaps.h"
#include "supervisor/census/census_report.h"
#include "supervisor/gaps/times.h"

namespace almanac::supervisor::gaps {

/// What one leader has seen. Thread-compatible.
class RejectionWatch {
 public:
  /// A client may send a bad line in every batch, so one gap covers all of a pause.
  void AddGaps(const model::Cluster& cluster, const CensusReport& report, UnixNanos now,
               model::NoteGaps* changes);

 private:
  struct Copy {
    std::uint64_t rejected = 0;
    std::optional<UnixNanos> unfilled_since{};
    UnixNanos paused_until = 0;
  };
  struct Node {
    std::shared_ptr<const datanode::NodeStatistics> statistics{};
    UnixNanos read_at = 0;
    std::map<ShardId, Copy> copies{};  ///< Only those that have rejected a point.
  };

  static void Read(const DataNodeReport& report, Node* node);

  std::map<NodeId, Node> nodes_;
};

}  // namespace almanac::supervisor::gaps
