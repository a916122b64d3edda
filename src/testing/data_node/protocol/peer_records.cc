// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/protocol/peer_records.h"

#include <algorithm>
#include <array>

#include "wire/protobuf/backward_writer.h"
#include "wire/protobuf/field_reader.h"

namespace almanac::testing {

std::string PeerCall(std::string_view record) {
  return wire::data_node::kHeaderByte + std::string(record) + '\0';
}

std::string TextsRecord(wire::data_node::RecordType type, const std::vector<std::string>& texts) {
  wire::BackwardWriter out;
  for (auto field = static_cast<std::uint32_t>(texts.size()); field > 0; --field) {
    out.BytesField(field, texts[field - 1]);
  }
  std::string record(1, static_cast<char>(type));
  for (int shift = 56; shift >= 0; shift -= 8) {
    record += static_cast<char>(std::uint64_t{out.size()} >> shift & 0xFF);
  }
  return record.append(out.view());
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

std::string OutcomeRecord(wire::data_node::RecordType request, const Status& outcome) {
  using wire::data_node::WriteShardAnswer;
  std::string record =
      EncodeAnswer(outcome ? WriteShardAnswer{} : WriteShardAnswer{1, outcome.error().message});
  record[0] = static_cast<char>(AnswerType(request));
  return record;
}

Status OutcomeIn(const Result<std::string>& record) {
  if (!record) return tl::unexpected(record.error());
  const auto answer = wire::data_node::DecodeWriteShardAnswer(
      record->substr(std::min(record->size(), wire::data_node::kRecordHeadBytes)));
  if (!answer) return tl::unexpected(answer.error());
  if (answer->code == 0) return {};
  const bool is_final = answer->message.find("partial write") != std::string::npos;
  return Fail(is_final ? ErrorCode::kRejected : ErrorCode::kUnavailable, answer->message);
}

}  // namespace almanac::testing
