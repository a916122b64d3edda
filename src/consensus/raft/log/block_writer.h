// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Appends bytes of any length to a file that is written in whole blocks.
//
// Layer: consensus/raft/log. Why in blocks: decision 0018.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "base/error.h"
#include "base/os/file_system.h"

namespace almanac::consensus::raft {

enum class Durability { kLater, kNow };

/// Where a file of zeroes grows. The block in which the end lies is written anew with each write:
/// the bytes before the end as they are on disk already, zeroes behind what is new. A power cut
/// leaves each sector as it was or as it becomes, so what was written before is never at stake.
///
/// Confined to the raft loop.
class BlockWriter {
 public:
  /// `file` is open for blocks and all zeroes behind `end`; `block` is what it holds between the
  /// beginning of the block in which `end` lies, and `end`.
  BlockWriter(std::unique_ptr<File> file, std::uint64_t end, std::string_view block);

  [[nodiscard]] std::uint64_t end() const { return end_; }
  /// The beginning of the block in which `offset` lies.
  [[nodiscard]] static std::uint64_t BlockOf(std::uint64_t offset) {
    return offset / kBlockBytes * kBlockBytes;
  }

  /// Writes at the end, and leaves the end where it is.
  [[nodiscard]] Status Put(std::string_view bytes, Durability durability);
  /// The first `bytes` of what the last Put() wrote are there to stay.
  void Advance(std::size_t bytes);
  /// Zeroes from the end up to `until`.
  [[nodiscard]] Status PutZeroes(std::uint64_t until);
  [[nodiscard]] Status Sync() { return SyncWritten(*file_); }

 private:
  struct Free {
    void operator()(char* block) const;
  };
  using Buffer = std::unique_ptr<char, Free>;
  [[nodiscard]] static Buffer NewBuffer(std::size_t bytes);

  [[nodiscard]] std::size_t held() const { return static_cast<std::size_t>(end_ % kBlockBytes); }
  /// Makes room for `bytes` and keeps the held ones.
  void Reserve(std::size_t bytes);

  std::unique_ptr<File> file_;
  std::uint64_t end_;
  Buffer buffer_;  ///< Begins with the held bytes: those between the block's beginning and the end.
  std::size_t capacity_ = 0;
  std::size_t put_bytes_ = 0;  ///< Of the last Put(), behind the held ones.
};

}  // namespace almanac::consensus::raft
