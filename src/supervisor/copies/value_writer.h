// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Writes values from the source's files to the destination.
//
// Layer: supervisor/copies. Blocking: for worker threads.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "datanode/point_encoder.h"
#include "supervisor/copies/operation.h"

namespace almanac::supervisor::copies {

/// Finds keys that queries would show under other names after a copy. The destination splits a key
/// at its first separator, which is wrong if that belongs to a tag or measurement.
class NameCheck {
 public:
  NameCheck(const Operation& operation, const std::string& source)
      : operation_(operation), source_(source) {}

  /// kInvalid for such a key.
  [[nodiscard]] Status Check(std::string_view key);

 private:
  const Operation& operation_;
  const std::string& source_;
  std::set<std::pair<std::string, std::string>> fields_;  ///< Those that the source has confirmed.
};

/// The size of a write request, unless ValueWriter has found the destination to be quick.
inline constexpr std::size_t kWriteBytes = 512 << 10;

/// Sends one request at a time over one connection, so the values keep their order.
/// Thread-compatible.
class ValueWriter {
 public:
  ValueWriter(const Operation& operation, const Pair& pair)
      : operation_(operation),
        client_(operation.client.ForOneOperation()),
        destination_(pair.destination),
        names_(operation, pair.source) {}

  /// Fails if values of that key cannot be written. Otherwise later values belong to it.
  [[nodiscard]] Attempt<> Begin(std::string_view key, tsm::ValueType type);
  /// As datanode::PointEncoder::Encode. The value may wait for Flush().
  [[nodiscard]] Attempt<> Add(std::int64_t time, std::uint64_t bits, std::string_view text);
  [[nodiscard]] Attempt<> Flush();

  [[nodiscard]] std::uint64_t written() const { return written_; }
  [[nodiscard]] bool is_flushed() const { return points_.empty(); }

 private:
  /// Sets the size of the next request from the size and the duration of the last.
  void Resize(std::size_t sent_bytes, Duration took);

  const Operation& operation_;
  const datanode::Client client_;
  const std::string& destination_;
  NameCheck names_;
  std::optional<datanode::PointEncoder> encoder_;
  std::vector<std::string> points_;
  std::size_t bytes_ = 0;
  std::size_t bytes_max_ = kWriteBytes;
  MemoryBudget::Charge charge_;  ///< For requests beyond kWriteBytes.
  std::uint64_t written_ = 0;
};

/// Whether so many points, of so many bytes in all, are enough for one request.
[[nodiscard]] bool FillsWrite(const Operation& operation, std::size_t points, std::size_t bytes,
                              std::size_t bytes_max = kWriteBytes);

/// The outcome for an error of datanode::Client::WriteShard or CreateShard.
[[nodiscard]] std::unexpected<Failure> WriteFailure(const Error& error);

}  // namespace almanac::supervisor::copies
