// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include <algorithm>

#include "model/apply/apply.h"
#include "model/conditions/observations.h"
#include "supervisor/census/catch_up_watch.h"
#include "supervisor/census/copy_review.h"
#include "supervisor/census/queue_watch.h"
#include "supervisor/fitness/standing.h"

namespace almanac::supervisor {
namespace {

/// Nodes 1 and 2 own shard 1. Node 2 leaves and returns, and node 3 may have a queue for it.
class CatchingUp : public ::testing::Test {
 protected:
  static constexpr std::pair kQueue{NodeId(2), ShardId(1)};

  explicit CatchingUp(model::FeatureLevel level = model::kSupportedLevel) {
    Commit(model::RaiseFeatureLevel{level});
    Commit(model::CreateDataNode{"a", "a"});
    Commit(model::CreateDataNode{"b", "b"});
    Commit(model::CreateDatabase{"db", model::RetentionPolicySpec{"rp", 0, 0, 2}});
    Commit(model::CreateShardGroup{"db", "rp", 0});
    Commit(model::CreateDataNode{"c", "c"});
    for (const model::Node& node : cluster_->public_state().data_nodes->nodes) {
      nodes_.emplace_back().node = node;
      Commit(model::RecordDisk{node.id, 0, 10});
      Commit(model::NoteFiles{node.id, 10, 1});
    }
    Step();
  }

  void Commit(const model::Command& command) {
    model::EntryContext entry{};
    entry.log_index = index_ = index_.Next();
    const auto applied = model::Apply(cluster_, command, entry);
    ASSERT_TRUE(applied.outcome.ok()) << applied.outcome.error;
    cluster_ = applied.next;
  }
  DataNodeReport& Node(std::size_t number) { return nodes_.at(number - 1); }
  model::Absence Record() const { return model::ObservationsOf(*cluster_).AbsenceOf(NodeId(2)); }

  void Read(DataNodeReport& node, const CensusReport& report) {
    NodeActivity activity{now_};
    activity.statistics.started = WallTime{node.node.id == NodeId(2) ? started_ : 1};
    if (node.node.id == NodeId(3)) {
      if (queue_) activity.statistics.handoff.queues[kQueue] = *queue_;
      static_cast<void>(queues_.Observe(report, &activity));
    }
    node.reading.value = std::make_shared<const datanode::NodeStatistics>(activity.statistics);
    node.activity = std::make_shared<const NodeActivity>(activity);
  }

  /// One round, after `time`. Returns what its report says of node 2.
  const DataNodeReport& Step(Duration time = std::chrono::seconds(1)) {
    now_ += time;
    report_ = {cluster_, nodes_, nullptr, now_};
    report_.taken_at_wall = WallTime{Duration(now_.time_since_epoch()).count()};
    report_.leads_since = leads_ ? leads_since_ : now_;
    for (DataNodeReport& node : nodes_) {
      if (node.state == DataNodeState::kDown) continue;
      node.last_contact = report_.taken_at_wall;
      if (leads_ && !unread_.contains(node.node.id.value())) Read(node, report_);
    }
    report_.nodes = nodes_;
    sightings_.Update(report_, leads_);
    if (!leads_) watch_ = {};
    watch_.Fill(&report_, sightings_);
    if (leads_ && !report_.absences.empty()) {
      Commit(model::NoteCopies{.absences = report_.absences});
      ++entries_;
    }
    return *report_.Find(NodeId(2));
  }

  void Leave(std::size_t number) {
    Node(number).state = DataNodeState::kDown;
    Node(number).down_since = now_;
    Step();
  }
  const DataNodeReport& Return(std::size_t number) {
    Node(number).state = DataNodeState::kUp;
    Node(number).down_since.reset();
    Node(number).presence.returned_at = now_ + Duration(1);
    return Step();
  }
  /// A server that has just started has seen no absence.
  void Elect(bool has_restarted = false) {
    leads_ = true;
    leads_since_ = now_ + Duration(2);
    watch_ = {};
    queues_ = {};
    if (has_restarted) sightings_ = {};
    for (DataNodeReport& node : nodes_) {
      node.activity = nullptr;
      node.reading = {};
      if (has_restarted) node.presence = {};
    }
  }
  void Queue(std::uint64_t written, std::uint64_t read = 0) {
    queue_ = {
        .succeeded = read, .bytes_written = written, .bytes_read = read, .disk_bytes = written};
  }

