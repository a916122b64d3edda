// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The tables of the protocol's shared algorithms: durations, ranges, shard counts, owners, URLs,
// case.
//
// Layer: model (test).
#include <string>
#include <tuple>
#include <vector>

#include <gtest/gtest.h>

#include "model/apply/lower_case.h"
#include "model/apply/retention_rules.h"
#include "model/apply/shard_group_rules.h"
#include "model/apply/subscription_url.h"

namespace almanac::model {
namespace {

constexpr std::int64_t kMinute = kHour / 60;

TEST(RetentionRules, NormalisesShardGroupDurations) {
  const std::vector<std::tuple<std::int64_t, std::int64_t, std::int64_t>> table = {
      {0, 0, 168 * kHour},
      {0, kHour, kHour},
      {0, 47 * kHour, kHour},
      {0, 48 * kHour, 24 * kHour},
      {0, 179 * kDay, 24 * kHour},
      {0, 180 * kDay, 168 * kHour},
      {0, -5, kHour},
      {kMinute, 0, kHour},
      {kMinute, 365 * kDay, kHour},
      {-1, 0, kHour},
      {2 * kHour, 0, 2 * kHour}};
  for (const auto& [asked, policy, expected] : table) {
    EXPECT_EQ(NormalisedShardGroupDuration(asked, policy), expected) << asked << " " << policy;
  }
}

TEST(ShardGroupRules, CountsShards) {
  // {nodes, shards for replica factor 1, 2, ..}
  const std::vector<std::vector<std::size_t>> table = {
      {1, 1}, {2, 2, 1}, {3, 3, 3, 1}, {4, 4, 2, 4, 1}, {5, 5, 5, 5, 5, 1}, {6, 6, 3, 2, 3, 6, 1}};
  for (const auto& row : table) {
    for (std::size_t replicas = 1; replicas < row.size(); ++replicas) {
      EXPECT_EQ(ShardCount(replicas, row[0]), row[replicas]) << row[0] << " nodes, " << replicas;
    }
  }
  EXPECT_EQ(ReplicaCount(0, 3), 1U);
  EXPECT_EQ(ReplicaCount(2, 3), 2U);
  EXPECT_EQ(ReplicaCount(9, 3), 3U);
}

TEST(ShardGroupRules, AlignsToTheYearOne) {
  const UnixNanos time = 1'700'000'000'123'456'789;
  EXPECT_EQ(AlignedRange(time, kHour),
            (TimeRange{1'699'999'200'000'000'000, 1'700'002'800'000'000'000}));
  EXPECT_EQ(AlignedRange(time, 24 * kHour).start, 1'699'920'000'000'000'000);
  EXPECT_EQ(AlignedRange(time, 168 * kHour).start, 1'699'833'600'000'000'000);
  EXPECT_EQ(AlignedRange(time, 240 * kHour).start, 1'699'315'200'000'000'000);
  EXPECT_EQ(AlignedRange(time, 5 * kHour).start, 1'699'999'200'000'000'000);
  EXPECT_EQ(AlignedRange(0, 168 * kHour), (TimeRange{-3 * kDay, 4 * kDay}));
  EXPECT_EQ(AlignedRange(-1, kHour), (TimeRange{-kHour, 0}));
}

TEST(ShardGroupRules, ClampsAtBothEndsOfTime) {
  EXPECT_EQ(AlignedRange(-9'223'372'036'854'775'806, 168 * kHour),
            (TimeRange{kMinTime, -9'222'854'400'000'000'000}));
  EXPECT_EQ(AlignedRange(kMinTime, kMaxTime).start, kMinTime);
  EXPECT_EQ(AlignedRange(kMaxTime, 168 * kHour).end, kMaxTime);
  EXPECT_EQ(AlignedRange(kMaxPointTime, kHour).end, kMaxTime);
  EXPECT_EQ(AlignedRange(kMaxTime, 0), (TimeRange{kMaxTime, kMaxTime}));
  EXPECT_EQ(AlignedRange(7, -5), (TimeRange{7, 2}));
  EXPECT_EQ(AlignedRange(kMinTime, -5), (TimeRange{kMinTime, kMinTime}));
}

ShardGroup Group(std::uint64_t id, UnixNanos start, UnixNanos end) {
  ShardGroup group;
  group.id = ShardGroupId(id);
  group.start_time = start;
  group.end_time = end;
  return group;
}

TEST(ShardGroupRules, FreeRangeKeepsClearOfLiveGroupsOnly) {
  ShardGroup truncated = Group(1, 0, 100);
  truncated.truncated_at = 40;
  ShardGroup deleted = Group(2, 50, 60);
  deleted.deleted_at = 1;
  const ShardGroups groups = MakeShardGroups({truncated, deleted, Group(3, 80, 90)});
  EXPECT_EQ(FreeRangeAround(groups, 55, {0, 100}), (TimeRange{40, 80}));
  EXPECT_EQ(FreeRangeAround(groups, 95, {0, 100}), (TimeRange{90, 100}));
  EXPECT_EQ(FreeRangeAround(ShardGroups(), 55, {0, 100}), (TimeRange{0, 100}));
}

TEST(ShardOwners, AreTheListThatTheyWereMadeOf) {
  const ShardOwner usual{NodeId(7), {}};
  const ShardOwner large{NodeId(std::uint64_t{1} << 21), {}};
  const ShardOwner with_more{NodeId(7), UnknownFields("x")};
  const std::vector<std::vector<ShardOwner>> lists = {
      {},
      {usual},
      {usual, {NodeId(9), {}}, usual},
      {usual, usual, usual, usual},
      {{NodeId(), {}}},
      {usual, {NodeId(), {}}, usual},
      {{NodeId((std::uint64_t{1} << 21) - 1), {}}, usual},
      {large, usual},
      {with_more},
  };
  for (const auto& list : lists) {
    const ShardOwners owners(list);
    EXPECT_EQ(owners.list(), list);
    EXPECT_EQ(owners.size(), list.size());
    EXPECT_EQ(owners.empty(), list.empty());
    for (const ShardOwner& owner : list) EXPECT_TRUE(owners.Contains(owner.node_id));
    EXPECT_FALSE(owners.Contains(NodeId(8)));
    for (const auto& other : lists) EXPECT_EQ(owners == ShardOwners(other), &list == &other);
  }
}

std::vector<std::vector<std::uint64_t>> Owners(std::size_t shards, std::size_t replicas,
                                               std::size_t cursor) {
  std::vector<Node> nodes;
  for (const std::uint64_t id : {2U, 3U, 4U}) nodes.push_back(Node{NodeId(id), "", "", {}});
  std::vector<std::vector<std::uint64_t>> ids;
  for (const auto& owners : SpreadOwners(nodes, shards, replicas, cursor)) {
    ids.emplace_back();
    for (const ShardOwner& owner : owners) ids.back().push_back(owner.node_id.value());
  }
  return ids;
}

TEST(ShardGroupRules, OwnersGoRoundFromTheCursor) {
  using Ids = std::vector<std::vector<std::uint64_t>>;
  EXPECT_EQ(Owners(1, 3, 7 % 3), (Ids{{3, 4, 2}}));
  EXPECT_EQ(Owners(3, 2, 9 % 3), (Ids{{2, 3}, {4, 2}, {3, 4}}));
}

TEST(SubscriptionUrl, Accepts) {
  for (const std::string url : {"udp://h:9",
                                "http://h:1",
                                "https://h:65535",
                                "HTTP://h:1",
                                "http://:80",
                                "http://h:99999",
                                "http://h:00080",
                                "http://h:0",
                                "http://u:p@h:80",
                                "http://h:80/path?q=1#f",
                                "http://h:80?x",
                                "http://[::1]:80",
                                "http://[fe80::1%25en0]:80",
                                "http://[fe80::1%25e%6e0]:80",
                                "udp://h:1/",
                                "http://h:80/a b",
                                "http://u@v@h:80",
                                "http://h:80?%zz",
                                "http://h:80/#a\tb",
                                "http://h%C3%A9:80",
                                "https://h:443/a%20b",
                                "http://h\xc3\xa9:80"}) {
    EXPECT_TRUE(IsSubscriptionUrl(url)) << url;
  }
}

TEST(SubscriptionUrl, Rejects) {
  for (const std::string url : {"",
                                "h:80",
                                "h",
                                "http://h",
                                "http://h:",
                                "ftp://h:21",
                                "://h:1",
                                "http//h:1",
                                "http:/h:1",
                                "http:h:1",
                                "http://h:port",
                                "http://h:1:2",
                                "http://[::1]",
                                "http://::1:80",
                                "http://[::1",
                                "http://h h:1",
                                "http://h:-1",
                                "http://h:+1",
                                "http://h:1\n",
                                "\x7fhttp://h:1",
                                " http://h:1",
                                "http://%zz:1",
                                "http://%41:80",
                                "http://h:80/%zz",
                                "http://h:80#%z",
                                "http://",
                                "//h:1",
                                "unix:///x/y",
                                "http://u%zz@h:80",
                                "http://u[@h:80",
                                "http://[[::1]:80",
                                "http://a[b]:80",
                                "1http://h:1",
                                "http://[::1]x:80",
                                "http://[fe80::1%25%2f]:80",
                                "http://[fe80::1%25%C3%A9]:80",
                                "http://h:%31"}) {
    EXPECT_FALSE(IsSubscriptionUrl(url)) << url;
  }
}

TEST(LowerCase, MapsCodePointByCodePoint) {
  for (const auto& [a, b] :
       std::vector<std::pair<std::string, std::string>>{{"ÀÉÎ", "àéî"},
                                                        {"ΣΑΣ", "σασ"},
                                                        {"ẞ", "ß"},
                                                        {"\u212A", "k"},
                                                        {"\u212B", "å"},
                                                        {"\u2126", "ω"},
                                                        {"Ǆ", "ǆ"},
                                                        {"ǅ", "ǆ"},
                                                        {"İ", "i"},
                                                        {"ＡＢ", "ａｂ"},
                                                        {"𐐀", "𐐨"},
                                                        {"Ꭰ", "ꭰ"},
                                                        {"Ა", "ა"},
                                                        {"Ⴀ", "ⴀ"},
                                                        {"ᾈ", "ᾀ"},
                                                        {"SELECT 1", "select 1"}}) {
    EXPECT_TRUE(EqualInLowerCase(a, b)) << a << " " << b;
  }
  for (const auto& [a, b] : std::vector<std::pair<std::string, std::string>>{{"ΣΑΣ", "σας"},
                                                                             {"ſ", "s"},
                                                                             {"straße", "STRASSE"},
                                                                             {"ı", "I"},
                                                                             {"é", "e\u0301"},
                                                                             {"ﬁ", "FI"},
                                                                             {"İ", "i\u0307"},
                                                                             {"a", "a "},
                                                                             {"", "a"}}) {
    EXPECT_FALSE(EqualInLowerCase(a, b)) << a << " " << b;
  }
}

TEST(LowerCase, TakesEachInvalidByteForTheReplacementCharacter) {
  EXPECT_TRUE(EqualInLowerCase("a\xff", "A\xfe"));
  EXPECT_TRUE(EqualInLowerCase("\xff", "\uFFFD"));
  EXPECT_TRUE(EqualInLowerCase("\xed\xa0\x80", "\uFFFD\uFFFD\uFFFD")) << "a surrogate";
  EXPECT_TRUE(EqualInLowerCase("\xc0\x80", "\uFFFD\uFFFD")) << "overlong";
  EXPECT_TRUE(EqualInLowerCase("\xf4\x90\x80\x80", "\uFFFD\uFFFD\uFFFD\uFFFD")) << "too large";
  EXPECT_TRUE(EqualInLowerCase("\xe2\x82", "\xff\xff")) << "cut short";
  EXPECT_FALSE(EqualInLowerCase("\xff", "\xff\xff"));
}

}  // namespace
}  // namespace almanac::model
