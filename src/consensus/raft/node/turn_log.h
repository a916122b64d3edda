// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The log as one turn of the raft loop uses it: what is queued for peers leaves before a write
// blocks the loop, and a commit index that needs no sync joins the next write.
//
// Layer: consensus/raft/node. Between the core and the log in files.
#pragma once

#include <functional>
#include <optional>
#include <utility>

#include "consensus/raft/log_storage.h"

namespace almanac::consensus::raft {

/// Confined to the raft loop.
///
/// A write of nothing but a hard state without must_sync is answered at once and written with the
/// next write, or when Flush() is called: it promises nothing until then either way, and saves a
/// write to the disk per commit on every member.
class TurnLog final : public LogStorage {
 public:
  /// Borrows `log`. `before_blocking` runs before each call of it that waits for the disk.
  TurnLog(LogStorage& log, std::function<void()> before_blocking)
      : log_(log), before_blocking_(std::move(before_blocking)) {}

  void Write(const LogWrite& write, std::function<void(Status)> done) override;
  void Compact(LogIndex index) override { log_.Compact(index); }
  void Reset(LogIndex index, Term term, const HardState& hard_state,
             std::function<void(Status)> done) override;
  [[nodiscard]] std::uint64_t bytes() const override { return log_.bytes(); }

  /// Writes what was put off; at each tick, and when the member stops.
  void Flush();
  [[nodiscard]] bool wants_flush() const { return put_off_.has_value(); }

 private:
  LogStorage& log_;
  const std::function<void()> before_blocking_;
  std::optional<HardState> put_off_;
};

}  // namespace almanac::consensus::raft
