// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/protocol/node_codec.h"

#include <cstddef>
#include <tuple>

#include "wire/schema/data_node_layouts.h"

namespace almanac::wire {

template <>
struct Layout<data_node::MeasurementNamesAnswer> {
  using T = data_node::MeasurementNamesAnswer;
  static constexpr auto kRows =
      std::tuple{Repeated(1, "Names", &T::names), Optional(2, "Err", &T::error)};
};

}  // namespace almanac::wire

namespace almanac::wire::data_node {
namespace {

// Go's binary time: a version, seconds since the year 1, nanoseconds, and a zone.
constexpr std::uint64_t kNanosInSecond = 1'000'000'000;
constexpr char kGoTimeVersion = 1;

std::uint64_t BigEndianOf(std::string_view bytes) {
  std::uint64_t value = 0;
  for (const char byte : bytes) value = value << 8 | static_cast<std::uint8_t>(byte);
  return value;
}

bool TakeCountedText(std::string_view* bytes, std::string* text) {
  if (bytes->size() < 4) return false;
  const std::uint64_t length = BigEndianOf(bytes->substr(0, 4));
  if (length > bytes->size() - 4) return false;
  *text = bytes->substr(4, length);
  bytes->remove_prefix(4 + length);
  return true;
}

}  // namespace

Result<WriteShardRequest> DecodeWriteShardRequest(std::string_view message) {
  return DecodeAs<WriteShardRequest>(message, "write shard request");
}
Result<MeasurementNamesRequest> DecodeMeasurementNamesRequest(std::string_view message) {
  return DecodeAs<MeasurementNamesRequest>(message, "measurement names request");
}
Result<CopyShardRequest> DecodeCopyShardRequest(std::string_view message) {
  return DecodeAs<CopyShardRequest>(message, "copy shard request");
}
Result<RemoveShardRequest> DecodeRemoveShardRequest(std::string_view message) {
  return DecodeAs<RemoveShardRequest>(message, "remove shard request");
}
Result<RemoveHintedHandoffRequest> DecodeRemoveHintedHandoffRequest(std::string_view message) {
  return DecodeAs<RemoveHintedHandoffRequest>(message, "remove hinted handoff request");
}
Result<JoinClusterRequest> DecodeJoinClusterRequest(std::string_view message) {
  return DecodeAs<JoinClusterRequest>(message, "join cluster request");
}

std::string EncodeAnswer(const WriteShardAnswer& answer) {
  return EncodeRecord(AnswerType(RecordType::kWriteShard), answer);
}
std::string EncodeAnswer(const MeasurementNamesAnswer& answer) {
  return EncodeRecord(AnswerType(RecordType::kMeasurementNames), answer);
}
std::string EncodeAnswer(const TaskStatementAnswer& answer) {
  return EncodeRecord(AnswerType(RecordType::kTaskStatement), answer);
}
std::string EncodeAnswer(const IteratorCostAnswer& answer) {
  return EncodeRecord(AnswerType(RecordType::kIteratorCost), answer);
}
std::string EncodeAnswer(const JoinClusterAnswer& answer) {
  return EncodeRecord(AnswerType(RecordType::kJoinCluster), answer);
}
std::string EncodeAnswer(const ListShardsAnswer& answer) {
  return EncodeRecord(AnswerType(RecordType::kListShards), answer);
}
std::string EncodeAnswer(RecordType request, const PlainAnswer& answer) {
  return EncodeRecord(AnswerType(request), answer);
}

Result<Point> DecodePoint(std::string_view bytes) {
  Point point;
  if (!TakeCountedText(&bytes, &point.series) || !TakeCountedText(&bytes, &point.fields) ||
      bytes.size() != kGoTimeBytes || bytes[0] != kGoTimeVersion) {
    return Fail(ErrorCode::kCorrupt, "malformed binary point");
  }
  // Wraps around for a time outside the years 1677 to 2262, as a node does.
  const std::uint64_t seconds = BigEndianOf(bytes.substr(1, 8)) - kYearOneToEpochSeconds;
  point.time =
      static_cast<std::int64_t>(seconds * kNanosInSecond + BigEndianOf(bytes.substr(9, 4)));
  return point;
}

}  // namespace almanac::wire::data_node
