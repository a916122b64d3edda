// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// The rule for continuous queries, against a model of data nodes that computes intervals.
#include "server/leases/querier_rule.h"

#include <gtest/gtest.h>

#include <vector>

namespace almanac::server {
namespace {

using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;

constexpr NodeId kNodeA{1};
constexpr NodeId kNodeB{2};
constexpr NodeId kNodeC{3};

/// Each running node asks once a second. kNodeA holds the lease, and the interval is 5 s.
class QuerierWorld {
 public:
  /// `shift` and `lag` move the requests against the intervals, and against each other.
  explicit QuerierWorld(std::set<NodeId> owners, Duration shift = {},
                        Duration lag = milliseconds(300))
      : now_(Instant() + std::chrono::hours(1) + shift) {
    facts.owners = {std::move(owners)};
    Duration phase{};
    for (const NodeId id : {kNodeA, kNodeB, kNodeC}) {
      facts.nodes[id] = {};
      nodes_[id].next_request = now_ + phase % seconds(1);
      phase += lag;
    }
    Renew(kNodeA);
    first_interval_ = Interval();
    Run(seconds(10));
  }

  void Run(Duration time) {
    for (const Instant end = now_ + time; now_ < end; now_ += milliseconds(50)) {
      for (auto& [id, node] : nodes_) {
        if (now_ < node.next_request) continue;
        node.next_request += seconds(1);
        if (node.asks && IsGranted(id)) Compute(id, &node);
      }
    }
  }
  void Mark(NodeId id) {
    facts.nodes[id].is_in_maintenance = true;
    for (int waited = 0; CheckStop(id) != QuerierStop::kHarmless; ++waited) {
      ASSERT_LT(waited, 120) << "a handover takes at most 6 s";
      Run(milliseconds(50));
    }
  }
  void Stop(NodeId id) {
    Silence(id);
    nodes_[id].last_interval.reset();
    facts.nodes[id].state = QuerierState::kDown;
  }
  void Silence(NodeId id) { nodes_[id].asks = false; }
  /// The mark ends first, and the census notices the node only after it has begun to serve reads.
  void Return(NodeId id) {
    facts.nodes[id].is_in_maintenance = false;
    nodes_[id].asks = nodes_[id].lacks_points = true;
    Run(seconds(2));
    facts.nodes[id] = {QuerierState::kReturning, false, now_};
    Run(seconds(8));
    nodes_[id].lacks_points = false;
    facts.nodes[id].state = QuerierState::kSound;
  }
  void Reboot(NodeId id, Duration downtime) {
    Mark(id);
    Stop(id);
    Run(downtime);
    Return(id);
  }
  void ChangeLeader() { rule = QuerierRule(now_); }

  [[nodiscard]] QuerierStop CheckStop(NodeId id) const { return rule.CheckStop(Situation(), id); }
  [[nodiscard]] NodeId holder() const { return lease_.owner; }
  [[nodiscard]] Instant now() const { return now_; }
  [[nodiscard]] WallTime wall() const { return {now_.time_since_epoch().count()}; }
  /// The intervals without a right result, except the newest.
  [[nodiscard]] std::int64_t CountBad() const {
    return Interval() - 1 - first_interval_ -
           std::ranges::count_if(right_, [&](std::int64_t at) { return at < Interval() - 1; });
  }

  QuerierFacts facts;
  QuerierRule rule{Instant()};
  std::vector<WallTime> gaps;
  int passes = 0;

 private:
  struct Node {
    Instant next_request;
    bool asks = true;
    bool lacks_points = false;
    std::optional<std::int64_t> last_interval{};
  };