  std::shared_ptr<const model::Cluster> cluster_ = model::EmptyCluster();
  LogIndex index_;
  Instant now_ = Instant() + std::chrono::hours(1);
  Instant leads_since_ = now_;
  bool leads_ = true;
  std::int64_t started_ = 1;  ///< Of node 2.
  std::vector<DataNodeReport> nodes_;
  std::set<std::uint64_t> unread_;
  std::optional<datanode::Deliveries> queue_;
  int entries_ = 0;
  CensusReport report_;
  QueueWatch queues_;
  AbsenceSightings sightings_;
  CatchUpWatch watch_;
};

TEST_F(CatchingUp, LastsUntilTheBytesThatWereQueuedAtTheReturnAreDelivered) {
  Leave(2);
  Queue(1000);
  EXPECT_TRUE(Return(2).is_catching_up);
  EXPECT_EQ(fitness::TallyShards(report_).under_replicated, 1U);
  EXPECT_EQ(Record().debts, (std::vector<model::Debt>{{NodeId(3), {}, {ShardId(1)}}}));
  Queue(2000, 999);
  EXPECT_TRUE(Step().is_catching_up);
  Queue(3000, 1000);
  EXPECT_FALSE(Step().is_catching_up);
  Step();  // The last report was made before the commit.
  EXPECT_EQ(fitness::TallyShards(report_).fewest_replicas, 2U);
  EXPECT_TRUE(Record().debts.empty());
  EXPECT_EQ(entries_, 3);
}

TEST_F(CatchingUp, LastsUntilTheLeaderHasCommittedItsEnd) {
  Leave(2);
  EXPECT_FALSE(Return(2).is_catching_up);
  report_.review = std::make_shared<const CopyReview>();
  const auto is_barred = [&](const model::Cluster& cluster) {
    const fitness::Judge judge({report_, cluster, report_.taken_at_wall});
    return judge.OfNode(NodeId(2)).Has(fitness::Condition::kCatchingUp);
  };
  EXPECT_TRUE(is_barred(*report_.cluster));
  EXPECT_FALSE(is_barred(*cluster_));
}

TEST_F(CatchingUp, ANewLeaderPrefersTheRecordToItsOlderReportAsAFollower) {
  Leave(2);
  Queue(1000);
  Return(2);
  leads_ = false;
  EXPECT_TRUE(Step().is_catching_up);
  model::Absence closed = Record();
  closed.debts.clear();
  Commit(model::NoteCopies{.absences = {closed}});
  const fitness::Judge judge({report_, *cluster_, report_.taken_at_wall});
  EXPECT_TRUE(
      IsFit(judge.OfShard(ShardId(1)).Find(NodeId(2))->conditions, fitness::Purpose::kRead));
}

TEST_F(CatchingUp, LastsUntilEverySenderAndTheNodeItselfHaveBeenRead) {
  for (const std::uint64_t slow : {1U, 2U, 3U}) {
    Leave(2);
    unread_ = {slow};
    EXPECT_TRUE(Return(2).awaits_queues) << slow;
    unread_.clear();
    EXPECT_FALSE(Step().is_catching_up) << slow;
  }
}

TEST_F(CatchingUp, AHealthyClusterWritesNoEntryAndAnElectionBarsNoNode) {
  Queue(1000);
  for (const bool has_restarted : {false, true}) {
    Elect(has_restarted);
    EXPECT_FALSE(Step().is_catching_up);
  }
  EXPECT_EQ(entries_, 0);
}

TEST_F(CatchingUp, ASettledAbsenceDoesNotBeginAgainUnderTheNextLeader) {
  Leave(2);
  ++started_;
  EXPECT_FALSE(Return(2).is_catching_up);
  Queue(10);
  Elect();
  EXPECT_FALSE(Step().is_catching_up);
}

TEST_F(CatchingUp, AServerThatHasJustStartedContinuesFromTheRecord) {
  Leave(2);
  Queue(1000);
  Return(2);
  Elect(/*has_restarted=*/true);
  unread_ = {1, 2, 3};
  EXPECT_TRUE(IsHeldForCatchUp(Step(), now_));
  unread_.clear();
  EXPECT_TRUE(Step().is_catching_up);
  Queue(1000, 1000);
  EXPECT_FALSE(Step().is_catching_up);
}

TEST_F(CatchingUp, AFollowerMakesUpForAnAbsenceThatItsLeaderHasNotCommitted) {
  leads_ = false;
  Queue(1000);
  EXPECT_TRUE(Return(2).is_catching_up);
  Elect();
  EXPECT_TRUE(Step().is_catching_up);
  EXPECT_FALSE(Record().debts.empty());
}

TEST_F(CatchingUp, AFollowerForgetsAnAbsenceThatOnlyItHasSeen) {
  leads_ = false;
  Queue(1000);
  Return(2);
  EXPECT_FALSE(Step(kAbsenceRecordedWithin).is_catching_up);
  Elect();
  EXPECT_FALSE(Step().is_catching_up);
}

TEST_F(CatchingUp, ANewStartTimeRevealsARestartThatNoServerHasSeen) {
  ++started_;
  Queue(1000);
  Elect(/*has_restarted=*/true);
  EXPECT_TRUE(Step().is_catching_up);
  Queue(1000, 1000);
  EXPECT_FALSE(Step().is_catching_up);
  EXPECT_FALSE(Step().is_catching_up);
}

TEST_F(CatchingUp, ASenderThatCannotBeReadBarsTheNodeOnlyForAStatedTime) {
  Leave(2);
  Leave(3);
  Return(2);
  Elect(/*has_restarted=*/true);
  EXPECT_TRUE(IsHeldForCatchUp(Step(kCatchUpMax / 2), now_));
  EXPECT_EQ(report_.nodes[1].silent_senders, std::vector<std::string>{"c"});
  EXPECT_FALSE(IsHeldForCatchUp(Step(kCatchUpMax / 2), now_));
  EXPECT_EQ(report_.nodes[1].behind, std::set{ShardId(1)});
  Return(3);
  EXPECT_FALSE(Step().is_catching_up);
}

TEST_F(CatchingUp, ANodeThatWasDownThroughoutIsNoSender) {
  Leave(3);
  Step();
  Leave(2);
  EXPECT_FALSE(Return(2).is_catching_up);
}

TEST_F(CatchingUp, ANodeThatHidesItsQueuesIsNoSender) {
  Node(3).hides_statistics = true;
  unread_ = {3};
  Leave(2);
  EXPECT_FALSE(Return(2).is_catching_up);
}

TEST_F(CatchingUp, EndsWhenTheReplicasAreFoundEqualAfterTheReturn) {
  Leave(2);
  Leave(3);
  Return(2);
  for (const std::int64_t later : {-1, 1}) {
    Commit(model::RecordVerdicts{{{ShardId(1), 0, Record().returned_at + later}}});
    EXPECT_EQ(Step().is_catching_up, later < 0);
  }
}

TEST_F(CatchingUp, ARemovedSenderLeavesMissedWrites) {
  Leave(2);
  Queue(1000);
  Return(2);
  nodes_.pop_back();
  EXPECT_FALSE(Step().is_catching_up);
  ASSERT_EQ(report_.missed_writes.size(), 1U);
  EXPECT_EQ(report_.missed_writes[0].node, NodeId(2));
}

TEST_F(CatchingUp, AnEmptiedSenderLeavesMissedWritesOnce) {
  Leave(2);
  Queue(1000);
  Return(2);
  queue_.reset();
  Node(3).is_starting = true;
  EXPECT_TRUE(Step().is_catching_up);
  Node(3).is_starting = false;
  Commit(model::RecordDisk{NodeId(3), 10, 11, model::DiskKind::kNew});
  EXPECT_FALSE(Step().is_catching_up);
  EXPECT_EQ(report_.missed_writes.size(), 1U);
  Step();
  EXPECT_TRUE(report_.missed_writes.empty());
}

TEST_F(CatchingUp, EndsIfAQueueThatWasOpenedAgainIsNeverTried) {
  Leave(2);
  queue_ = {.disk_bytes = 1000};
  EXPECT_TRUE(Return(2).is_catching_up);
  EXPECT_TRUE(Step(std::chrono::seconds(13)).is_catching_up);
  EXPECT_FALSE(Step(std::chrono::seconds(2)).is_catching_up);
}

TEST_F(CatchingUp, LastsWhileAQueueThatWasOpenedAgainIsDelivered) {
  Leave(2);
  queue_ = {.disk_bytes = 1024};
  Return(2);
  queue_ = {.succeeded = 1, .bytes_read = 500, .disk_bytes = 1024};
  EXPECT_TRUE(Step().is_catching_up);
  queue_ = {.succeeded = 2, .bytes_read = 1000, .disk_bytes = 1024};
  EXPECT_FALSE(Step().is_catching_up);
}

TEST_F(CatchingUp, AFlappingNodeCostsTheSameEntriesHoweverLongItFlaps) {
  const auto entries_for = [&](int flaps) {
    entries_ = 0;
    for (int i = 0; i < flaps; ++i) {
      Leave(2);
      // The next leader would bar the node whenever this one does.
      const bool is_catching_up = Return(2).is_catching_up;
      EXPECT_EQ(is_catching_up, Record().is_away());
    }
    EXPECT_TRUE(Record().is_away());
    EXPECT_EQ(IsHeldForCatchUp(report_.nodes[1], now_),
              std::chrono::seconds(2 * flaps) < kCatchUpMax);
    EXPECT_FALSE(Step(kSteadyAfter).is_catching_up);
    EXPECT_TRUE(Record().debts.empty());
    return entries_;
  };
  EXPECT_EQ(entries_for(40), entries_for(400));
}

class CatchingUpAtLevel11 : public CatchingUp {
 protected:
  CatchingUpAtLevel11() : CatchingUp(model::FeatureLevel::kDoubts) {}
};

TEST_F(CatchingUpAtLevel11, TheRecordLivesInMemoryAndANewLeaderTakesAQueueForADebt) {
  Leave(2);
  Queue(1000);
  EXPECT_TRUE(Return(2).is_catching_up);
  Elect();
  unread_ = {3};
  EXPECT_FALSE(Step().is_catching_up);
  unread_.clear();
  EXPECT_TRUE(IsHeldForCatchUp(Step(), now_));
  Queue(1000, 1000);
  EXPECT_FALSE(Step().is_catching_up);
  EXPECT_EQ(entries_, 0);
}

}  // namespace
}  // namespace almanac::supervisor
