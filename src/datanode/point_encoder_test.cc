// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Binary points, and the names and values that must never reach a data node.
#include "datanode/point_encoder.h"

#include <bit>
#include <limits>
#include <random>

#include <gtest/gtest.h>

#include "base/text/hex.h"
#include "testing/data_node/protocol/node_codec.h"
#include "testing/data_node/protocol/points.h"

namespace almanac::datanode {
namespace {

using enum tsm::ValueType;
using wire::data_node::Point;

Result<std::string> EncodeOne(std::string_view key, const testing::StoredValue& value,
                              std::int64_t time = 1'000'000'000) {
  return PointEncoder::For(key, value.type).and_then([&](PointEncoder encoder) {
    return encoder.Encode(time, value.number, value.text);
  });
}

Point Decoded(const Result<std::string>& bytes) {
  return bytes.and_then(wire::data_node::DecodePoint).value_or(Point{"failed", "", 0});
}

testing::StoredValue FloatValue(double number) {
  return {kFloat, std::bit_cast<std::uint64_t>(number), ""};
}

TEST(PointEncoder, WritesTheBytesThatANodeAccepted) {
  const std::string point = EncodeOne("m,h=a#!~#v", {kInteger, 7, ""}).value();
  EXPECT_EQ(
      HexEncode(EncodeRequest(wire::data_node::WriteShardRequest{ShardId(3), {point}, "d", "rp"})),
      "01000000000000002b08031220000000056d2c683d6100000004763d3769"
      "010000000e7791f70100000000ffff1a016422027270");
}

TEST(PointEncoder, KeepsTimesBeforeTheEpochAndAtBothEnds) {
  using Limits = std::numeric_limits<std::int64_t>;
  for (const std::int64_t time : {Limits::min() + 2, -1'000'000'000L, -1L, 0L, Limits::max() - 1}) {
    EXPECT_EQ(Decoded(EncodeOne("m#!~#v", FloatValue(1), time)), (Point{"m", "v=1", time}));
  }
  EXPECT_FALSE(EncodeOne("m#!~#v", FloatValue(1), Limits::max()));
  EXPECT_FALSE(EncodeOne("m#!~#v", FloatValue(1), Limits::min()));
}

TEST(PointEncoder, SendsTheSeriesKeyVerbatimAndEscapesTheField) {
  const Point point = Decoded(EncodeOne(R"("a\ b",k\ \==v\,#!~#f =")", {kString, 0, "\\ \",\n"}));
  EXPECT_EQ(point.series, R"("a\ b",k\ \==v\,)");
  EXPECT_EQ(point.fields, "f\\ \\=\\\"=\"\\\\ \\\",\n\"");
  EXPECT_EQ(Decoded(EncodeOne("m#!~#v", {kUnsigned, ~0ULL, ""})).fields, "v=18446744073709551615u");
}

TEST(PointEncoder, RefusesFloatsThatANodeCannotStore) {
  EXPECT_FALSE(EncodeOne("m#!~#v", FloatValue(std::numeric_limits<double>::quiet_NaN())));
  EXPECT_FALSE(EncodeOne("m#!~#v", FloatValue(std::numeric_limits<double>::infinity())));
}

TEST(PointEncoder, EveryAcceptedValueParsesBackToItself) {
  std::seed_seq seed{1};
  std::mt19937_64 random(seed);
  const auto name = [&random] {
    constexpr std::string_view kAwkward = "abc, =\"\\\n\t\xff";
    std::string text(1 + random() % 3, ' ');
    for (char& byte : text) byte = kAwkward[random() % kAwkward.size()];
    return text;
  };
  int accepted = 0;
  for (int round = 0; round < 20'000; ++round) {
    const std::string key = "m,t=a#!~#" + name();
    testing::StoredValue value{static_cast<tsm::ValueType>(random() % 5), random(), ""};
    if (value.type == kBoolean) value.number %= 2;
    if (value.type == kString) value = {value.type, 0, name()};
    const auto bytes = EncodeOne(key, value);
    if (!bytes) continue;
    ++accepted;
    ASSERT_TRUE(testing::StoredValuesOf(Decoded(bytes)) == (testing::StoredValues{{key, value}}))
        << DescribeKey(key) << " " << Decoded(bytes).fields;
  }
  EXPECT_GT(accepted, 15'000);
}

TEST(KeyParts, FindsASecondSeparatorAndTheMeasurement) {
  EXPECT_FALSE(IsAmbiguousKey("m,t=#!~#v#!~"));
  EXPECT_TRUE(IsAmbiguousKey("m,t=a#!~#b#!~#v"));
  EXPECT_TRUE(IsAmbiguousKey("m,t=a#!~#!~#v"));
  EXPECT_EQ(KeyParts::Of(R"(a\,b\ c\d,t=x#!~#v)").Measurement(), R"(a,b c\d)");
  EXPECT_EQ(DescribeKey("m\x1b,k=\xff"), R"(key "m\x1b,k=\xff")");
}

}  // namespace
}  // namespace almanac::datanode
