// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The memory that concurrent operations on copies share for their large buffers.
//
// Layer: server/shards.
#pragma once

#include <cstddef>
#include <memory>
#include <mutex>
#include <span>

#include "base/error.h"

namespace almanac::server::copies {

/// Never waits, so an operation that a frozen node holds up delays no other. Thread-safe.
class MemoryBudget {
 public:
  /// Zeroed pages. They bypass the allocator, which would keep them for each thread after use.
  class Buffer {
   public:
    Buffer(MemoryBudget& budget, std::span<char> bytes, std::size_t charged)
        : budget_(budget), bytes_(bytes), charged_(charged) {}
    ~Buffer();
    Buffer(const Buffer&) = delete;
    Buffer& operator=(const Buffer&) = delete;

    [[nodiscard]] std::span<char> bytes() const { return bytes_; }

   private:
    MemoryBudget& budget_;
    const std::span<char> bytes_;
    const std::size_t charged_;
  };

  explicit MemoryBudget(std::size_t bytes) : free_(bytes) {}

  /// Up to `wanted` bytes: `assured` ones, which are not charged, and at most half of what is free.
  /// kUnavailable if the system has no memory.
  [[nodiscard]] Result<std::unique_ptr<Buffer>> Take(std::size_t wanted, std::size_t assured);

 private:
  void Return(std::size_t bytes);

  std::mutex mutex_;
  std::size_t free_;  ///< Guarded by mutex_.
};

}  // namespace almanac::server::copies
