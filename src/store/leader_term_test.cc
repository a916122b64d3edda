// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// When a leader's term begins and ends, and what happens to its state.
#include "store/leader_term.h"

#include <gtest/gtest.h>

#include "testing/manual_clock.h"
#include "testing/single_node_consensus.h"

namespace almanac::store {
namespace {

struct TermWatchTest : ::testing::Test {
  TermWatchTest() { store.Attach(consensus); }

  testing::ManualClock clock;
  SeededRandom random{1};
  Store store{{}, clock, random};
  TermWatch terms{store, clock};
  std::shared_ptr<testing::SingleNodeConsensus> consensus =
      std::make_shared<testing::SingleNodeConsensus>(RaftId(1), store);
};

TEST_F(TermWatchTest, ATermKeepsOneStateOfEachType) {
  EXPECT_EQ(terms.current(), nullptr);
  consensus->BecomeLeader();
  EXPECT_EQ(*terms.current()->Keep<int>(1), 1);
  EXPECT_EQ(*terms.current()->Keep<char>('a'), 'a');
  store.OnLeadership(consensus->leadership());
  EXPECT_EQ(*terms.current()->Keep<int>(2), 1);
}

TEST_F(TermWatchTest, ATermThatIsLostAndRegainedAtOnceIsANewOne) {
  consensus->BecomeLeader();
  const Instant began_at = terms.current()->began_at();
  const std::stop_token stop = terms.current()->stop();
  const std::weak_ptr<int> state = terms.current()->Keep<int>(1);
  consensus->LoseLeadership();
  EXPECT_TRUE(stop.stop_requested());
  consensus->BecomeLeader();
  EXPECT_GT(terms.current()->began_at(), began_at);
  EXPECT_EQ(*terms.current()->Keep<int>(2), 2);
  EXPECT_FALSE(state.expired()) << "the raft loop must not free it";
  terms.Tick();
  EXPECT_TRUE(state.expired());
}

TEST_F(TermWatchTest, ATermEndsWithoutAnAnnouncementIfConsensusStopsServing) {
  consensus->BecomeLeader();
  const auto first = terms.current();
  store.Detach();
  EXPECT_EQ(terms.current(), nullptr);
  EXPECT_TRUE(first->stop().stop_requested());
  store.Attach(consensus);
  EXPECT_NE(terms.current(), nullptr);
  EXPECT_NE(terms.current(), first);
}

TEST_F(TermWatchTest, NoTermBeginsAfterStop) {
  consensus->BecomeLeader();
  const std::weak_ptr<LeaderTerm> term = terms.current();
  terms.Stop();
  EXPECT_TRUE(term.expired());
  EXPECT_EQ(terms.current(), nullptr);
}

}  // namespace
}  // namespace almanac::store