  [[nodiscard]] std::int64_t Interval() const { return now_.time_since_epoch() / seconds(5); }
  [[nodiscard]] QuerierSituation Situation() const {
    return {lease_, model::IsHeld(lease_, wall().unix_nanos), facts, now_, wall()};
  }
  void Renew(NodeId owner) {
    lease_.owner = owner;
    lease_.duration = Duration(minutes(1)).count();
    lease_.expires_at = lease_.expires_wall = wall().unix_nanos + lease_.duration;
  }
  bool IsGranted(NodeId id) {
    const QuerierStep step = rule.Ask(Situation(), id);
    if (step.kind == QuerierStep::Kind::kRefuse) return false;
    const bool is_pass = step.kind == QuerierStep::Kind::kPass;
    EXPECT_TRUE(is_pass || id == holder());
    passes += is_pass ? 1 : 0;
    if (step.idle_since != WallTime()) gaps.push_back(step.idle_since);
    Renew(is_pass ? step.to : id);
    return step.kind != QuerierStep::Kind::kPause && holder() == id;
  }
  void Compute(NodeId id, Node* node) {
    const bool is_wrong = std::ranges::any_of(nodes_, [&](const auto& each) {
      return each.second.lacks_points && (each.first == id || facts.MayRead(id, each.first));
    });
    for (auto at = node->last_interval.value_or(Interval()); at < Interval(); ++at) {
      right_.insert(at);
      if (is_wrong) right_.erase(at);
    }
    node->last_interval = Interval();
  }

