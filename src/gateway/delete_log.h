// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Remembers the DELETE and DROP statements that pass, until the leader has recorded them.
//
// Layer: gateway. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "wire/gateway_protocol.h"

namespace almanac::gateway {

/// Nodes send only deletes and drops to each other with this request.
inline constexpr std::uint8_t kStatementRequestType = 3;

/// What a statement deletes from. Without a database or a shard, it may be anything.
struct Deleted {
  std::string database{};
  std::uint64_t shard = 0;

  friend auto operator<=>(const Deleted&, const Deleted&) = default;
};

/// Takes the request's message, and accepts any bytes.
[[nodiscard]] Deleted ParseDeleted(std::string_view message);

/// The whole record that replaces the node's reply to a statement that has met a repair.
[[nodiscard]] std::string RepeatDeleteReply();

/// Thread-compatible.
class DeleteLog {
 public:
  /// `process` is random.
  DeleteLog(std::uint64_t process, Instant now) : process_(process | 1U), started_(now) {}

  void Begin(const Deleted& what, Instant now);
  /// Call it once for each Begin().
  void End(const Deleted& what, Instant now);

  /// Whether the leader may be writing there, so that the statement must be repeated.
  [[nodiscard]] bool IsGuarded(const Deleted& what, Instant now) const;
  [[nodiscard]] std::uint64_t sequence() const { return sequence_; }
  [[nodiscard]] wire::DeleteReport Report(Instant now) const;

  /// Takes the leader's answer: it has recorded the reports up to the sequence `recorded`.
  void NoteAnswer(std::uint64_t recorded, wire::DeleteGuard guard, Instant guard_expires_at);

 private:
  struct Entry {
    std::uint64_t sequence = 0;
    Instant at{};
    std::uint64_t running = 0;
  };

  const std::uint64_t process_;
  const Instant started_;
  std::uint64_t sequence_ = 0;
  std::map<Deleted, Entry> entries_;
  wire::DeleteGuard guard_;
  Instant guard_expires_at_ = Instant::min();
};

}  // namespace almanac::gateway
