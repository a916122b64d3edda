// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/census/handoff_watch.h"

#include <gtest/gtest.h>

namespace almanac::server {
namespace {

using namespace std::chrono_literals;

/// Node 1 has a queue for node 2, and is listed every 10 s.
class HandoffWatchTest : public ::testing::Test {
 protected:
  HandoffWatchTest() {
    report_.nodes.resize(2);
    report_.nodes[0].node.id = NodeId(1);
    target().node.id = NodeId(2);
  }

  DataNodeReport& target() { return report_.nodes[1]; }

  /// Whether the last of these listings finds the queue stalled. Each adds `step`.
  bool IsStalledAfter(int listings, datanode::Deliveries step) {
    HandoffFaults faults;
    for (int i = 0; i < listings; ++i) {
      now_ += 10s;
      total_ = {total_.succeeded + step.succeeded, total_.failed + step.failed};
      const datanode::HandoffQueues queues{
          datanode::HandoffQueues::State::kListed, {{{NodeId(2), ShardId(7)}, total_}}, ""};
      faults = watch_.Observe({{NodeId(1), queues}}, report_, now_);
    }
    return faults.stalled.contains({NodeId(1), NodeId(2)});
  }

  HandoffWatch watch_;
  CensusReport report_;
  Instant now_ = Instant() + 1h;
  datanode::Deliveries total_{.succeeded = 5, .failed = 100};
};

TEST_F(HandoffWatchTest, FailuresAloneStallAQueueUntilOneDeliverySucceeds) {
  EXPECT_FALSE(IsStalledAfter(10, {})) << "old failures, of a queue that may be empty";
  EXPECT_FALSE(IsStalledAfter(10, {.succeeded = 1, .failed = 1}));
  EXPECT_FALSE(IsStalledAfter(3, {.failed = 1}));
  EXPECT_TRUE(IsStalledAfter(1, {.failed = 1}));
  EXPECT_FALSE(IsStalledAfter(1, {.succeeded = 1}));
}

TEST_F(HandoffWatchTest, AQueueThatStopsTryingIsNoLongerStalled) {
  ASSERT_TRUE(IsStalledAfter(5, {.failed = 1}));
  EXPECT_TRUE(IsStalledAfter(2, {}));
  EXPECT_FALSE(IsStalledAfter(4, {}));
  EXPECT_FALSE(IsStalledAfter(1, {.failed = 1}));
}

TEST_F(HandoffWatchTest, FailuresDuringAnOutageOfTheTargetDoNotCount) {
  target().state = DataNodeState::kDown;
  EXPECT_FALSE(IsStalledAfter(10, {.failed = 1}));
  target().state = DataNodeState::kUp;
  EXPECT_FALSE(IsStalledAfter(4, {.failed = 1}));
  target().returned_at = now_ + 5s;
  EXPECT_FALSE(IsStalledAfter(4, {.failed = 1}));
  EXPECT_TRUE(IsStalledAfter(1, {.failed = 1}));
}

}  // namespace
}  // namespace almanac::server