  Instant now_;
  model::Lease lease_;
  std::map<NodeId, Node> nodes_;
  std::int64_t first_interval_ = 0;
  std::set<std::int64_t> right_;
};

TEST(QuerierRule, RebootsLeaveNoBadIntervalAtAnyTiming) {
  const std::vector<std::set<NodeId>> placements = {
      {kNodeA, kNodeB, kNodeC}, {kNodeA, kNodeB}, {kNodeB, kNodeC}, {kNodeC}};
  for (const std::set<NodeId>& owners : placements) {
    for (int step = 0; step < 60; ++step) {
      QuerierWorld world(owners, milliseconds(250 * step), milliseconds(150 + 300 * (step % 3)));
      for (const NodeId id : {kNodeA, kNodeB, kNodeC, kNodeB, kNodeA}) {
        world.Reboot(id, step % 10 == 0 ? minutes(3) : seconds(15));
      }
      world.Run(seconds(10));
      ASSERT_EQ(world.CountBad(), 0) << owners.size() << " owners, step " << step;
      ASSERT_TRUE(world.gaps.empty());
    }
  }
}

TEST(QuerierRule, TheLeaseMovesOnlyWhenItsHolderLeavesAndPrefersAnOwner) {
  QuerierWorld world({kNodeA, kNodeC});
  world.Reboot(kNodeB, seconds(15));
  EXPECT_EQ(world.passes, 0);
  world.Reboot(kNodeA, seconds(15));
  world.Run(minutes(2));
  EXPECT_EQ(world.holder(), kNodeC);
  EXPECT_EQ(world.passes, 3);
}

TEST(QuerierRule, ASuccessorThatHasNotRunSinceItsStartIsPreferred) {
  QuerierWorld world({kNodeA, kNodeB, kNodeC});
  world.Mark(kNodeA);
  world.facts.nodes[kNodeA].is_in_maintenance = false;
  const NodeId second = world.holder();
  world.Mark(second);
  EXPECT_EQ(world.holder(), second == kNodeB ? kNodeC : kNodeB);
}

TEST(QuerierRule, APauseOutlastsTheLeaseAndTheLeaderButEndsAfterTenMinutes) {
  QuerierWorld world({kNodeB, kNodeC});
  world.Mark(kNodeB);
  world.Stop(kNodeB);
  world.Run(minutes(1));
  world.ChangeLeader();
  world.Run(kQuerierPauseMax - seconds(5));
  EXPECT_EQ(world.holder(), kNodeA);
  EXPECT_GT(world.CountBad(), 125);
  world.Run(seconds(10));
  EXPECT_EQ(world.CountBad(), 0);
  world.Run(minutes(1));
  EXPECT_EQ(world.CountBad(), 0) << "the same absence causes no second pause";
  EXPECT_EQ(world.passes, 0);
}

TEST(QuerierRule, TheNextNodeMayStopOnlyAfterTheRunThatFollowsAPause) {
  QuerierWorld world({kNodeB, kNodeC});
  world.Reboot(kNodeB, minutes(1));
  EXPECT_GT(world.CountBad(), 10);
  world.Mark(kNodeC);
  EXPECT_EQ(world.CountBad(), 0);
}

TEST(QuerierRule, APausedHolderCatchesUpBeforeItsOwnMaintenance) {
  QuerierWorld world({kNodeB, kNodeC});
  world.Mark(kNodeB);
  world.Stop(kNodeB);
  world.Run(minutes(1));
  world.Mark(kNodeA);
  world.Stop(kNodeA);
  world.Run(seconds(10));
  EXPECT_EQ(world.holder(), kNodeC);
  EXPECT_EQ(world.CountBad(), 0);
}

TEST(QuerierRule, ACrashCostsAtMostOneIntervalAndIsRecorded) {
  for (int step = 0; step < 20; ++step) {
    QuerierWorld world({kNodeA, kNodeC}, milliseconds(250 * step));
    const WallTime crashed = world.wall();
    world.Stop(kNodeA);
    world.Run(seconds(20));
    world.Return(kNodeA);
    EXPECT_EQ(world.holder(), kNodeC);
    EXPECT_LE(world.CountBad(), 1);
    EXPECT_EQ(world.gaps, std::vector{WallTime{crashed.unix_nanos - 1'000'000'000}});
  }
}

TEST(QuerierRule, TheGapAfterACrashInAPauseBeginsWithThePause) {
  QuerierWorld world({kNodeB, kNodeC});
  world.Mark(kNodeB);
  const WallTime paused = world.wall();
  world.Run(minutes(2));
  world.Stop(kNodeA);
  world.Run(seconds(3));
  ASSERT_EQ(world.gaps.size(), 1U);
  EXPECT_LT(world.gaps[0].unix_nanos, paused.unix_nanos);
}

TEST(QuerierRule, ALoneHolderIsNotAwaitedAndItsRebootIsRecordedOnce) {
  for (const Duration downtime : {Duration(seconds(15)), Duration(minutes(3))}) {
    QuerierWorld world({kNodeA});
    world.Silence(kNodeB);
    world.Silence(kNodeC);
    world.Run(minutes(2));
    world.facts.nodes[kNodeA].is_in_maintenance = true;
    EXPECT_EQ(world.CheckStop(kNodeA), QuerierStop::kNoSuccessor);
    const WallTime stopped = world.wall();
    world.Stop(kNodeA);
    world.Run(downtime);
    world.Return(kNodeA);
    world.Run(minutes(1));
    EXPECT_EQ(world.gaps, std::vector{WallTime{stopped.unix_nanos - 1'000'000'000}});
  }
}

TEST(QuerierRule, TheOldHolderGetsTheLeaseBackIfItsSuccessorDies) {
  QuerierWorld world({kNodeA, kNodeB});
  world.Silence(kNodeC);
  world.Run(minutes(2));
  world.facts.nodes[kNodeA].is_in_maintenance = true;
  world.Run(milliseconds(100));
  ASSERT_EQ(world.holder(), kNodeB);
  world.Stop(kNodeB);
  world.Run(seconds(20));
  EXPECT_EQ(world.holder(), kNodeA);
  EXPECT_EQ(world.CountBad(), 0);
}

TEST(QuerierRule, AChangeOfLeaderDuringAHandoverCostsAtMostOneInterval) {
  for (int step = 0; step < 100; ++step) {
    QuerierWorld world({kNodeA, kNodeB}, milliseconds(250 * (step % 20)));
    world.facts.nodes[kNodeA].is_in_maintenance = true;
    world.Run(seconds(step / 20) + milliseconds(100));
    world.ChangeLeader();
    world.Reboot(kNodeA, seconds(15));
    EXPECT_EQ(world.holder(), kNodeB);
    EXPECT_LE(world.CountBad(), 1);
  }
}

TEST(QuerierRule, ALeaseThatExpiresIsAGapOnlyIfQueriesExisted) {
  for (const bool had_queries : {true, false}) {
    QuerierWorld world({kNodeA, kNodeB});
    world.Silence(kNodeA);
    world.Run(seconds(58));
    EXPECT_EQ(world.holder(), kNodeA);
    if (!had_queries) world.rule.NoteNoQueries(world.now());
    world.Run(seconds(3));
    EXPECT_EQ(world.holder(), kNodeB);
    EXPECT_EQ(world.gaps.size(), had_queries ? 1U : 0U);
  }
}

}  // namespace
}  // namespace almanac::server
