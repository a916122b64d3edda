// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/clock_votes.h"

#include <gtest/gtest.h>

#include <chrono>
#include <string_view>

namespace almanac::server {
namespace {

constexpr model::UnixNanos kVotedExpiry = Duration(std::chrono::hours(1000)).count();

/// Each letter is a process on the host of that name. A capital has passed the expiry.
bool VoteOnExpiry(std::string_view servers, std::string_view data_nodes, std::size_t voters = 3) {
  const auto read = [](char letter) {
    const bool has_passed = letter < 'a';
    return ClockReading{std::to_string(letter - (has_passed ? 'A' : 'a')),
                        WallTime{has_passed ? kVotedExpiry : 0}};
  };
  HostClocks clocks{.voters = voters};
  for (const char letter : servers) clocks.servers.push_back(read(letter));
  for (const char letter : data_nodes)
    clocks.data_nodes.emplace(NodeId(clocks.data_nodes.size()), read(letter));
  return HasExpiredForMostHosts(clocks, kVotedExpiry, Instant());
}

TEST(ExpiryVote, OneHostHasOneVote) {
  EXPECT_FALSE(VoteOnExpiry("Abc", "AAAA"));
  EXPECT_FALSE(VoteOnExpiry("A", "Ab", 1));
  EXPECT_TRUE(VoteOnExpiry("aBC", "aaaa"));
  EXPECT_FALSE(VoteOnExpiry("aaa", "A"));
}

TEST(ExpiryVote, HostsThatAreDownHaveNone) {
  EXPECT_TRUE(VoteOnExpiry("AB", "A"));
  EXPECT_TRUE(VoteOnExpiry("A", "A", 1));
  EXPECT_TRUE(VoteOnExpiry("AA", "A"));
  EXPECT_FALSE(VoteOnExpiry("A", "A")) << "another server must be running";
}

TEST(ExpiryVote, AReadingAgesAndHasFiveMinutesOfTolerance) {
  const Instant read_at = Instant() + std::chrono::hours(1);
  const WallTime shown{kVotedExpiry - Duration(std::chrono::minutes(6)).count()};
  const HostClocks clocks{{{"a", shown, read_at}}, 1};
  EXPECT_FALSE(HasExpiredForMostHosts(clocks, kVotedExpiry, read_at + std::chrono::seconds(59)));
  EXPECT_TRUE(HasExpiredForMostHosts(clocks, kVotedExpiry, read_at + std::chrono::seconds(61)));
}

TEST(WrongClocks, AreAnHourOffMostHostsAndATieNamesNone) {
  using std::chrono::minutes;
  const auto at = [](const char* host, int time) {
    return ClockReading{host, {Duration(minutes(time)).count()}};
  };
  HostClocks clocks{
      {at("a", 1000), at("b", 940)}, 3, {{NodeId(1), at("a", 1000)}, {NodeId(2), at("b", 940)}}};
  EXPECT_TRUE(FindWrongClocks(clocks).empty());
  clocks.servers.push_back(at("c", 941));
  EXPECT_TRUE(FindWrongClocks(clocks).empty());
  clocks.servers.back() = at("c", 939);
  EXPECT_EQ(FindWrongClocks(clocks), (std::map<NodeId, Duration>{{NodeId(1), minutes(60)}}));
  clocks.servers.back() = at("c", 1001);
  EXPECT_EQ(FindWrongClocks(clocks), (std::map<NodeId, Duration>{{NodeId(2), minutes(-60)}}));
}

}  // namespace
}  // namespace almanac::server
