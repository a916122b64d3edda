// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/losses/handoff_losses.h"

#include <algorithm>

#include <gtest/gtest.h>

#include "model/conditions/observations.h"
#include "supervisor/losses/loss_signs.h"

namespace almanac::supervisor {
namespace {

using namespace std::chrono_literals;

/// Node 1 queues the writes to shard 7 for node 2, which is down. Each write has 1,000 bytes.
class HandoffLossesTest : public ::testing::Test {
 protected:
  static constexpr NodeId kSender{1};
  static constexpr NodeId kTarget{2};
  static constexpr ShardId kShard{7};
  static constexpr QueueKey kQueue{kTarget, kShard};
  static constexpr std::uint64_t kBytes = 1000;

  HandoffLossesTest() {
    report_.nodes.resize(2);
    report_.nodes[0].node.id = kSender;
    target().node.id = kTarget;
    target().state = DataNodeState::kDown;
    model::ShardGroup group;
    group.shards = {{kShard, std::vector<model::ShardOwner>{{kSender, {}}, {kTarget, {}}}, {}}};
    model::RetentionPolicy policy;
    policy.shard_groups = model::MakeShardGroups({group});
    model::Database database;
    database.retention_policies = model::NamedList<model::RetentionPolicy>::FromVector({policy});
    model::PublicState state = model::EmptyCluster()->public_state();
    state.databases = model::NamedList<model::Database>::FromVector({database});
    report_.cluster =
        std::make_shared<const model::Cluster>(state, model::EmptyCluster()->private_state());
  }

  DataNodeReport& target() { return report_.nodes[1]; }
  datanode::Deliveries& queue() {
    return sender_.handoff.queues.try_emplace(kQueue, datanode::Deliveries{.disk_bytes = 8})
        .first->second;
  }

  void Count(std::uint64_t writes) {
    sender_.handoff_writes += writes;
    queue().writes += writes;
    queue().points_written += writes;
    queue().bytes_written += writes * kBytes;
  }
  void Store(std::uint64_t writes) { queue().disk_bytes += writes * (kBytes + 8); }
  void Append(std::uint64_t writes) {
    Count(writes);
    Store(writes);
  }
  void Deliver(std::uint64_t writes) {
    queue().succeeded += writes;
    queue().points_read += writes;
    queue().bytes_read += writes * kBytes;
    target_.shards[kShard].points += writes;
  }
  void Purge() { sender_.handoff.queues.clear(); }
  void RestartSender() {
    has_restarted_ = true;
    sender_.handoff_writes = 0;
    queue() = {.disk_bytes = queue().disk_bytes};
  }
  void Return() {
    target().state = DataNodeState::kUp;
    target().presence.returned_at = now_ + 1s;
  }
  /// The next leader finds that the sender owes the shard.
  void ElectWithDebt(std::vector<ShardId> shards = {kShard}) {
    auto observations = std::make_shared<model::Observations>();
    observations->absences = {{kTarget, 1, 2, 0, {{kSender, {}, std::move(shards)}}}};
    model::PrivateState state = report_.cluster->private_state();
    state.observations = observations;
    report_.cluster =
        std::make_shared<const model::Cluster>(report_.cluster->public_state(), state);
    readings_ = {};
  }

  /// Reads both nodes 9 s later, and returns whether the target's copy is doubted anew.
  bool Read() {
    report_.taken_at = now_ += 9s;
    const bool is_down = target().state == DataNodeState::kDown;
    if (is_down && sender_.handoff.queues.contains(kQueue)) ++queue().failed;
    report_.nodes[0].listing = std::make_shared<const ShardListing>(
        ShardListing{.copies = {{.shard = kShard, .seen_since = now_, .is_hot = true}},
                     .asked_at = now_,
                     .cluster = report_.cluster});
    watch_.Observe(&readings_, kSender, sender_,
                   {now_, {}, {}, std::exchange(has_restarted_, false)}, report_);
    if (!is_down) watch_.Observe(&readings_, kTarget, target_, {now_, {}, {}}, report_);
    watch_.Fill(&readings_, &report_);
    return std::ranges::any_of(report_.missed_writes, [](const MissedWrite& write) {
      return write.shard == kShard && write.node == kTarget;
    });
  }

