// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The durable log in files: preallocated segments of checksummed frames, one write and one
// fdatasync for each Write().
//
// Layer: consensus/raft/log. docs/internals/storage_format.md describes files, recovery and what is
// refused.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/error.h"
#include "base/os/file_system.h"
#include "base/strong_id.h"
#include "consensus/raft/log/active_segment.h"
#include "consensus/raft/log/log_recovery.h"
#include "consensus/raft/log/segment_format.h"
#include "consensus/raft/log/spare_segment.h"
#include "consensus/raft/log_storage.h"

namespace almanac::consensus::raft {

struct SegmentedLogOptions {
  /// Of one file; a write that does not fit into an empty one gets a larger file for itself.
  std::uint64_t segment_bytes = 32 * 1024 * 1024;
  /// Random, fresh at each start of the process (the core's boot nonce will do).
  std::uint64_t nonce = 0;
  /// Makes the next segment, and deletes old ones, away from the raft loop; empty: on it.
  RunInBackground background;
};

struct OpenedLog;

/// Used by one thread at a time. Writes inline: `done` runs inside the call.
///
/// After a failed sync or any failure but a full disk the object is of no more use: every call
/// fails with the first reason, and the process has to stop (what is on disk decides at the start).
class SegmentedLog final : public LogStorage {
 public:
  /// Recovers what is in `directory`, or starts a log there, behind the newest snapshot (0, 0:
  /// there is none). What is handed back is durable. Borrows `files`, which the background uses as
  /// well.
  ///
  /// A torn write at the end is cut away and logged. kCorrupt, naming file, offset and what to do,
  /// for everything else that is not as it was written; kPrecondition for a newer format.
  [[nodiscard]] static Result<OpenedLog> Open(FileSystem& files, std::string directory,
                                              const SegmentedLogOptions& options,
                                              LogIndex snapshot_index, Term snapshot_term);
  ~SegmentedLog() override;

  void Write(const LogWrite& write, std::function<void(Status)> done) override;
  void Compact(LogIndex index) override;
  void Reset(LogIndex index, Term term, const HardState& hard_state,
             std::function<void(Status)> done) override;
  [[nodiscard]] std::uint64_t bytes() const override { return live_bytes_; }

 private:
  SegmentedLog(FileSystem& files, std::string directory, const SegmentedLogOptions& options);

  [[nodiscard]] Status Adopt(LogRecovery& recovery, LogIndex snapshot_index, Term snapshot_term);
  [[nodiscard]] Status ReopenActive(const LogRecovery& recovery);

  struct Removals;

  [[nodiscard]] Status WriteNow(const LogWrite& write);
  void PrepareNextSegment();
  [[nodiscard]] Status WriteFrames(const LogWrite& write);
  [[nodiscard]] Status WriteFrame(const LogWrite& write);
  [[nodiscard]] Status ResetNow(LogIndex index, Term term, const HardState& hard_state);
  /// The log as it is now, for the start of the next segment.
  [[nodiscard]] SegmentHeader HeaderOfNow() const;
  /// Makes a segment with this header (number, size and predecessor are filled in) the active one,
  /// durably. kExhausted leaves everything as it was.
  [[nodiscard]] Status StartSegment(SegmentHeader header, std::uint64_t frame_bytes);
  [[nodiscard]] Result<std::unique_ptr<File>> PublishSegment(const SegmentHeader& header,
                                                             std::unique_ptr<File> file);
  void Remember(const LogWrite& write);
  void Forget(LogIndex index);
  void DropSegments(std::size_t count);
  void RemoveFiles(std::vector<std::string> names);
  /// `status`, remembered as the end of this object unless it is success or a full disk.
  [[nodiscard]] Status Guard(Status status);

  FileSystem& files_;
  const std::string directory_;
  const SegmentedLogOptions options_;
  SpareSegment spare_;
  std::shared_ptr<Removals> removals_;

  std::unique_ptr<ActiveSegment> active_;  ///< Always there once opened.
  std::deque<SegmentRef> segments_;        ///< The active one is the last.

  LogIndex last_index_;
  Term last_term_;
  HardState hard_state_;
  LogIndex compacted_;                     ///< Entries up to here don't count any more.
  std::deque<std::uint32_t> entry_bytes_;  ///< Of the entries behind compacted_.
  std::uint64_t live_bytes_ = 0;           ///< Their sum.

  std::optional<Error> broken_;
};

struct OpenedLog {
  std::unique_ptr<SegmentedLog> log;
  RecoveredLog recovered;
};

}  // namespace almanac::consensus::raft
