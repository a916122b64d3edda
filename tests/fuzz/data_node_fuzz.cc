// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What data nodes answer on their own port, and, for whoever plays one, what they are asked.
#include <string>
#include <string_view>

#include "base/check.h"
#include "datanode/data_node_rpc.h"
#include "datanode/node_statistics.h"
#include "datanode/point_encoder.h"
#include "fuzz_target.h"
#include "testing/data_node/protocol/node_codec.h"

namespace almanac::fuzz {
namespace {

using namespace wire::data_node;

/// Written again and read again it is the same.
template <typename Decode, typename Encode>
void ReadTwice(std::string_view message, const Decode& decode, const Encode& encode) {
  const auto read = decode(message);
  if (!read) return;
  const std::string record = encode(*read);
  CHECK(record.size() >= kRecordHeadBytes);
  const auto again = decode(std::string_view(record).substr(kRecordHeadBytes));
  CHECK(again.has_value() && *again == *read, "read twice, different");
}

}  // namespace

void RunOne(std::string_view input) {
  for (const RecordType type : {RecordType::kRemoveShard, RecordType::kListShards}) {
    const auto length = DecodeAnswerHead(input.substr(0, kRecordHeadBytes), type, 1000);
    CHECK(!length || *length <= 1000);
  }
  const auto answer = [](const auto& value) { return EncodeAnswer(value); };
  const auto request = [](const auto& value) { return EncodeRequest(value); };
  ReadTwice(input, DecodeJoinClusterAnswer, answer);
  ReadTwice(input, DecodeListShardsAnswer, answer);
  ReadTwice(input, DecodePlainAnswer,
            [](const PlainAnswer& value) { return EncodeAnswer(RecordType::kRemoveShard, value); });
  ReadTwice(input, DecodeWriteShardAnswer, answer);
  ReadTwice(input, DecodeWriteShardRequest, request);
  ReadTwice(input, DecodeRemoveShardRequest, request);
  ReadTwice(input, DecodeRemoveHintedHandoffRequest, request);
  ReadTwice(input, DecodeJoinClusterRequest, request);
  (void)datanode::ParseHeldShards(input);
  (void)datanode::ParseNodeStatistics(input);
  (void)DecodeIteratorCostAnswer(input);
  (void)DecodeMapTypeAnswer(input);
  (void)datanode::KeyParts::Of(input).Measurement();
  if (auto encoder = datanode::PointEncoder::For(input, tsm::ValueType::kString)) {
    const auto point = encoder->Encode(0, 0, input).and_then(DecodePoint);
    CHECK(point.has_value() && input.starts_with(point->series));
  }
}

}  // namespace almanac::fuzz
