// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Our own snapshots: when one is due, writing it in the background, and what may leave the log
// afterwards.
//
// Layer: consensus/raft.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "base/error.h"
#include "base/strong_id.h"
#include "consensus/raft/raft_core.h"
#include "consensus/raft/snapshot_store.h"
#include "consensus/state_machine.h"

namespace almanac::consensus::raft {

/// A snapshot is due when the log has grown by more than max(limit, 2 x the last snapshot) bytes
/// since the last one (contracts 27), when a peer needs a newer one (trap 5), or when it was asked
/// for. Nothing stops meanwhile: the state is captured, a worker writes it, and only when it is
/// durable does the log lose what it covers.
///
/// Confined to the raft loop.
class Snapshotting {
 public:
  /// The store keeps the newest, and the one before it for a peer that is being sent it.
  static constexpr std::size_t kKept = 2;

  struct Durable {
    SnapshotMeta meta;
    LogIndex compact_to;  ///< The log up to here may go; at most meta.index.
  };
  /// Runs on the loop when a snapshot of ours is durable.
  using OnDurable = std::function<void(const Durable&)>;

  Snapshotting(const RaftCoreOptions& options, const RaftCoreEnvironment& environment,
               OnDurable on_durable);

  /// What the newest snapshot is at start, or after one was received. `index` 0: none.
  void SetNewest(const SnapshotMeta& meta);
  /// The log was compacted: growth counts from what it holds now.
  void OnCompacted();
  /// `bytes` were appended to the log; `last` is now its last index.
  void OnAppended(LogIndex last, std::uint64_t bytes);
  void Request() { is_requested_ = true; }
  void OnTick();
  [[nodiscard]] bool wants_ticks() const { return ticks_until_retry_ > 0; }

  /// Whether to start one of what is applied, up to `applied`: one is due, and none being written.
  [[nodiscard]] bool IsDue(LogIndex applied, bool is_wanted_by_peer) const;
  void Start(const SnapshotMeta& applied);
  /// Deletes what is not kept, in the background: that can wait for the disk as long as writing
  /// does. Where nobody has time for it, the next one does it.
  void Prune();

  [[nodiscard]] LogIndex newest_index() const { return newest_; }
  /// The snapshot to send for a message that the engine made of the one at `index`; none if it is
  /// gone.
  [[nodiscard]] std::optional<SnapshotMeta> Find(LogIndex index) const;

 private:
  [[nodiscard]] bool HasLogGrown() const;
  [[nodiscard]] LogIndex CompactionPoint(LogIndex snapshot) const;
  void OnWritten(const SnapshotMeta& meta, const Status& status);

  /// Where the log was after some append, to find how far back a number of bytes reaches.
  struct Mark {
    LogIndex last;
    std::uint64_t total_bytes;
  };

  const std::uint64_t log_bytes_limit_;
  const std::uint64_t trailing_entries_;
  const RaftCoreEnvironment environment_;
  const OnDurable on_durable_;
  std::map<LogIndex, SnapshotMeta> known_;  ///< The newest two: what the store keeps.
  LogIndex newest_;
  std::uint64_t bytes_after_compaction_ = 0;
  std::uint64_t total_bytes_ = 0;
  std::deque<Mark> marks_;
  bool is_requested_ = false;
  bool is_writing_ = false;
  std::uint32_t ticks_until_retry_ = 0;
  /// total_bytes_ at the first of consecutive failures, and at which the wait for a retry ends
  /// early.
  std::optional<std::uint64_t> failing_since_bytes_;
  std::uint64_t retry_at_bytes_ = 0;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace almanac::consensus::raft
