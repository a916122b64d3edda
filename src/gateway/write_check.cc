// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/write_check.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <utility>

#include "gateway/rules.h"
#include "wire/data_node_codec.h"
#include "wire/point_codec.h"
#include "wire/protobuf/field_reader.h"

namespace almanac::gateway {
namespace {

using wire::data_node::AppendBigEndian;
using wire::data_node::kGoTimeBytes;
using wire::data_node::kYearOneToEpochSeconds;

constexpr std::size_t kPointLengthBytes = 4;
/// A cut in a larger write nearly always breaks the lengths of its points, so it is never sent.
constexpr std::size_t kSmallWriteBytesMax = 4096;
constexpr std::size_t kVarintBytesMax = 10;
constexpr std::uint64_t kDatabaseBytesMax = 255;
constexpr std::uint64_t kSeriesKeyBytesMax = 65'535;

/// Nothing unless a node can have sent it.
std::optional<std::int64_t> ParseNodeTime(std::string_view text) {
  constexpr std::int64_t kSecond = 1'000'000'000;
  using Time = std::pair<std::int64_t, std::int64_t>;
  using Limits = std::numeric_limits<std::int64_t>;
  // The node reserves the two lowest times and the highest one.
  constexpr Time kFirst{Limits::min() / kSecond - 1, Limits::min() % kSecond + kSecond + 2};
  constexpr Time kLast{Limits::max() / kSecond, Limits::max() % kSecond - 1};
  const Time time{BigEndianNumber(text.substr(1, 8)) - std::uint64_t{kYearOneToEpochSeconds},
                  BigEndianNumber(text.substr(9, 4))};
  if (text.front() != (text.size() == kGoTimeBytes ? 1 : 2) || time.second >= kSecond ||
      time < kFirst || time > kLast) {
    return std::nullopt;
  }
  // The product alone can lie below the lowest time.
  return static_cast<std::int64_t>(static_cast<std::uint64_t>(time.first) * kSecond +
                                   static_cast<std::uint64_t>(time.second));
}

/// The write as a handoff queue stores it: its length, the shard, and each point with its length.
std::string QueueRecordOf(std::string_view message, ShardId shard) {
  std::string points;
  wire::FieldReader reader(message);
  for (wire::Field field; reader.Next(&field);) {
    if (field.number != 2) continue;
    AppendBigEndian(field.bytes.size(), kPointLengthBytes, &points);
    points += field.bytes;
  }
  std::string record;
  AppendBigEndian(points.size() + 8, 8, &record);
  AppendBigEndian(shard.value(), 8, &record);
  return record + points;
}

// After a failed append, the sender writes the record again over the end of the cut one. So a cut
// record ends with its own beginning, and the byte after that beginning is the first one of what
// the sender takes for the next length. It panics if that length is negative.
bool IsFollowedByNegativeLength(std::string_view record) {
  for (std::size_t replaced = record.size() / 2; replaced >= 8; --replaced) {
    if (record.ends_with(record.substr(0, replaced))) return (record[replaced] & 0x80) != 0;
  }
  return false;
}

}  // namespace

std::string WriteCheck::Reply() const {
  const std::string text =
      is_small_ && IsFollowedByNegativeLength(QueueRecordOf(small_write_, shard_))
          ? "this handoff queue is damaged; set it aside"
          : "partial write: the gateway has withheld a damaged point";
  // The code 1 and the text, after the record's type and its length.
  const std::string message = std::string("\x08\x01\x12") + static_cast<char>(text.size()) + text;
  std::string record(1, kWriteRequestType + 1);
  AppendBigEndian(message.size(), 8, &record);
  return record + message;
}

std::size_t WriteCheck::Add(std::string_view bytes) {
  std::size_t passed = 0;
  while (passed < bytes.size() && part_ != Part::kUnchecked && !is_damaged_) {
    const std::size_t taken = Take(bytes.substr(passed));
    if (is_damaged_) bytes.remove_prefix(passed + taken);
    if (!is_damaged_) passed += taken;
  }
  if (!is_damaged_) return bytes.size();
  Consume(bytes);
  return passed;
}

void WriteCheck::Consume(std::string_view bytes) {
  bytes = bytes.substr(0, record_left_);
  record_left_ -= bytes.size();
  if (is_small_) small_write_ += bytes;
}

std::size_t WriteCheck::Take(std::string_view bytes) {
  const bool is_in_record = part_ != Part::kHead;
  if (is_in_record) bytes = bytes.substr(0, record_left_);
  const bool skips = skipped_ > 0;
  const auto* varint_end =
      std::ranges::find_if(bytes.substr(0, skips || size_ > 0 ? 0 : kVarintBytesMax),
                           [](char c) { return (c & 0x80) == 0; });
  const auto varint_size = static_cast<std::size_t>(varint_end - bytes.begin()) + 1;
  bytes = bytes.substr(0, skips ? skipped_ : size_ > 0 ? size_ - text_.size() : varint_size);
  if (is_in_record) Consume(bytes);
  const std::size_t size = text_.size() + bytes.size();
  if (skips) {
    skipped_ -= bytes.size();
  } else if (size_ > 0 ? size < size_ : (bytes.back() & 0x80) != 0 && size < kVarintBytesMax) {
    text_ += bytes;
  } else if (text_.empty()) {
    EndPart(bytes);
  } else {
    EndPart(std::exchange(text_, {}) + std::string(bytes));
  }
  if (record_left_ == 0 && part_ != Part::kHead && part_ != Part::kUnchecked) {
    text_.clear();
    Expect(Part::kHead, wire::data_node::kRecordHeadBytes);
  }
  return bytes.size();
}

void WriteCheck::Expect(Part part, std::uint64_t size, std::uint64_t skipped) {
  part_ = part;
  size_ = size;
  skipped_ = skipped;
}

// The node answers a message that is no valid protobuf with an error, so such a one just passes.
void WriteCheck::EndPart(std::string_view text) {
  if (part_ == Part::kHead) {
    record_left_ = BigEndianNumber(text.substr(1));
    is_small_ = record_left_ <= kSmallWriteBytesMax;
    small_write_.clear();
    database_.clear();
    return Expect(text.front() == kWriteRequestType ? Part::kTag : Part::kUnchecked);
  }
  if (part_ == Part::kDatabase) {
    database_ = text;
    return Expect(Part::kTag);
  }
  if (size_ > 0) return EndPointPart(text);
  std::uint64_t number = 0;
  if (!wire::ReadVarint(&text, &number)) return Expect(Part::kTag, 0, record_left_);
  if (part_ == Part::kTag) {
    field_ = number >> 3U;
    const std::uint64_t type = number & 7U;
    if (type != 0 && type != 2) return Expect(Part::kTag, 0, record_left_);
    return Expect(type == 0 ? Part::kNumber : Part::kLength);
  }
  if (part_ == Part::kNumber) {
    if (field_ == 1) {
      shard_ = ShardId(number);
      reports_points_ = wants_points && wants_points(shard_);
    }
    return Expect(Part::kTag);
  }
  if (field_ == 3 && number > 0 && number <= std::min(record_left_, kDatabaseBytesMax))
    return Expect(Part::kDatabase, number);
  if (field_ != 2 || number > record_left_) return Expect(Part::kTag, 0, number);
  is_damaged_ = number <= 2 * kPointLengthBytes + kGoTimeBytes;
  point_left_ = number - kPointLengthBytes;
  Expect(Part::kKeyLength, kPointLengthBytes);
}

void WriteCheck::EndPointPart(std::string_view text) {
  if (part_ == Part::kTime) {
    const std::optional<std::int64_t> time = ParseNodeTime(text);
    is_damaged_ = !time;
    if (time && !series_.empty()) on_point(series_, *time);
    return Expect(Part::kTag);
  }
  if (part_ == Part::kKey) {
    series_ = text;
    return Expect(Part::kFieldsLength, kPointLengthBytes);
  }
  const std::uint64_t length = BigEndianNumber(text);
  if (part_ == Part::kKeyLength) {
    is_damaged_ = length + kPointLengthBytes > point_left_;
    point_left_ -= length + kPointLengthBytes;
    series_.clear();
    if (reports_points_ && length > 0 && length <= kSeriesKeyBytesMax)
      return Expect(Part::kKey, length);
    return Expect(Part::kFieldsLength, kPointLengthBytes, length);
  }
  const std::uint64_t time_bytes = point_left_ - length;
  is_damaged_ = length == 0 || (time_bytes != kGoTimeBytes && time_bytes != kGoTimeBytes + 1);
  Expect(Part::kTime, time_bytes, length);
}

}  // namespace almanac::gateway
