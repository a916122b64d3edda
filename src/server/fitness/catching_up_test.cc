// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include "model/apply/apply.h"
#include "server/census/catch_up_watch.h"
#include "server/census/queue_watch.h"
#include "server/fitness/standing.h"

namespace almanac::server {
namespace {

/// Node 2 has returned, and node 1 may have a queue for it. Both own shard 1.
class CatchingUp : public ::testing::Test {
 protected:
  CatchingUp() {
    for (const model::Command& command : std::vector<model::Command>{
             model::CreateDataNode{"a", "a"}, model::CreateDataNode{"b", "b"},
             model::CreateDatabase{"db", model::RetentionPolicySpec{"rp", 0, 0, 2}},
             model::CreateShardGroup{"db", "rp", 0}}) {
      cluster_ = model::Apply(cluster_, command, {}).next;
    }
  }

  /// The report after node 1 was read at `read_at`. Its queue still takes writes if it is pending.
  CensusReport Report(Instant read_at, std::uint64_t bytes_read, bool is_pending = true) {
    NodeActivity activity{read_at};
    const std::pair queue(NodeId(2), ShardId(1));
    activity.statistics.handoff.queues[queue] = {
        .failed = failures_, .bytes_read = bytes_read, .disk_bytes = 1000 + bytes_read};
    if (is_pending) activity.pending.insert(queue);
    CensusReport report{
        cluster_, {DataNodeReport(), DataNodeReport()}, nullptr, std::max(read_at, returned_at_)};
    report.nodes[0].node.id = NodeId(1);
    report.nodes[1].node.id = NodeId(2);
    report.nodes[1].presence.returned_at = returned_at_;
    report.nodes[1].activity = std::make_shared<const NodeActivity>(NodeActivity{own_read_at_});
    NodeActivity watched = activity;
    static_cast<void>(queues_.Observe(report, &watched));
    activity.untried = watched.untried;
    report.nodes[0].activity = std::make_shared<const NodeActivity>(activity);
    if (read_at < leads_since_) report.nodes[0].activity = nullptr;  // As ActivityWatch does.
    if (has_new_node_) report.nodes.emplace_back().node.id = NodeId(3);
    report.leads_since = leads_since_;
    watch_.Fill(&report);
    return report;
  }

  const Instant returned_at_ = Instant() + std::chrono::hours(1);
  Instant own_read_at_ = returned_at_;  ///< When node 2 was read.
  std::shared_ptr<const model::Cluster> cluster_ = model::EmptyCluster();
  std::uint64_t failures_ = 1;
  bool has_new_node_ = false;
  Instant leads_since_;
  QueueWatch queues_;
  CatchUpWatch watch_;
};

TEST_F(CatchingUp, LastsUntilTheBytesThatWereQueuedAtTheReturnAreDelivered) {
  const std::chrono::seconds second(1);
  EXPECT_TRUE(Report(returned_at_ - second, 0, false).nodes[1].is_catching_up) << "an old reading";
  const CensusReport behind = Report(returned_at_, 0);
  EXPECT_EQ(fitness::TallyShards(behind).fewest_replicas, 1U);
  EXPECT_EQ(fitness::TallyShards(behind).under_replicated, 1U);
  EXPECT_TRUE(Report(returned_at_ + second, 999).nodes[1].is_catching_up);
  const CensusReport complete = Report(returned_at_ + 2 * second, 1000);
  EXPECT_FALSE(complete.nodes[1].is_catching_up);
  EXPECT_EQ(fitness::TallyShards(complete).fewest_replicas, 2U);
}

TEST_F(CatchingUp, EndsAtOnceIfNothingIsQueued) {
  EXPECT_FALSE(Report(returned_at_, 0, false).nodes[1].is_catching_up);
}

TEST_F(CatchingUp, LastsUntilTheReturnedNodeHasBeenReadToo) {
  own_read_at_ = returned_at_ - std::chrono::seconds(1);
  EXPECT_TRUE(Report(returned_at_, 0, false).nodes[1].is_catching_up);
  own_read_at_ = returned_at_;
  EXPECT_FALSE(Report(returned_at_, 0, false).nodes[1].is_catching_up);
}

TEST_F(CatchingUp, DoesNotBeginAgainForTheUnreadQueuesOfANewNode) {
  EXPECT_FALSE(Report(returned_at_, 0, false).nodes[1].is_catching_up);
  has_new_node_ = true;
  EXPECT_FALSE(Report(returned_at_ + std::chrono::minutes(1), 0, false).nodes[1].is_catching_up);
}

TEST_F(CatchingUp, UnderANewLeaderBeginsOnlyWithAQueueThatItHasRead) {
  leads_since_ = returned_at_ + std::chrono::minutes(1);
  EXPECT_FALSE(Report(returned_at_ - std::chrono::seconds(1), 0).nodes[1].is_catching_up);
  EXPECT_TRUE(Report(leads_since_, 0).nodes[1].is_catching_up);
}

TEST_F(CatchingUp, AServerThatLeadsAgainIgnoresTheQueuesOfItsEarlierTerm) {
  EXPECT_TRUE(Report(returned_at_, 0).nodes[1].is_catching_up);
  leads_since_ = returned_at_ + std::chrono::minutes(1);
  EXPECT_FALSE(Report(returned_at_, 0).nodes[1].is_catching_up);
  EXPECT_TRUE(Report(leads_since_, 0).nodes[1].is_catching_up);
}

TEST_F(CatchingUp, EndsIfAQueueThatWasOpenedAgainIsNeverTried) {
  failures_ = 0;
  const auto is_behind_after = [&](int seconds) {
    return Report(returned_at_ + std::chrono::seconds(seconds), 0, false).nodes[1].is_catching_up;
  };
  EXPECT_TRUE(is_behind_after(0));
  EXPECT_TRUE(is_behind_after(14));
  EXPECT_FALSE(is_behind_after(15));
}

TEST_F(CatchingUp, KeepsClientsAwayOnlyForAStatedTime) {
  EXPECT_TRUE(IsHeldForCatchUp(Report(returned_at_, 0).nodes[1], returned_at_));
  const CensusReport late = Report(returned_at_ + kCatchUpMax, 0);
  EXPECT_TRUE(late.nodes[1].is_catching_up);
  EXPECT_FALSE(IsHeldForCatchUp(late.nodes[1], late.taken_at));
}

}  // namespace
}  // namespace almanac::server
