// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds the index in the stream of a TSM file, and keeps it in memory in compressed form.
//
// Layer: tsm. Only the file's last bytes say where its index begins.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>

#include "base/error.h"
#include "tsm/block.h"
#include "tsm/stream.h"

namespace almanac::tsm {

/// Searches `bytes` for what looks like the index entry of a file's first block, with times within
/// `times`. Returns its position, or npos. The index begins a little earlier, with that entry's
/// key.
[[nodiscard]] std::size_t FindFirstIndexEntry(std::string_view bytes, TimeRange times);

/// Compresses `bytes`. The results of several calls can be concatenated.
[[nodiscard]] std::string Pack(std::string_view bytes);

/// Yields the bytes that were given to Pack(). `packed` must outlive it.
class PackedSource final : public Source {
 public:
  explicit PackedSource(std::string_view packed) : packed_(packed) {}
  [[nodiscard]] Result<std::size_t> Read(std::span<char> out) override;

 private:
  std::string_view packed_;
  std::string frame_;
  std::size_t read_ = 0;
};

}  // namespace almanac::tsm
