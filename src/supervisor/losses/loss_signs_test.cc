// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/losses/loss_signs.h"

#include <functional>

#include <gtest/gtest.h>
#include <algorithm>

namespace almanac::supervisor {
namespace {

using namespace std::chrono_literals;

/// Node 1 is watched. It shares shard 7 with node 2.
class LossSignsTest : public ::testing::Test {
 protected:
  static constexpr NodeId kWatched{1};
  static constexpr NodeId kTarget{2};
  static constexpr ShardId kShard{7};

  LossSignsTest() {
    report_.nodes.resize(2);
    report_.nodes[0].node.id = kWatched;
    target().node.id = kTarget;
    report_.cluster = ClusterWithTheShard();
    Restart();
  }

  static std::shared_ptr<const model::Cluster> ClusterWithTheShard() {
    model::ShardGroup group;
    group.shards = {{kShard, std::vector<model::ShardOwner>{{kWatched, {}}, {kTarget, {}}}, {}}};
    model::RetentionPolicy policy;
    policy.shard_groups = model::MakeShardGroups({group});
    model::Database database;
    database.retention_policies = model::NamedList<model::RetentionPolicy>::FromVector({policy});
    model::PublicState state = model::EmptyCluster()->public_state();
    state.databases = model::NamedList<model::Database>::FromVector({database});
    return std::make_shared<const model::Cluster>(state, model::EmptyCluster()->private_state());
  }

  DataNodeReport& target() { return report_.nodes[1]; }
  datanode::ShardCounters& shard() { return node_.shards[kShard]; }
  datanode::Deliveries& queue() { return node_.handoff.queues[{kTarget, kShard}]; }
  [[nodiscard]] WallTime wall() const { return {now_.time_since_epoch().count()}; }

  void Restart() {
    node_ = {{datanode::HandoffQueues::State::kListed, {}, ""}};
    node_.started = wall();
  }
  void Store(std::uint64_t points) {
    ++shard().requests;
    ++shard().stored;
    shard().points += points;
    node_.points_offered += points;
  }
  void FailInLog(std::uint64_t writes) {
    shard().requests += writes;
    shard().engine_errors += writes;
    shard().log_errors += writes;
  }
  /// The activity after `count` responses, 10 s apart, each after `step`.
  const NodeActivity& After(int count, const std::function<void()>& step = [] {}) {
    for (int i = 0; i < count; ++i) {
      now_ += 10s;
      step();
      watch_.Observe(&readings_, kWatched, node_,
                     {now_, wall(), wall(), tracker_.NoteStatistics(now_, node_)}, report_);
    }
    watch_.Fill(&readings_, &report_);
    return *report_.nodes[0].activity;
  }
  std::optional<WriteFailure> CauseAfter(int count, const std::function<void()>& step = [] {}) {
    const std::optional<WriteFault> fault = After(count, step).write_fault;
    return fault ? std::optional(fault->cause) : std::nullopt;
  }
  [[nodiscard]] bool HasMissed(NodeId node, model::DoubtCause cause) const {
    return std::ranges::any_of(report_.missed_writes, [&](const MissedWrite& write) {
      return write.shard == kShard && write.node == node && write.cause == cause;
    });
  }
  bool IsStalledAfter(int count, const std::function<void()>& step = [] {}) {
    return After(count, step).stalled.contains(kTarget);
  }

