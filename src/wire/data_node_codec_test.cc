// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// The bytes that data nodes send and expect on their TCP port.
#include "wire/data_node_codec.h"

#include <limits>

#include <gtest/gtest.h>

#include "base/text/hex.h"
#include "testing/data_node/protocol/node_codec.h"

namespace almanac::wire::data_node {
namespace {

constexpr std::size_t kMax = 1 << 20;

std::string Head(std::string_view hex) { return HexDecode(hex).value(); }

TEST(DataNodeCodec, WritesTheProtocolsExamples) {
  EXPECT_EQ(HexEncode(EncodeBareRequest(RecordType::kLeaveCluster)), "29");
  EXPECT_EQ(HexEncode(EncodeBareRequest(RecordType::kListShards)), "25");
  EXPECT_EQ(HexEncode(EncodeRequest(JoinClusterRequest{{"m1:8091"}, false})),
            "27000000000000000b0a076d313a383039311000");
  EXPECT_EQ(HexEncode(EncodeRequest(RemoveShardRequest{ShardId(7)})), "2300000000000000020807");
}

TEST(DataNodeCodec, AsksWhetherANameIsAField) {
  EXPECT_EQ(HexEncode(EncodeRequest(MapTypeRequest{{ShardId(300)}, {"m"}, "v"})),
            "1b000000000000000b08ac0212031a016d1a0176");
  EXPECT_EQ(DecodeMapTypeAnswer(Head("0801")).value().type, MapTypeAnswer::kFloat);
  EXPECT_EQ(DecodeMapTypeAnswer(Head("0807")).value().type, MapTypeAnswer::kTag);
  for (const std::string_view message : {"0800", ""}) {
    EXPECT_EQ(DecodeMapTypeAnswer(Head(message)).value().type, MapTypeAnswer::kUnknown) << message;
  }
  EXPECT_FALSE(DecodeMapTypeAnswer(Head("08")));
}

TEST(DataNodeCodec, AsksForTheIndexedSeriesOfEveryMeasurement) {
  EXPECT_EQ(HexEncode(EncodeRequest(IteratorCostRequest{ShardId(300)})),
            "17000000000000000a08ac02120322015e1a00");
  const IteratorCostAnswer answer =
      DecodeIteratorCostAnswer(Head("120d080210ad041800200028003000")).value();
  EXPECT_EQ(answer.error, std::nullopt);
  EXPECT_EQ(answer.cost.value_or(IteratorCostAnswer::Cost{}).series, 557U);
  EXPECT_EQ(DecodeIteratorCostAnswer(Head("0a026e6f")).value().error, "no");
  EXPECT_FALSE(DecodeIteratorCostAnswer(Head("120210")));
}

TEST(DataNodeCodec, ReadsWhatItWrites) {
  const CopyShardRequest copy{"d1:8088", "db", "autogen", ShardId(9), -6795364578871345152};
  const std::string copied = EncodeRequest(copy);
  EXPECT_EQ(DecodeCopyShardRequest(std::string_view(copied).substr(kRecordHeadBytes)), copy);
  const JoinClusterRequest join{{"m1:8091", "m2:8091"}, true};
  const std::string joined = EncodeRequest(join);
  EXPECT_EQ(DecodeJoinClusterRequest(std::string_view(joined).substr(kRecordHeadBytes)), join);
  const JoinClusterAnswer answer{NodeInfo{NodeId(4), "d:8086", "d:8088"}, std::nullopt};
  const std::string answered = EncodeAnswer(answer);
  const auto length = DecodeAnswerHead(std::string_view(answered).substr(0, kRecordHeadBytes),
                                       RecordType::kJoinCluster, kMax);
  ASSERT_TRUE(length);
  EXPECT_EQ(*length + kRecordHeadBytes, answered.size());
  EXPECT_EQ(DecodeJoinClusterAnswer(std::string_view(answered).substr(kRecordHeadBytes)), answer);
}

TEST(DataNodeCodec, TakesAnEmptySuccess) {
  EXPECT_EQ(DecodeAnswerHead(Head("2a0000000000000000"), RecordType::kLeaveCluster, kMax), 0U);
  EXPECT_EQ(DecodePlainAnswer(""), PlainAnswer{});
}

TEST(DataNodeCodec, AnEmptyErrorIsOneToo) {
  const auto answer = DecodePlainAnswer(Head("0a00"));
  ASSERT_TRUE(answer);
  EXPECT_EQ(answer->error, "");
}

TEST(DataNodeCodec, RefusesHeadsThatCannotBe) {
  // Negative; above the limit; another type; cut off.
  for (const std::string_view head : {"2affffffffffffffff", "2a0000000000100001",
                                      "2a8000000000000000", "290000000000000000", "2a00"}) {
    const auto length = DecodeAnswerHead(Head(head), RecordType::kLeaveCluster, kMax);
    ASSERT_FALSE(length) << head;
    EXPECT_EQ(length.error().code, ErrorCode::kCorrupt);
  }
}

TEST(DataNodeCodec, RefusesMessagesThatLackWhatTheyMustHave) {
  EXPECT_FALSE(DecodeListShardsAnswer(""));
  EXPECT_FALSE(DecodeRemoveShardRequest(""));
  EXPECT_FALSE(DecodeJoinClusterAnswer(Head("0a020801ff")));
}

}  // namespace
}  // namespace almanac::wire::data_node
