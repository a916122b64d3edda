// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Writes protobuf back to front into a rope, taking in pieces that are encoded already.
//
// Layer: wire.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "base/rope.h"
#include "wire/protobuf/backward_writer.h"

namespace almanac::wire {

/// Everything is put before what was written so far, as with BackwardWriter. Thread-compatible.
class RopeWriter {
 public:
  /// A piece of fewer bytes is copied: it costs less than to share it.
  static constexpr std::size_t kSharedBytesMin = 1024;

  /// For fields and messages that nobody shares.
  [[nodiscard]] BackwardWriter& bytes() { return bytes_; }

  void Put(const Rope& rope) {
    if (rope.size() < kSharedBytesMin) {
      bytes_.Raw(rope.parts().empty() ? rope.bytes() : std::string_view(rope.ToString()));
      return;
    }
    Settle();
    settled_ += rope.size();
    pieces_.push_back(rope);
  }

  /// Makes all that was written since size() was `mark` the value of an embedded message.
  void CloseMessage(std::uint32_t number, std::size_t mark) {
    const std::size_t length = size() - mark;
    bytes_.Varint(length);
    bytes_.Tag(number, WireType::kBytes);
  }

  [[nodiscard]] std::size_t size() const { return settled_ + bytes_.size(); }

  /// All that was written; the writer is empty then.
  [[nodiscard]] Rope Take() {
    Settle();
    settled_ = 0;
    std::ranges::reverse(pieces_);
    return Rope(std::exchange(pieces_, {}));
  }

 private:
  void Settle() {
    if (bytes_.size() == 0) return;
    settled_ += bytes_.size();
    pieces_.emplace_back(bytes_.str());
    bytes_.Clear();
  }

  BackwardWriter bytes_{1024};
  std::vector<Rope> pieces_;  ///< Last to first.
  std::size_t settled_ = 0;   ///< Bytes in pieces_.
};

}  // namespace almanac::wire
