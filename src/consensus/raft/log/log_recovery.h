// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads the segments of a directory back into a log, or refuses with the reason.
//
// Layer: consensus/raft/log. Reads only: what has to be changed on disk is said in the result.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "base/error.h"
#include "base/os/file_system.h"
#include "base/strong_id.h"
#include "consensus/raft/log/segment_format.h"
#include "consensus/raft/log_storage.h"

namespace almanac::consensus::raft {

/// A segment that counts, as the log needs it for deleting.
struct SegmentRef {
  std::uint64_t number = 0;
  LogIndex last_index;  ///< Of the log when the segment was started.
};

struct LogRecovery {
  RecoveredLog recovered;
  std::deque<SegmentRef> segments;  ///< Continuous; the last one is written to. Empty: no log yet.
  SegmentHeader active;             ///< Of the last segment.
  std::uint64_t end = 0;            ///< Where its next frame goes.
  std::uint64_t garbage_end = 0;    ///< Above `end`: a torn write up to here has to be zeroed.
  /// The bytes before `end`, from the beginning of the block with the first frame that may never
  /// have become durable, whatever it reads like now.
  std::string tail;
  LogIndex last_index;
  Term last_term;
  HardState hard_state;      ///< As the log has it; recovered.hard_state knows the snapshot too.
  bool is_replaced = false;  ///< The log has to be started anew behind the snapshot.
  std::vector<std::string> obsolete;  ///< Names that may be deleted.
};

[[nodiscard]] Result<LogRecovery> RecoverLog(FileSystem& files, const std::string& directory,
                                             LogIndex snapshot_index, Term snapshot_term);

}  // namespace almanac::consensus::raft
