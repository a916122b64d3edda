// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/peer_records.h"

#include <algorithm>

#include "wire/protobuf/backward_writer.h"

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

std::vector<std::string> TextsIn(std::string_view message, std::size_t count) {
  std::vector<std::string> texts(count);
  for (std::string& text : texts) {
    std::size_t at = 1;
    std::size_t length = 0;
    for (int shift = 0; at < message.size() && shift < 32; shift += 7) {
      const auto byte = static_cast<std::uint8_t>(message[at++]);
      length |= std::size_t{byte & 0x7FU} << shift;
      if (byte < 0x80) break;
    }
    message.remove_prefix(std::min(at, message.size()));
    text = message.substr(0, length);
    message.remove_prefix(text.size());
  }
  return texts;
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
