// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads one section of a TSM file, such as its blocks or its index, from front to back.
//
// Layer: tsm.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/error.h"
#include "tsm/big_endian.h"
#include "tsm/stream.h"

namespace almanac::tsm {

/// Reads from memory or from a source. It never reads the source beyond the given size.
class SectionReader {
 public:
  explicit SectionReader(std::string_view bytes) : ready_(bytes) {}
  SectionReader(Source& source, std::uint64_t size, std::size_t read_ahead = 256 << 10)
      : source_(&source), unread_(size), read_ahead_(read_ahead) {}

  [[nodiscard]] std::uint64_t remaining() const { return ready_.size() + unread_; }

  /// Returns the next `size` bytes, which stay valid until the next call. Do not move this object
  /// after the first call.
  Result<std::string_view> Take(std::size_t size) {
    if (size > ready_.size()) {
      if (size > remaining()) return Corrupt("the index of a TSM file is damaged");
      buffer_.erase(0, buffer_.size() - ready_.size());
      const std::uint64_t wanted =
          std::min<std::uint64_t>(std::max(size, read_ahead_) - buffer_.size(), unread_);
      if (Status read = ReadAppending(*source_, wanted, &buffer_); !read) {
        return std::unexpected(read.error());
      }
      unread_ -= wanted;
      ready_ = buffer_;
    }
    const std::string_view taken = ready_.substr(0, size);
    ready_.remove_prefix(size);
    return taken;
  }

  Status Skip(std::uint64_t size) {
    if (size > remaining()) return Corrupt("the index of a TSM file is damaged");
    const std::size_t buffered = std::min<std::uint64_t>(size, ready_.size());
    ready_.remove_prefix(buffered);
    if (size == buffered) return {};
    unread_ -= size - buffered;
    return tsm::Skip(*source_, size - buffered);
  }

 private:
  Source* source_ = nullptr;
  std::uint64_t unread_ = 0;
  std::size_t read_ahead_ = 0;
  std::string buffer_;
  std::string_view ready_;
};

}  // namespace almanac::tsm
