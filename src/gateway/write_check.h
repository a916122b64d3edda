// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Checks the points of writes as they pass. A full disk can leave a cut record in a sender's
// handoff queue, and a node crashes on a point that it cannot decode, again after each restart.
//
// Layer: gateway. Pure.
//
// It checks a point's lengths and its time, which comes last and so shows nearly every cut. It
// checks neither keys nor fields, because it must accept whatever a healthy node sends.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "base/strong_id.h"

namespace almanac::gateway {

inline constexpr char kWriteRequestType = 1;

/// Follows a connection's records from its first write on, in bounded memory. Thread-compatible.
class WriteCheck {
 public:
  /// Returns how many of the bytes the node may get. It never gets the end of a damaged write.
  [[nodiscard]] std::size_t Add(std::string_view bytes);

  /// Whether a damaged write has been read to its end. All later bytes are dropped.
  [[nodiscard]] bool has_withheld() const { return is_damaged_ && record_left_ == 0; }
  /// The whole record that answers that write. It makes the sender give the write up, unless the
  /// sender would then crash on the next bytes of its queue.
  [[nodiscard]] std::string Reply() const;
  /// These two are of the last write. The name follows its points, and is empty until then.
  [[nodiscard]] ShardId shard() const { return shard_; }
  [[nodiscard]] const std::string& database() const { return database_; }

  /// It is asked once for each write whether `on_point` shall get the write's points.
  std::function<bool(ShardId)> wants_points = nullptr;
  std::function<void(std::string_view series, std::int64_t time)> on_point = nullptr;

 private:
  enum class Part : std::uint8_t {
    kHead,
    kTag,
    kNumber,
    kLength,
    kKeyLength,
    kKey,
    kFieldsLength,
    kTime,
    kDatabase,
    kUnchecked,  ///< Another request has come, so this is no node's connection for writes.
  };

  [[nodiscard]] std::size_t Take(std::string_view bytes);
  /// Counts the first bytes towards the present record.
  void Consume(std::string_view bytes);
  /// Interprets the present part, which is complete.
  void EndPart(std::string_view text);
  void EndPointPart(std::string_view text);
  void Expect(Part part, std::uint64_t size = 0, std::uint64_t skipped = 0);

  Part part_ = Part::kHead;
  std::uint64_t size_ = 9;     ///< Of the present part; 0 for a varint.
  std::uint64_t skipped_ = 0;  ///< The bytes that still come before it.
  std::string text_;           ///< Its beginning, if it has arrived in pieces.
  std::string small_write_;    ///< The message so far, unless it is large.
  bool is_small_ = false;
  std::uint64_t record_left_ = 0;
  std::uint64_t point_left_ = 0;  ///< After the present part.
  std::uint64_t field_ = 0;
  ShardId shard_;
  std::string database_;
  bool is_damaged_ = false;
  bool reports_points_ = false;
  std::string series_;  ///< Of the present point. It is empty unless that is reported.
};

}  // namespace almanac::gateway
