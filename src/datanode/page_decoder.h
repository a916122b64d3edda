// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Unpacks a JSON page as it arrives, if the node has compressed it. The static libcurl has no zlib.
//
// Layer: datanode, for handoff.cc. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

struct z_stream_s;

namespace almanac::datanode {

/// Thread-compatible.
class PageDecoder {
 public:
  /// Takes a piece of the text, and returns false to refuse the rest.
  using Sink = std::function<bool(std::string_view)>;

  explicit PageDecoder(Sink sink);
  ~PageDecoder();
  PageDecoder(const PageDecoder&) = delete;
  PageDecoder& operator=(const PageDecoder&) = delete;

  /// False if the sink refuses, or if the gzip stream is damaged. Do not call it again then.
  [[nodiscard]] bool Add(std::string_view piece);
  /// Whether a gzip stream has begun, and has not ended with the right checksum.
  [[nodiscard]] bool is_incomplete() const { return state_ == State::kInflating; }

 private:
  enum class State : std::uint8_t { kEmpty, kPlain, kInflating, kEnded };

  [[nodiscard]] bool Inflate(std::string_view piece);

  const Sink sink_;
  const std::unique_ptr<z_stream_s> stream_;
  State state_ = State::kEmpty;
};

}  // namespace almanac::datanode
