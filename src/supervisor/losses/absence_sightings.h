// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Remembers the absences that this server has seen itself, and whether a leader has recorded them.
// A leader can die before it has committed an absence, and its successor then makes up for that.
//
// Layer: supervisor/losses. No I/O.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>

#include "supervisor/census/census_report.h"

namespace almanac::supervisor {

/// A leader has recorded an absence within this time of the return, or it has not seen one.
inline constexpr std::chrono::seconds kAbsenceRecordedWithin{10};

struct SeenAbsence {
  bool is_away = false;
  bool is_new = false;         ///< The node has left or returned since the previous report.
  bool is_unrecorded = false;  ///< As far as this server can tell, the record lacks the absence.
  std::optional<WallTime> present_at{};  ///< The node's last answer before the absence.
};

/// Thread-compatible. It outlives a term, because a follower is the witness for its own next term.
class AbsenceSightings {
 public:
  /// Call it with every report, before the report's `absences` are set.
  void Update(const CensusReport& report, bool leads);
  /// The node must be in the last report.
  [[nodiscard]] const SeenAbsence& Of(NodeId node) const { return nodes_.at(node).seen; }
  /// For a leader that has nothing to commit about the node.
  void NoteRecorded(NodeId node) { nodes_.at(node).seen.is_unrecorded = false; }

 private:
  struct Followed {
    SeenAbsence seen;
    std::optional<Instant> returned_at;
    /// model::Absence::left_at before this server saw the absence. Any other value covers it.
    std::int64_t earlier_absence = 0;
  };

  std::map<NodeId, Followed> nodes_;
  std::optional<Instant> led_since_;  ///< Since then, another server has led.
};

/// Whether the record already has the node's present process.
[[nodiscard]] bool IsStartRecorded(const model::Cluster& cluster, NodeId node, std::int64_t start);

}  // namespace almanac::supervisor