  PresenceTracker tracker_;
  LossSigns watch_;
  LossSigns::Readings readings_;
  CensusReport report_;
  Instant now_ = Instant() + 1h;
  datanode::NodeStatistics node_;
};

TEST_F(LossSignsTest, WithoutPeriodicReadsAFaultDoesNotOutlastItsEvidence) {
  const auto fail = [this] {
    FailInLog(5);
    queue().bytes_written += 100;
    queue().disk_bytes += 100;
    ++queue().failed;
  };
  for (const bool is_periodic : {true, false}) {
    watch_ = LossSigns(is_periodic);
    readings_ = {};
    ASSERT_TRUE(After(2, fail).write_fault);
    report_.taken_at = now_ + 60s;
    EXPECT_TRUE(After(0).write_fault);
    report_.nodes[0].presence.returned_at = now_ + 1s;
    EXPECT_EQ(After(0).write_fault.has_value(), is_periodic);
    EXPECT_FALSE(After(0).pending.empty());

    ASSERT_TRUE(After(2, fail).write_fault);
    report_.taken_at = now_ + 121s;
    EXPECT_EQ(After(0).write_fault.has_value(), is_periodic);
    EXPECT_EQ(After(0).pending.empty(), !is_periodic);
    report_.taken_at = now_;
  }
}

TEST_F(LossSignsTest, RatesSurviveARestartAndTheHistoryKeepsAnHour) {
  const auto work = [this] {
    Store(500);
    node_.queries += 20;
    node_.query_nanos += 5'000'000'000;
  };
  EXPECT_FALSE(After(1, work).workload.rates);
  After(5, work);
  Restart();
  const NodeActivity& activity = After(1, work);
  EXPECT_EQ(activity.restarted_at, now_);
  const WorkloadRates rates = activity.workload.rates.value_or(WorkloadRates());
  EXPECT_DOUBLE_EQ(rates.points, 50);
  ASSERT_EQ(activity.shard_rates.size(), 1U);
  EXPECT_DOUBLE_EQ(activity.shard_rates.begin()->second, 50);
  EXPECT_DOUBLE_EQ(rates.queries, 2);
  EXPECT_DOUBLE_EQ(rates.query_seconds, 0.25);
  EXPECT_EQ(After(1000, work).history.size(), 121U);
}

TEST_F(LossSignsTest, AServerThatLeadsAgainHasNoReadingOfItsEarlierTerm) {
  node_.certificate_expiry = wall();
  After(2, [this] { FailInLog(1); });
  report_.nodes[0].certificate_expiry.reset();
  report_.leads_since = now_ += 98s;
  readings_ = {};
  watch_.Fill(&readings_, &report_);
  EXPECT_EQ(report_.nodes[0].activity, nullptr);
  EXPECT_FALSE(report_.nodes[0].certificate_expiry);
  EXPECT_FALSE(After(1).workload.rates);
}

TEST_F(LossSignsTest, WritesToADroppedShardAreNoFault) {
  const auto fail = [this] { FailInLog(1); };
  EXPECT_EQ(CauseAfter(2, fail), WriteFailure::kLog);
  model::PublicState state = model::EmptyCluster()->public_state();
  state.max_shard_id = kShard;
  report_.cluster =
      std::make_shared<const model::Cluster>(state, model::EmptyCluster()->private_state());
  EXPECT_EQ(CauseAfter(1, fail), std::nullopt);
  const auto turn_away = [this] {
    node_.shards.clear();
    ++node_.points_offered;
    ++node_.write_errors;
  };
  EXPECT_EQ(CauseAfter(2, turn_away), std::nullopt);
  EXPECT_EQ(CauseAfter(1, turn_away), WriteFailure::kNoShard) << "a drop explains only one reading";
}

TEST_F(LossSignsTest, TheClockOffsetExcludesTheDurationOfTheCall) {
  const auto offset_of = [this](Duration ahead) {
    node_.clock = WallTime{wall().unix_nanos + ahead.count()};
    watch_.Observe(&readings_, kWatched, node_, {now_, wall(), {wall().unix_nanos + 5'000'000'000}},
                   report_);
    return After(0).clock_offset;
  };
  EXPECT_EQ(offset_of(3s), 0s);
  EXPECT_EQ(offset_of(65s), 60s);
  EXPECT_EQ(offset_of(-20s), -20s);
}

TEST_F(LossSignsTest, ALogErrorIsAFaultUntilAWriteSucceedsOrTheCountersRest) {
  After(1);
  const WriteFault fault = After(2, [this] { FailInLog(30); }).write_fault.value_or(WriteFault());
  EXPECT_EQ(std::pair(fault.failures, fault.span), std::pair(60UL, Duration(20s)));
  EXPECT_EQ(CauseAfter(3), WriteFailure::kLog);
  EXPECT_EQ(CauseAfter(1), std::nullopt);
  EXPECT_EQ(CauseAfter(1, [this] { FailInLog(1); }), WriteFailure::kLog);
  EXPECT_EQ(CauseAfter(1, [this] { Store(1); }), std::nullopt);
  EXPECT_EQ(CauseAfter(1, [this] { FailInLog(1); }), WriteFailure::kLog);
  EXPECT_EQ(CauseAfter(1, [this] { Restart(); }), std::nullopt);
}

TEST_F(LossSignsTest, ANewLeaderReportsALogErrorAtOnce) {
  EXPECT_EQ(CauseAfter(1, [this] { FailInLog(3); }), WriteFailure::kLog);
}

TEST_F(LossSignsTest, OtherFailuresMustRepeat) {
  const auto turn_away = [this] {
    ++node_.points_offered;
    ++node_.write_errors;
  };
  const auto overflow = [this] {
    ++shard().requests;
    ++shard().engine_errors;
    ++shard().cache_errors;
  };
  const std::map<WriteFailure, std::function<void()>> steps = {
      {WriteFailure::kCache, overflow},
      {WriteFailure::kShard, [this] { ++shard().requests; }},
      {WriteFailure::kNoShard, turn_away},
      {WriteFailure::kTimeout, [this] { ++node_.write_timeouts; }},
      {WriteFailure::kNoHandoff, [this] { ++node_.points_undelivered; }}};
  for (const auto& [cause, step] : steps) {
    EXPECT_EQ(CauseAfter(2, [this] { Store(1); }), std::nullopt);
    EXPECT_EQ(CauseAfter(1, step), std::nullopt);
    EXPECT_TRUE(After(0).is_suspect);
    EXPECT_EQ(CauseAfter(1, step), cause);
  }
}

TEST_F(LossSignsTest, AFaultThatBeginsJustAfterAResponseIsSuspectedAtTheNext) {
  const auto turn_away = [this](std::uint64_t writes) {
    node_.points_offered += writes;
    node_.write_errors += writes;
  };
  const auto fail_in_shard = [this](std::uint64_t writes) { shard().requests += writes; };
  const std::vector<std::function<void(std::uint64_t)>> failures = {turn_away, fail_in_shard};
  for (const auto& fail : failures) {
    const auto is_suspect_after = [&](int stored, std::uint64_t failed) {
      const NodeActivity& activity = After(1, [&] {
        for (int i = 0; i < stored; ++i) Store(1);
        fail(failed);
      });
      EXPECT_FALSE(activity.write_fault);
      return activity.is_suspect;
    };
    EXPECT_FALSE(is_suspect_after(30, 0));
    EXPECT_FALSE(is_suspect_after(27, 3));
    EXPECT_TRUE(is_suspect_after(3, 27));
    EXPECT_FALSE(is_suspect_after(30, 0));
  }
}

TEST_F(LossSignsTest, TheClientsOwnErrorsAreNoFault) {
  const auto drop_points = [this] {
    Store(0);
    ++node_.points_offered;
  };
  const auto conflict_in_request = [this] {
    ++shard().requests;
    shard().fields_created += 2;
  };
  const auto conflict_in_engine = [this] {
    ++shard().requests;
    ++shard().engine_errors;
  };
  const std::vector<std::function<void()>> steps = {drop_points, conflict_in_request,
                                                    conflict_in_engine};
  for (const auto& step : steps) {
    const NodeActivity& activity = After(10, [&] {
      step();
      ++node_.write_errors;
    });
    EXPECT_FALSE(activity.is_suspect);
    EXPECT_EQ(activity.workload.rates.value_or(WorkloadRates{0, 1}).failed_writes, 0);
  }
}

TEST_F(LossSignsTest, AQueueIsStalledUntilItDrainsEvenIfItStopsTrying) {
  After(1);
  queue() = {.failed = 3, .bytes_written = 100, .disk_bytes = 116};
  EXPECT_FALSE(IsStalledAfter(2));
  EXPECT_TRUE(IsStalledAfter(1));
  EXPECT_TRUE(IsStalledAfter(100));
  EXPECT_EQ(After(0).workload.handoff_bytes, 116U);
  const auto deliver_half = [this] {
    ++queue().succeeded;
    queue().bytes_read += 50;
  };
  EXPECT_TRUE(IsStalledAfter(1, deliver_half));
  EXPECT_FALSE(IsStalledAfter(1, deliver_half));
  EXPECT_EQ(After(0).workload.handoff_queues, 0U);
}

TEST_F(LossSignsTest, ARestartOfTheSenderProvesNoDelivery) {
  queue() = {.failed = 9, .bytes_written = 100};
  EXPECT_TRUE(IsStalledAfter(1)) << "a new leader";
  Restart();
  queue() = {};
  EXPECT_TRUE(IsStalledAfter(5));
  queue() = {.succeeded = 2, .failed = 1, .bytes_read = 100};
  EXPECT_TRUE(IsStalledAfter(2)) << "its size before the restart is unknown";
  EXPECT_FALSE(IsStalledAfter(1));
}

TEST_F(LossSignsTest, AQueueThatWasDeliveredJustBeforeARestartStopsPending) {
  queue() = {.failed = 1, .bytes_written = 100};
  EXPECT_EQ(After(1).pending.size(), 1U);
  Restart();
  queue() = {.disk_bytes = 116};
  EXPECT_EQ(After(2).pending.size(), 1U) << "its first attempt may still come";
  EXPECT_TRUE(After(1).pending.empty());
}

TEST_F(LossSignsTest, ANewLeaderAwaitsNoAttemptThatWasDueUnderAnEarlierOne) {
  queue() = {.disk_bytes = 116};
  const auto untried_if_returned_before = [this](Duration time) {
    watch_ = LossSigns();
    readings_ = {};
    report_.leads_since = now_;
    report_.nodes[0].presence.returned_at = now_ - time;
    return After(1).untried.size();
  };
  EXPECT_EQ(untried_if_returned_before(1s), 1U);
  EXPECT_EQ(untried_if_returned_before(60s), 0U);
}

TEST_F(LossSignsTest, ARestartThatEndsAHangMayLoseWritesToHotShards) {
  const auto has_missed = [this](bool hangs, bool restarts, bool is_hot) {
    target().listing = std::make_shared<const ShardListing>(
        ShardListing{.copies = {{.shard = kShard, .seen_since = now_, .is_hot = is_hot}},
                     .asked_at = now_,
                     .cluster = report_.cluster});
    report_.nodes[0].is_hung = hangs;
    After(1);
    report_.nodes[0].is_hung = false;
    if (restarts) Restart();
    After(1);
    return HasMissed(kWatched, model::DoubtCause::kMissedWrites);
  };
  EXPECT_FALSE(has_missed(true, false, true)) << "the blocked writes have gone through";
  EXPECT_FALSE(has_missed(false, true, true));
  EXPECT_FALSE(has_missed(true, true, false));
  EXPECT_TRUE(has_missed(true, true, true));
  EXPECT_FALSE(has_missed(false, false, true));
}

TEST_F(LossSignsTest, ARestartAfterAFullDiskMayHideFailedWrites) {
  const auto has_missed = [this](std::size_t directory, std::uint64_t free, bool restarts) {
    target().listing = std::make_shared<const ShardListing>(
        ShardListing{.copies = {{.shard = kShard, .seen_since = now_, .is_hot = true}},
                     .asked_at = now_,
                     .cluster = report_.cluster});
    report_.nodes[0].disks.at(directory) = DiskSpace{.size = 1 << 30, .free = free};
    After(1);
    report_.nodes[0].disks = {};
    if (restarts) Restart();
    After(1);
    return HasMissed(kWatched, model::DoubtCause::kMissedWrites);
  };
  EXPECT_FALSE(has_missed(0, 0, false)) << "its counters show that no write has failed";
  EXPECT_FALSE(has_missed(0, 2 << 20, true));
  EXPECT_FALSE(has_missed(2, 0, true)) << "its handoff holds only the writes of other nodes";
  EXPECT_TRUE(has_missed(0, 0, true));
  EXPECT_TRUE(has_missed(1, 20'000, true));
}

TEST_F(LossSignsTest, ALeaderThatWasElectedDuringAHangNoticesTheRestart) {
  target().listing = std::make_shared<const ShardListing>(
      ShardListing{.copies = {{.shard = kShard, .seen_since = now_, .is_hot = true}},
                   .asked_at = now_,
                   .cluster = report_.cluster});
  report_.taken_at = now_;
  report_.nodes[0].is_hung = true;
  watch_.Fill(&readings_, &report_);
  report_.nodes[0].is_hung = false;
  report_.nodes[0].presence.returned_at = now_ + 1s;
  After(1);
  EXPECT_TRUE(HasMissed(kWatched, model::DoubtCause::kMissedWrites));
}

TEST_F(LossSignsTest, AFirstAttemptThatHangsOnAFrozenTargetIsNoDelivery) {
  queue() = {.failed = 1, .bytes_written = 100};
  After(1);
  target().state = DataNodeState::kDown;
  Restart();
  queue() = {.disk_bytes = 116};
  EXPECT_EQ(After(5).pending.size(), 1U);
  target().state = DataNodeState::kUp;
  target().is_hung = true;
  EXPECT_EQ(After(5).pending.size(), 1U);
  target().is_hung = false;
  target().presence.returned_at = now_;
  EXPECT_EQ(After(1).pending.size(), 1U) << "the target has only just returned";
  EXPECT_TRUE(After(1).pending.empty());
}

TEST_F(LossSignsTest, AQueueThatHasDroppedWritesIsDrainedWhenItsFileIsRead) {
  queue() = {.failed = 9, .dropped = 5, .bytes_written = 700, .disk_bytes = 224};
  EXPECT_TRUE(IsStalledAfter(1));
  const auto deliver_one = [this] {
    ++queue().succeeded;
    queue().bytes_read += 100;
  };
  EXPECT_TRUE(IsStalledAfter(1, deliver_one));
  EXPECT_FALSE(IsStalledAfter(1, deliver_one));
}

TEST_F(LossSignsTest, AnOutageOfTheTargetDoesNotCount) {
  const auto fail = [this] { ++queue().failed; };
  target().state = DataNodeState::kDown;
  EXPECT_FALSE(IsStalledAfter(10, fail));
  target().state = DataNodeState::kUp;
  target().presence.returned_at = now_ + 5s;
  EXPECT_FALSE(IsStalledAfter(2, fail));
  EXPECT_TRUE(IsStalledAfter(1, fail));
  EXPECT_FALSE(IsStalledAfter(1, [this] { node_.handoff.queues.clear(); }));
}

TEST_F(LossSignsTest, ADroppedWriteIsReportedOnceWithItsTarget) {
  After(1, [this] { ++queue().dropped; });
  EXPECT_TRUE(HasMissed(kTarget, model::DoubtCause::kDroppedHandoff));
  After(1);
  EXPECT_TRUE(report_.missed_writes.empty());
}

}  // namespace
}  // namespace almanac::supervisor
