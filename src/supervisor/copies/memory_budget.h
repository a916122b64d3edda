// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The memory that concurrent operations on copies share.
//
// Layer: supervisor/copies.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <utility>

#include "base/error.h"

namespace almanac::supervisor::copies {

/// What memory is for. The number is the eighths of the budget up to which it is granted.
enum class Need : std::uint8_t {
  kWholeFile = 3,  ///< Saves a stream.
  kIndex = 5,      ///< Saves reading a file once more.
  kBatch = 6,      ///< Saves many requests.
  kEssential = 8,  ///< The operation fails without it.
};

/// Never waits, so an operation that a frozen node holds up delays no other. Thread-safe.
class MemoryBudget {
 public:
  /// Returns its bytes when it ends. It may outlive the budget.
  class Charge {
   public:
    Charge() = default;
    ~Charge() { Release(); }
    Charge(const Charge&) = delete;
    Charge& operator=(const Charge&) = delete;
    void Release();

   private:
    friend MemoryBudget;
    std::shared_ptr<std::atomic<std::size_t>> used_;
    std::size_t bytes_ = 0;
  };

  /// `reclaim` ends some charges that nothing needs now; false if there are none.
  MemoryBudget(std::size_t bytes, std::function<bool()> reclaim)
      : bytes_(bytes), reclaim_(std::move(reclaim)) {}

  /// Adds `bytes` to `charge`, unless that exceeds the share for `need`.
  [[nodiscard]] bool Add(Charge& charge, std::size_t bytes, Need need);
  [[nodiscard]] std::size_t used() const { return *used_; }

 private:
  const std::size_t bytes_;
  const std::function<bool()> reclaim_;
  const std::shared_ptr<std::atomic<std::size_t>> used_ =
      std::make_shared<std::atomic<std::size_t>>(0);
};

/// Zeroed pages, which take memory only once they are written. They bypass the allocator, which
/// would keep them for each thread after use.
class Pages {
 public:
  Pages() = default;
  ~Pages() { Unmap(); }
  Pages(const Pages&) = delete;
  Pages& operator=(const Pages&) = delete;

  /// Replaces the pages. kUnavailable if the system has no memory.
  [[nodiscard]] Status Map(std::size_t size);
  void Unmap();
  [[nodiscard]] std::span<char> bytes() const { return bytes_; }

 private:
  std::span<char> bytes_;
};

}  // namespace almanac::supervisor::copies
