// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The next log segment, made of zeroes in advance: writing tens of megabytes is nothing for the
// raft loop to wait for.
//
// Layer: consensus/raft/log.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "base/error.h"
#include "base/os/file_system.h"
#include "base/os/thread.h"

namespace almanac::consensus::raft {

/// Runs a task somewhere else, soon; false if it can't be taken (WorkerPool::Submit). A task that
/// was taken must run before the pool is gone.
using RunInBackground = std::function<bool(Task)>;

/// At most one file under a temporary name, of zeroes, synced once it is whole. It is made in small
/// steps, as fast as the log grows: zeroes all at once would keep the disk from what is waited for.
/// If it can be, it is made of an old segment: neither is space freed then, nor allocated.
///
/// Confined to the raft loop; the work in the background shares nothing with it but one small
/// state.
class SpareSegment {
 public:
  /// Borrows `files`. Without `background` everything is made when it is taken.
  SpareSegment(FileSystem& files, std::string directory, RunInBackground background);
  /// Waits for work that runs, and disowns work that only waits.
  ~SpareSegment();
  SpareSegment(const SpareSegment&) = delete;
  SpareSegment& operator=(const SpareSegment&) = delete;

  /// Segment `number` is of no more use; whether it was taken. One is, and stays under its
  /// temporary name until it is needed, or the next start removes it.
  [[nodiscard]] bool Keep(std::uint64_t number);

  /// Segment `number`, of `bytes`, should have `wanted` of them by now. Nothing if that failed:
  /// Take() will tell.
  void Prepare(std::uint64_t number, std::uint64_t bytes, std::uint64_t wanted);

  /// The file for segment `number`, under LogSegmentTemporaryName(number), at least `bytes` long.
  [[nodiscard]] Result<std::unique_ptr<File>> Take(std::uint64_t number, std::uint64_t bytes);

 private:
  class Preparation;
  [[nodiscard]] std::shared_ptr<Preparation> NewPreparation(std::uint64_t number,
                                                            std::uint64_t bytes);

  FileSystem& files_;
  std::string directory_;
  RunInBackground background_;
  std::string kept_;                          ///< Path of an old segment; empty: none.
  std::shared_ptr<Preparation> preparation_;  ///< Under way; null: none.
};

}  // namespace almanac::consensus::raft
