// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Whom a member asks, and for how long, when some of the others hang.
//
// Layer: server/membership (test).
#include "server/membership/peer/asking.h"

#include <gtest/gtest.h>

#include "testing/manual_clock.h"

namespace almanac::server {
namespace {

using Addresses = std::vector<std::string>;

const std::vector<MemberAddress> kMembers = {
    {RaftId(1), "n1", ""}, {RaftId(2), "n2", ""}, {RaftId(3), "n3", ""}, {RaftId(4), "n4", ""}};

TEST(Asking, TheLeaderFirstThenAnotherOneEachTurn) {
  EXPECT_EQ(WhomToAsk(kMembers, "n1", "n3", 0), (Addresses{"n3", "n2", "n4"}));
  EXPECT_EQ(WhomToAsk(kMembers, "n1", "n3", 1), (Addresses{"n3", "n4", "n2"}));
  EXPECT_EQ(WhomToAsk(kMembers, "n1", "", 1), (Addresses{"n3", "n4", "n2"}));
  EXPECT_EQ(WhomToAsk(kMembers, "n1", "n1", 3), (Addresses{"n2", "n3", "n4"}));
  EXPECT_EQ(WhomToAsk({}, "n1", "", 3), Addresses{});
}

TEST(Asking, OneWhoHangsLeavesTimeForTheOthers) {
  testing::ManualClock clock;
  const Deadline deadline = clock.Now() + std::chrono::seconds(6);
  Addresses answered;
  AskInTurn(clock, deadline, {"hangs", "quick", "hangs too", "knows", "is not asked"},
            [&](const std::string& address, Deadline until) {
              EXPECT_GT(until, clock.Now()) << address << " has no time at all";
              EXPECT_LE(until, deadline);
              if (address.starts_with("hangs")) {
                clock.Advance(until - clock.Now());
                return false;
              }
              answered.push_back(address);
              return address == "knows";
            });
  EXPECT_EQ(answered, (Addresses{"quick", "knows"}));
  EXPECT_LT(clock.Now(), deadline);
}

}  // namespace
}  // namespace almanac::server
