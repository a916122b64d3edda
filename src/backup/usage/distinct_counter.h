// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Counts distinct strings in at most 64 KiB.
//
// Layer: backup. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

namespace almanac::backup {

/// A small count is exact. A count above 4,096 may be a HyperLogLog estimate, whose standard error
/// is 0.4 %. Thread-compatible.
class DistinctCounter {
 public:
  void Add(std::string_view text);
  [[nodiscard]] std::uint64_t Count() const;
  [[nodiscard]] std::size_t memory_bytes() const {
    return hashes_.capacity() * sizeof(std::uint64_t) + registers_.capacity();
  }

 private:
  void AddToRegisters(std::uint64_t hash);
  [[nodiscard]] std::uint64_t Estimate() const;

  std::vector<std::uint64_t> hashes_;  ///< May have duplicates. Empty once there are registers.
  std::vector<std::uint8_t> registers_;
};

}  // namespace almanac::backup