  LossSigns watch_;
  LossSigns::Readings readings_;
  CensusReport report_;
  Instant now_ = Instant() + 1h;
  datanode::NodeStatistics sender_{{datanode::HandoffQueues::State::kListed, {}, ""}};
  datanode::NodeStatistics target_ = sender_;
  bool has_restarted_ = false;
};

TEST_F(HandoffLossesTest, AFullVolumeIsReportedAgainOnlyIfItLosesMore) {
  Append(10);
  Count(2);
  EXPECT_FALSE(Read()) << "the writes may be on their way to the disk";
  EXPECT_TRUE(Read());
  EXPECT_FALSE(Read());
  Count(1);
  EXPECT_FALSE(Read());
  EXPECT_TRUE(Read());
  Return();
  Deliver(10);
  EXPECT_FALSE(Read());
  EXPECT_TRUE(report_.nodes[0].activity->pending.empty());
  for (int i = 0; i < 3; ++i) EXPECT_FALSE(Read());
  Purge();
  EXPECT_FALSE(Read());
}

TEST_F(HandoffLossesTest, LaterWritesAndTheirDeliveryHideNoSmallLoss) {
  Append(1);
  EXPECT_FALSE(Read());
  Count(1);
  Append(200);
  EXPECT_FALSE(Read());
  Append(200);
  EXPECT_FALSE(Read());
  Return();
  Deliver(401);
  EXPECT_TRUE(Read());
}

TEST_F(HandoffLossesTest, WritesInFlightAreNoLoss) {
  for (std::uint64_t writes = 1; writes < 20; ++writes) {
    Count(writes);
    EXPECT_FALSE(Read());
    Store(writes);
  }
  EXPECT_FALSE(Read());
}

TEST_F(HandoffLossesTest, ADroppedWriteIsNotAlsoReportedForItsBytes) {
  Append(10);
  EXPECT_FALSE(Read());
  Count(2);
  queue().dropped = 2;
  EXPECT_TRUE(Read());
  for (int i = 0; i < 3; ++i) EXPECT_FALSE(Read());
}

TEST_F(HandoffLossesTest, BytesFromBeforeARestartHideNoLoss) {
  Append(1000);
  EXPECT_FALSE(Read());
  RestartSender();
  EXPECT_FALSE(Read());
  Count(1);
  EXPECT_FALSE(Read());
  EXPECT_TRUE(Read());
}

TEST_F(HandoffLossesTest, OnlyADeliveryMayShrinkAQueue) {
  Append(1000);
  EXPECT_FALSE(Read());
  Deliver(500);
  queue().disk_bytes -= 400 * (kBytes + 8);
  EXPECT_FALSE(Read());
  EXPECT_FALSE(Read());
  queue().disk_bytes -= kBytes;
  EXPECT_TRUE(Read());
  RestartSender();
  queue().disk_bytes -= kBytes;
  EXPECT_TRUE(Read());
}

TEST_F(HandoffLossesTest, AnEmptyQueueAfterARestartWasDeliveredOnlyIfItHasItsSize) {
  for (const bool is_cut : {false, true}) {
    Append(10);
    EXPECT_FALSE(Read());
    RestartSender();
    sender_.empty_queues[kQueue] = is_cut ? 8 : queue().disk_bytes;
    Purge();
    EXPECT_EQ(Read(), is_cut);
    sender_.empty_queues.clear();
  }
}

TEST_F(HandoffLossesTest, AQueueThatCannotBeCreatedIsFound) {
  sender_.handoff_writes = 50;
  for (int i = 0; i < 3; ++i) EXPECT_FALSE(Read()) << "earlier queues have been purged";
  ++sender_.handoff_writes;
  EXPECT_FALSE(Read());
  EXPECT_TRUE(Read());
  EXPECT_FALSE(Read());
  Return();
  sender_.handoff_writes += 5;
  for (int i = 0; i < 3; ++i) EXPECT_FALSE(Read()) << "a queue has come and gone";
}

TEST_F(HandoffLossesTest, AQueueThatEndsAfterItsTargetHasLeftAgainIsDoubted) {
  for (const bool is_replaced : {false, true}) {
    for (const bool is_back : {false, true}) {
      readings_ = {};
      Purge();
      Return();
      Append(10);
      Deliver(3);
      EXPECT_FALSE(Read());
      Purge();
      if (is_replaced) Append(20);
      target().state = DataNodeState::kDown;
      if (is_back) Return();
      EXPECT_TRUE(Read());
    }
  }
}

TEST_F(HandoffLossesTest, AQueueThatEndsInARestartIsDoubted) {
  Return();
  Append(10);
  EXPECT_FALSE(Read());
  RestartSender();
  Purge();
  EXPECT_TRUE(Read());
}

TEST_F(HandoffLossesTest, ThePurgeOfADeliveredQueueIsNoLoss) {
  Append(10);
  EXPECT_FALSE(Read());
  Return();
  Deliver(10);
  Purge();
  EXPECT_FALSE(Read()) << "right after the return";
  Append(10);
  EXPECT_FALSE(Read());
  Deliver(10);
  Purge();
  EXPECT_FALSE(Read()) << "while the target has stayed";
  Append(10);
  Deliver(10);
  EXPECT_FALSE(Read());
  target().state = DataNodeState::kDown;
  Purge();
  EXPECT_FALSE(Read()) << "after a reading that showed it empty";
}

TEST_F(HandoffLossesTest, AQueueThatIsReadDuringItsPurgeHasLostOnlyWhatItHasNotDelivered) {
  for (const std::uint64_t delivered : {10U, 9U}) {
    target().state = DataNodeState::kDown;
    Append(10);
    EXPECT_FALSE(Read());
    Return();
    Deliver(delivered);
    EXPECT_FALSE(Read());
    queue().disk_bytes = 0;
    EXPECT_EQ(Read(), delivered < 10);
    Purge();
    static_cast<void>(Read());
  }
}

TEST_F(HandoffLossesTest, AProcessThatNoPingHasSeenCannotHaveTakenAQueue) {
  Append(10);
  EXPECT_FALSE(Read());
  Purge();
  Return();
  EXPECT_FALSE(Read()) << "the target's reading may precede the delivery";
  EXPECT_TRUE(target().behind.contains(kShard));
  EXPECT_TRUE(Read()) << "the present process has stored nothing";
}

TEST_F(HandoffLossesTest, ThePointsOfAProcessThatStartedAfterAQueueEndedProveNothing) {
  Append(10);
  EXPECT_FALSE(Read());
  Purge();
  EXPECT_FALSE(Read());
  Return();
  target().presence.start.after = now_ + 1s;
  target_.shards[kShard].points = 50;
  EXPECT_TRUE(Read());
}

TEST_F(HandoffLossesTest, AQueueThatEndsWhileItsTargetSeemsDownAwaitsTheNextPings) {
  for (const bool has_returned : {false, true}) {
    Append(10);
    EXPECT_FALSE(Read());
    Deliver(10);
    Purge();
    EXPECT_FALSE(Read());
    if (has_returned) Return();
    EXPECT_FALSE(Read());
    EXPECT_EQ(Read(), !has_returned);
  }
}

TEST_F(HandoffLossesTest, AQueueThatEndsWithASkippedWriteIsDoubted) {
  Return();
  Append(10);
  Deliver(9);
  for (int i = 0; i < 3; ++i) EXPECT_FALSE(Read());
  Purge();
  EXPECT_TRUE(Read());
}

TEST_F(HandoffLossesTest, AQueueThatEndsBeforeItsExcessIsConfirmedIsDoubted) {
  Return();
  Append(10);
  Count(5);
  EXPECT_FALSE(Read());
  Deliver(10);
  Purge();
  EXPECT_TRUE(Read());
}

TEST_F(HandoffLossesTest, ANewLeaderKnowsTheQueuesOfTheRecord) {
  Append(10);
  ElectWithDebt();
  EXPECT_FALSE(Read()) << "the sender has purged nothing";
  Purge();
  Append(1);
  ElectWithDebt();
  EXPECT_TRUE(Read());
  Purge();
  ElectWithDebt();
  EXPECT_TRUE(Read());
  Return();
  ElectWithDebt();
  EXPECT_FALSE(Read()) << "the target has stayed";
  ElectWithDebt();
  has_restarted_ = true;
  EXPECT_FALSE(Read()) << "the sender may have restarted long ago";
  ElectWithDebt();
  report_.nodes[0].presence.has_left = has_restarted_ = true;
  EXPECT_TRUE(Read());
}

TEST_F(HandoffLossesTest, ANewLeaderSuspectsASenderThatWasNotReadBetweenTwoAbsences) {
  Append(10);
  ElectWithDebt({});
  EXPECT_FALSE(Read()) << "the sender has purged nothing";
  Purge();
  ElectWithDebt({});
  EXPECT_TRUE(Read());
  Return();
  ElectWithDebt({});
  EXPECT_FALSE(Read()) << "the target has stayed";
}

TEST_F(HandoffLossesTest, ReadingsThatAreNotPeriodicDoubtNoEnd) {
  watch_ = LossSigns(/*is_periodic=*/false);
  Append(10);
  EXPECT_FALSE(Read());
  Purge();
  for (int i = 0; i < 3; ++i) EXPECT_FALSE(Read());
}

}  // namespace
}  // namespace almanac::supervisor
