// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/protocol/peer_records.h"

#include <algorithm>
#include <array>

#include "base/numbers.h"
#include "wire/protobuf/backward_writer.h"
#include "wire/protobuf/field_reader.h"

namespace almanac::testing {
namespace {

/// A response of the type integer, and the first three bytes of a frame's length.
constexpr std::string_view kBeforeCount("\x16\0\0\0\0\0\0\0\x02\x10\x02\0\0\0", 14);
/// The frame with an empty trace, which ends a stream.
constexpr std::string_view kAfterCount("\0\0\0\x0a\x0a\0\x12\0\x18\0\x20\0\x6a\0", 14);

std::string PeerRecord(wire::data_node::RecordType type, std::string_view message) {
  std::string record(1, static_cast<char>(type));
  for (int shift = 56; shift >= 0; shift -= 8) {
    record += static_cast<char>(std::uint64_t{message.size()} >> shift & 0xFF);
  }
  return record.append(message);
}

}  // namespace

std::string PeerCall(std::string_view record) {
  return wire::data_node::kHeaderByte + std::string(record) + '\0';
}

std::string TextsRecord(wire::data_node::RecordType type, const std::vector<std::string>& texts) {
  wire::BackwardWriter out;
  for (auto field = static_cast<std::uint32_t>(texts.size()); field > 0; --field) {
    out.BytesField(field, texts[field - 1]);
  }
  return PeerRecord(type, out.view());
}

std::string TextIn(std::string_view message, std::uint32_t number) {
  wire::FieldReader reader(message);
  for (wire::Field field; reader.Next(&field);) {
    if (field.number != number) continue;
    return field.type == wire::WireType::kVarint ? std::to_string(field.scalar)
                                                 : std::string(field.bytes);
  }
  return {};
}

std::string FieldTypeRecord(std::optional<tsm::ValueType> type) {
  constexpr std::array<char, 5> kNumbers{1, 2, 4, 3, 9};
  const char number = type ? kNumbers.at(static_cast<std::size_t>(*type)) : '\0';
  return {static_cast<char>(AnswerType(wire::data_node::RecordType::kMapType)),
          0,
          0,
          0,
          0,
          0,
          0,
          0,
          2,
          1 << 3,
          number};
}

std::string CountRequest(ShardId shard, std::string_view database, std::string_view measurement,
                         std::string_view field) {
  wire::BackwardWriter out;
  out.BytesField(2, field);
  out.CloseMessage(3, 0);
  const std::size_t mark = out.size();
  out.BytesField(3, measurement);
  out.BytesField(1, database);
  out.CloseMessage(2, mark);
  out.VarintField(1, shard.value());
  return PeerRecord(kCountRecord, out.view());
}

std::string CountResponse(std::uint64_t count) {
  const std::string digits = std::to_string(count);
  return std::string(kBeforeCount) + static_cast<char>(digits.size()) + digits +
         std::string(kAfterCount);
}

std::optional<std::uint64_t> CountIn(std::string_view response) {
  const std::size_t framing = kBeforeCount.size() + 1 + kAfterCount.size();
  if (response.size() <= framing || !response.ends_with(kAfterCount)) return std::nullopt;
  return ParseUnsigned(response.substr(kBeforeCount.size() + 1, response.size() - framing));
}

std::string OutcomeRecord(wire::data_node::RecordType request, const Status& outcome) {
  using wire::data_node::WriteShardAnswer;
  std::string record =
      EncodeAnswer(outcome ? WriteShardAnswer{} : WriteShardAnswer{1, outcome.error().message});
  record[0] = static_cast<char>(AnswerType(request));
  return record;
}

Status OutcomeIn(const Result<std::string>& record) {
  if (!record) return std::unexpected(record.error());
  const auto answer = wire::data_node::DecodeWriteShardAnswer(
      record->substr(std::min(record->size(), wire::data_node::kRecordHeadBytes)));
  if (!answer) return std::unexpected(answer.error());
  if (answer->code == 0) return {};
  const bool is_final = answer->message.contains("partial write");
  return Fail(is_final ? ErrorCode::kRejected : ErrorCode::kUnavailable, answer->message);
}

}  // namespace almanac::testing
