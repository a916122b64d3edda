// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Bytes that wait to be sent.
//
// Layer: gateway. No I/O.
#pragma once

#include <cstddef>
#include <list>
#include <span>
#include <string>
#include <string_view>

namespace almanac::gateway {

/// The memory that the queues of all connections share. It refuses nothing: while it is spent, its
/// users hold nothing back and read in small pieces.
struct Budget {
  std::size_t limit = 0;
  std::size_t used = 0;

  [[nodiscard]] bool is_spent() const { return used >= limit; }
};

/// An empty queue owns no memory. Thread-compatible.
class ByteQueue {
 public:
  /// The size of a TLS record. Smaller pieces are joined.
  static constexpr std::size_t kPieceBytes = 16384;

  /// `budget` must outlive the queue.
  explicit ByteQueue(Budget& budget) : budget_(budget) {}
  ~ByteQueue() { Clear(); }
  ByteQueue(const ByteQueue&) = delete;
  ByteQueue& operator=(const ByteQueue&) = delete;

  void Append(std::string_view bytes) {
    if (bytes.empty()) return;
    size_ += bytes.size();
    if (pieces_.empty() || pieces_.back().size() + bytes.size() > kPieceBytes) {
      pieces_.emplace_back(bytes);
    } else {
      budget_.used -= pieces_.back().capacity();
      pieces_.back() += bytes;
    }
    budget_.used += pieces_.back().capacity();
  }

  /// The first bytes of a queue that is not empty.
  [[nodiscard]] std::string_view front() const {
    return std::string_view(pieces_.front()).substr(sent_);
  }
  /// Fills `into` with the first pieces, and returns those.
  [[nodiscard]] std::span<std::string_view> Gather(std::span<std::string_view> into) const {
    std::size_t count = 0;
    for (auto piece = pieces_.begin(); piece != pieces_.end() && count < into.size(); ++piece) {
      into[count] = std::string_view(*piece).substr(count == 0 ? sent_ : 0);
      ++count;
    }
    return into.first(count);
  }
  /// `count` is at most size().
  void Remove(std::size_t count) {
    size_ -= count;
    for (sent_ += count; !pieces_.empty() && sent_ >= pieces_.front().size(); pieces_.pop_front()) {
      sent_ -= pieces_.front().size();
      budget_.used -= pieces_.front().capacity();
    }
  }
  void Clear() { Remove(size_); }

  [[nodiscard]] std::size_t size() const { return size_; }
  [[nodiscard]] bool empty() const { return size_ == 0; }

 private:
  Budget& budget_;
  std::list<std::string> pieces_;
  std::size_t sent_ = 0;  ///< Of the first piece.
  std::size_t size_ = 0;
};

}  // namespace almanac::gateway
