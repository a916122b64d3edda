// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Keeps logging from blocking: lines go into a bounded queue, and one thread writes them to stderr.
//
// Layer: base. Thread-safe.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace almanac::log {

/// Starts the writer thread, which runs until the process exits. Call it once, from a program that
/// does not fork. Until then each caller writes to stderr itself, as a library should.
void StartQueue();

/// Sends `text`, which ends in a newline, to stderr. After StartQueue() it never waits: a full
/// queue drops its oldest lines, so the reason for an exit is always kept.
void WriteToStderr(std::string_view text);

/// While one exists, this thread's lines enter the queue together, instead of each one waking the
/// writer thread. For short loops that do not block. Not nested.
class LineBatch {
 public:
  LineBatch();
  ~LineBatch();
  LineBatch(const LineBatch&) = delete;
  LineBatch& operator=(const LineBatch&) = delete;

 private:
  friend void WriteToStderr(std::string_view text);
  friend void FlushQueue();
  void Submit();

  std::string text_;
  std::uint64_t lines_ = 0;
};

/// Waits, for less than half a second, until the queue is written. Call it before the process
/// exits. If the reader is slow, older lines are dropped in favor of the last ones.
void FlushQueue();

/// Lines lost so far because stderr was full or failed.
[[nodiscard]] std::uint64_t DroppedLines();

}  // namespace almanac::log
