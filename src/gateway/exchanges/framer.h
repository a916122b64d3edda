// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Cuts the bytes of a data node's TCP protocol into records: a type, eight bytes of length, and a
// message.
//
// Layer: gateway. No I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <string>
#include <string_view>

#include "gateway/shared_state.h"

namespace almanac::gateway {

/// The largest read request. It has a query's condition, and about four bytes for each shard.
inline constexpr std::size_t kInspectedBytesMax = std::size_t{4} << 20U;

/// Removes at most `count` bytes from the front, and returns them.
[[nodiscard]] std::string_view TakeFront(std::string_view* bytes, std::uint64_t count);

/// Thread-compatible.
class Framer {
 public:
  /// A large record that it keeps is charged to `budget`, which must outlive it.
  explicit Framer(Budget& budget) : budget_(budget) {}
  ~Framer() { Clear(); }
  Framer(const Framer&) = delete;
  Framer& operator=(const Framer&) = delete;

  /// Takes the next bytes of a record, and returns whether it is complete. The record goes to
  /// `onward`, or is kept if that is null.
  [[nodiscard]] std::expected<bool, Refusal> Take(std::string_view* bytes, ByteQueue* onward);
  /// Begins the next record. The charge for the last one stays until that has its first byte.
  void Restart() { std::string().swap(record_); }
  void Clear();

  [[nodiscard]] bool empty() const { return record_.empty(); }
  /// These two are for a complete record that was kept.
  [[nodiscard]] std::string_view record() const { return record_; }
  [[nodiscard]] std::string_view message() const;

 private:
  Budget& budget_;
  std::string record_;      ///< Only its head, unless it is kept.
  std::uint64_t left_ = 0;  ///< The bytes that it still lacks after its head.
  std::size_t charged_ = 0;
};

}  // namespace almanac::gateway
