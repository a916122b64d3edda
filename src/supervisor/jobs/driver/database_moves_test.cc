// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Databases that move as a whole, and the order of refills, in the simulated cluster.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "model/jobs/move_tasks.h"
#include "model/lookups.h"
#include "model/placement/homes.h"
#include "testing/kits/job_test_kit.h"

namespace almanac::supervisor::job_test {
namespace {

using NodeList = std::vector<NodeId>;
constexpr NodeId kD(4);
constexpr std::int64_t kGroupNanos = Duration(hours(1)).count();
constexpr std::chrono::milliseconds kMoveTick{50};

/// A database that is kept together, in a world of four nodes.
class WholeDatabase {
 public:
  WholeDatabase(World& world, std::string name, const NodeList& homes, std::size_t groups)
      : world_(world), name_(std::move(name)) {
    const auto replicas = static_cast<std::uint32_t>(homes.size());
    world.Commit(
        model::CreateDatabase{name_, model::RetentionPolicySpec{"rp", 0, kGroupNanos, replicas}});
    world.Commit(model::SetPlacementRule{name_, model::PlacementRule::kTogether, homes});
    while (shards_.size() < groups) {
      const ShardId shard = AddGroup();
      for (const NodeId home : homes) world.node(home).copies[shard].points = {kOldPoint};
    }
    for (auto& host : world.hosts) host.metadata = nullptr;
  }

  static constexpr std::uint64_t kOldPoint = std::uint64_t{1} << 40;

  ShardId AddGroup() {
    world_.Commit(model::CreateShardGroup{name_, "rp",
                                          static_cast<std::int64_t>(shards_.size()) * kGroupNanos});
    return shards_.emplace_back(world_.cluster().public_state().max_shard_id);
  }

  /// Adds one task for each shard and pattern, from the oldest group on unless the job is a heal.
  void Plan(const std::vector<model::ShardTask>& patterns, NodeList homes,
            model::StartJob* job) const {
    job->moves.push_back({name_, std::move(homes), Homes()});
    std::vector<ShardId> order = shards_;
    if (job->kind == model::JobKind::kHeal) std::ranges::reverse(order);
    for (const ShardId shard : order) {
      for (model::ShardTask task : patterns) {
        task.shard = shard;
        task.move = static_cast<std::uint32_t>(job->moves.size());
        job->tasks.push_back(task);
      }
    }
  }

  JobId Start(model::JobKind kind, const std::vector<model::ShardTask>& patterns, NodeList homes,
              NodeList absent = {}) {
    model::StartJob job{.kind = kind, .absent = std::move(absent)};
    Plan(patterns, std::move(homes), &job);
    return JobId(world_.Commit(job).value);
  }

  /// Moves the database from A and B to C and D.
  JobId StartMove(model::JobKind kind = model::JobKind::kRebalance) {
    return Start(kind, {{{}, TaskKind::kMove, kA, kC}, {{}, TaskKind::kMove, kB, kD}}, {kC, kD});
  }

  /// Runs until `is_done`, and fails if the database is split at any moment.
  void RunWhole(const std::function<bool()>& is_done) {
    for (int tick = 0; tick < 20'000 && !is_done(); ++tick) {
      world_.RunFor(kMoveTick);
      ASSERT_FALSE(IsSplit());
    }
    ASSERT_TRUE(is_done());
  }
  void RunWhole(JobId job) {
    RunWhole([&] { return model::HasEnded(model::FindJob(world_.cluster(), job)->state); });
  }

  [[nodiscard]] bool IsSplit() const {
    return model::IsSplit(*model::FindDatabase(world_.cluster(), name_));
  }
  [[nodiscard]] NodeList Homes() const {
    return model::RulesOf(world_.cluster()).Find(name_)->homes;
  }
  [[nodiscard]] NodeList Owners() const { return world_.Owners(shards_.front()); }
  [[nodiscard]] std::size_t CopiesOn(NodeId node) const {
    return static_cast<std::size_t>(
        std::ranges::count_if(shards_, [&](ShardId shard) { return Holds(world_, node, shard); }));
  }
  [[nodiscard]] const std::vector<ShardId>& shards() const { return shards_; }

 private:
  World& world_;
  std::string name_;
  std::vector<ShardId> shards_;
};

void InFourNodes(const std::function<void(World&)>& body) {
  testing::sim::InShardWorld(1, 4, body);
}

void RunToTheEnd(World& world, JobId job) {
  for (int i = 0; i < 3000 && !model::HasEnded(JobOf(world, job).state); ++i) {
    world.RunFor(seconds(1));
  }
}

TEST(DatabaseMoves, ChangeTheMetadataEquallyOftenForFewAndManyShards) {
  std::vector<std::uint64_t> changes;
  for (const std::size_t groups : {std::size_t{4}, std::size_t{40}}) {
    InFourNodes([&](World& world) {
      WholeDatabase database(world, "d", {kA, kB}, groups);
      const MetaIndex before = world.cluster().index();
      const JobId job = database.StartMove();
      EXPECT_THAT(database.Homes(), ElementsAre(kA, kB));
      database.RunWhole(job);
      changes.push_back(world.cluster().index().value() - before.value());
      EXPECT_EQ(JobOf(world, job).state, JobState::kDone);
      EXPECT_THAT(database.Owners(), ElementsAre(kC, kD));
      EXPECT_THAT(database.Homes(), ElementsAre(kC, kD));
      EXPECT_EQ(database.CopiesOn(kA) + database.CopiesOn(kB), 0U);
      EXPECT_EQ(database.CopiesOn(kC) + database.CopiesOn(kD), 2 * groups);
    });
  }
  // The join and the removal of the sources, each with a barrier that is created and dropped.
  EXPECT_THAT(changes, ElementsAre(6, 6));
}

TEST(DatabaseMoves, OfManyDatabasesOverlapTheirWaits) {
  InFourNodes([](World& world) {
    constexpr int kDatabases = 40;
    model::StartJob start{.kind = model::JobKind::kRebalance,
                          .grace = Duration(seconds(60)).count()};
    for (int i = 0; i < kDatabases; ++i) {
      WholeDatabase(world, "d" + std::to_string(i), {kA}, 2)
          .Plan({{{}, TaskKind::kMove, kA, kC}}, {kC}, &start);
    }
    const Instant began = world.now();
    const JobId job(world.Commit(start).value);
    RunToTheEnd(world, job);
    EXPECT_EQ(JobOf(world, job).state, JobState::kDone);
    EXPECT_LT(world.now() - began, seconds(60) * kDatabases / 5);
  });
}

TEST(DatabaseMoves, TakeAlongTheGroupsThatBeginMeanwhile) {
  InFourNodes([](World& world) {
    WholeDatabase database(world, "d", {kA, kB}, 3);
    const JobId job = database.StartMove();
    for (int tick = 0; JobOf(world, job).moves[0].phase != model::MovePhase::kEnded; ++tick) {
      ASSERT_LT(tick, 5000);
      if (tick % 20 == 0) database.AddGroup();
      world.Write(database.shards().back());
      world.RunFor(kMoveTick);
      ASSERT_FALSE(database.IsSplit());
    }
    database.AddGroup();
    database.RunWhole(job);
    EXPECT_GT(JobOf(world, job).tasks.size(), 12U);
    EXPECT_THAT(database.Owners(), ElementsAre(kC, kD));
    EXPECT_EQ(world.MissingPoints(), 0U);
    EXPECT_EQ(database.CopiesOn(kA) + database.CopiesOn(kB), 0U);
  });
}

TEST(DatabaseMoves, CopyAgainAWaitingCopyThatMissedADelete) {
  InFourNodes([](World& world) {
    WholeDatabase database(world, "d", {kA}, 6);
    const ShardId first = database.shards().front();
    const JobId job =
        database.Start(model::JobKind::kRebalance, {{{}, TaskKind::kMove, kA, kC}}, {kC});
    database.RunWhole([&] { return TaskOf(world, job).wait == model::TaskWait::kCopied; });
    world.node(kA).copies[first].points = {7};
    database.RunWhole(job);
    EXPECT_EQ(JobOf(world, job).state, JobState::kDone);
    EXPECT_THAT(world.node(kC).copies[first].points.List(), ElementsAre(7));
  });
}

TEST(DatabaseMoves, KeepACancelledWaitingCopyThatHasMoreThanTheOwners) {
  InFourNodes([](World& world) {
    WholeDatabase database(world, "d", {kA}, 6);
    const ShardId first = database.shards().front();
    const JobId job =
        database.Start(model::JobKind::kRebalance, {{{}, TaskKind::kMove, kA, kC}}, {kC});
    database.RunWhole(
        [&] { return JobOf(world, job).tasks.at(2)->wait == model::TaskWait::kCopied; });
    world.node(kA).copies[first].points = {7};
    world.Commit(model::SetJobState{job, JobState::kCancelling});
    database.RunWhole(job);
    EXPECT_THAT(world.node(kA).copies[first].points.List(), ElementsAre(7));
    EXPECT_TRUE(Holds(world, kC, first));
    EXPECT_EQ(database.CopiesOn(kC), 1U);
  });
}

TEST(DatabaseMoves, AreUndoneIfADestinationFailsAfterTheJoin) {
  for (const auto kind : {model::JobKind::kRebalance, model::JobKind::kDrain}) {
    InFourNodes([kind](World& world) {
      WholeDatabase database(world, "d", {kA, kB}, 5);
      const JobId job = database.StartMove(kind);
      database.RunWhole([&] { return database.Owners().size() == 4; });
      EXPECT_THAT(database.Homes(), ElementsAre(kC, kD));
      world.Crash(kD, hours(1));
      database.RunWhole(job);
      EXPECT_EQ(JobOf(world, job).state, JobState::kFailed);
      EXPECT_THAT(database.Owners(), ElementsAre(kA, kB));
      EXPECT_THAT(database.Homes(), ElementsAre(kA, kB));
    });
  }
}

TEST(DatabaseMoves, ARefusedShardStopsARebalanceButNotADrain) {
  InFourNodes([](World& world) {
    WholeDatabase database(world, "d", {kA, kB}, 5);
    world.unmergeable = {database.shards()[2]};
    database.RunWhole(database.StartMove());
    EXPECT_THAT(database.Owners(), ElementsAre(kA, kB));
    EXPECT_THAT(database.Homes(), ElementsAre(kA, kB));

    const JobId drain = database.StartMove(model::JobKind::kDrain);
    RunToTheEnd(world, drain);
    EXPECT_EQ(JobOf(world, drain).progress().failed, 2U);
    EXPECT_THAT(database.Owners(), ElementsAre(kC, kD));
    EXPECT_THAT(world.Owners(database.shards()[2]), ElementsAre(kA, kB));
    EXPECT_THAT(database.Homes(), ElementsAre(kC, kD));
  });
}

TEST(DatabaseMoves, AddAndDropReplicasAtOnce) {
  InFourNodes([](World& world) {
    WholeDatabase database(world, "d", {kA, kB}, 5);
    database.RunWhole(
        database.Start(model::JobKind::kRebalance, {{{}, TaskKind::kAdd, kA, kC}}, {kA, kB, kC}));
    EXPECT_THAT(database.Owners(), ElementsAre(kA, kB, kC));
    database.RunWhole(
        database.Start(model::JobKind::kRebalance, {{{}, TaskKind::kDrop, kA}}, {kB, kC}));
    EXPECT_THAT(database.Owners(), ElementsAre(kB, kC));
    EXPECT_EQ(database.CopiesOn(kA), 0U);
  });
}

/// Fails if `node` owns a shard without owning all newer ones. Returns how many it owns.
std::size_t CountNewestOwned(World& world, const WholeDatabase& database, NodeId node) {
  std::vector<bool> owned;
  for (const ShardId shard : database.shards()) {
    owned.push_back(std::ranges::contains(world.Owners(shard), node));
  }
  EXPECT_TRUE(std::is_sorted(owned.begin(), owned.end()));
  return static_cast<std::size_t>(std::count(owned.begin(), owned.end(), true));
}

TEST(DatabaseMoves, AHealJoinsAtOnceUnlessItTakesLong) {
  for (const bool is_slow : {false, true}) {
    InFourNodes([is_slow](World& world) {
      WholeDatabase database(world, "d", {kA, kB}, 20);
      if (is_slow) world.upload_time_max = seconds(20);
      world.Crash(kB, hours(1));
      const JobId job =
          database.Start(model::JobKind::kHeal, {{{}, TaskKind::kAdd, kA, kC, kB}}, {kA, kC}, {kB});
      bool was_partial = false;
      for (int tick = 0; tick < 20'000 && !model::HasEnded(JobOf(world, job).state); ++tick) {
        world.RunFor(kMoveTick);
        was_partial = was_partial || CountNewestOwned(world, database, kC) % 20 != 0;
      }
      EXPECT_EQ(was_partial, is_slow);
      EXPECT_EQ(JobOf(world, job).state, JobState::kDone);
      EXPECT_FALSE(database.IsSplit());
      EXPECT_THAT(database.Owners(), ElementsAre(kA, kC));
      EXPECT_THAT(database.Homes(), ElementsAre(kA, kC));
    });
  }
}

TEST(Refills, JoinFromTheNewestGroupAndOverlapTheirWaits) {
  InFourNodes([](World& world) {
    constexpr std::size_t kGroups = 12;
    constexpr seconds kLongGrace{60};
    WholeDatabase database(world, "d", {kA, kB}, kGroups);
    model::StartJob start{.kind = model::JobKind::kHeal, .grace = Duration(kLongGrace).count()};
    world.node(kB).copies.clear();
    for (std::size_t i = kGroups; i-- > 0;) {
      const ShardId shard = database.shards()[i];
      world.node(kA).copies[shard].points.insert({1, 2});
      if (i % 3 != 0) world.node(kA).Enqueue(kB, shard, {1, 2});
      world.Commit(model::ChangeShardOwners{.shard = shard, .remove = kB});
      start.tasks.push_back({shard, TaskKind::kRefill, kA, kB, kB});
    }
    const Instant began = world.now();
    const JobId job(world.Commit(start).value);
    for (int tick = 0; tick < 20'000 && !model::HasEnded(JobOf(world, job).state); ++tick) {
      world.RunFor(kMoveTick);
      CountNewestOwned(world, database, kB);
    }
    EXPECT_EQ(JobOf(world, job).state, JobState::kDone);
    EXPECT_EQ(CountNewestOwned(world, database, kB), kGroups);
    // One grace before the deletions, one for the catch-up, and a third of one before each of three
    // looks at the queues. One more wave of shards would add two.
    EXPECT_LT(world.now() - began, 4 * kLongGrace);
  });
}

/// B returns with an empty disk shortly before a group starts, and takes a write to the newest of
/// its shards. The deletion of that copy must wait for `kDelay`.
class DelayedRefill {
 public:
  static constexpr std::size_t kOldShards = 8;
  static constexpr Duration kMargin = LongGrace(World::kGrace);
  static constexpr Duration kDelay = kMargin * 19 / 10;

  explicit DelayedRefill(World& world)
      : world_(world), database_(world, "d", {kA, kB}, kOldShards + 1) {
    const std::int64_t next = (world.wall_now().unix_nanos / kGroupNanos + 1) * kGroupNanos;
    world.Commit(model::CreateShardGroup{"d", "rp", next});
    world.RunFor(Duration(next - world.wall_now().unix_nanos) + kMargin - kDelay);
    world.node(kB).copies.clear();
    world.node(kB).copies[newest()].points = {1, 2, 3};
    model::StartJob start{.kind = model::JobKind::kHeal};
    for (std::size_t i = kOldShards + 1; i-- > 0;) {
      world.Commit(model::ChangeShardOwners{.shard = database_.shards()[i], .remove = kB});
      start.tasks.push_back({database_.shards()[i], TaskKind::kRefill, kA, kB, kB});
    }
    job_ = JobId(world.Commit(start).value);
    began_ = world.now();
  }

  void RunUntil(Duration age) { world_.RunFor(began_ + age - world_.now()); }
  void ExpectSuccess() {
    RunToTheEnd(world_, job_);
    EXPECT_EQ(JobOf(world_, job_).state, JobState::kDone);
    EXPECT_EQ(CountOwned(), kOldShards + 1);
    for (const ShardId shard : database_.shards()) {
      EXPECT_EQ(world_.node(kB).copies[shard].points, world_.node(kA).copies[shard].points);
    }
    EXPECT_TRUE(world_.node(kA).copies[newest()].points.contains(3));
    EXPECT_TRUE(world_.driver().DelayedDeletions().empty());
  }
  [[nodiscard]] std::size_t CountOwned() const {
    return static_cast<std::size_t>(std::ranges::count_if(
        database_.shards(), [this](ShardId shard) { return world_.Owners(shard).size() == 2; }));
  }
  [[nodiscard]] bool HasDeleted() const { return TaskOf(world_, job_).step != TaskStep::kClear; }
  [[nodiscard]] ShardId newest() const { return database_.shards().back(); }
  [[nodiscard]] const WholeDatabase& database() const { return database_; }
  [[nodiscard]] JobId job() const { return job_; }

 private:
  World& world_;
  WholeDatabase database_;
  JobId job_;
  Instant began_;
};

TEST(Refills, PassADelayedDeletionAtOnceIfEveryNodeOwnsTheDatabase) {
  InFourNodes([](World& world) {
    for (const NodeId node : {kC, kD}) world.Commit(model::DeleteDataNode{node});
    DelayedRefill refill(world);
    refill.RunUntil(DelayedRefill::kMargin - seconds(1));
    EXPECT_EQ(refill.CountOwned(), DelayedRefill::kOldShards);
    refill.RunUntil(DelayedRefill::kDelay - seconds(1));
    EXPECT_FALSE(refill.HasDeleted());
    const auto delayed = world.driver().DelayedDeletions();
    ASSERT_EQ(delayed.size(), 1U);
    EXPECT_EQ(delayed[0].shard, refill.newest());
    EXPECT_LE(Duration(delayed[0].until.unix_nanos - world.wall_now().unix_nanos), seconds(2));
    refill.ExpectSuccess();
  });
}

TEST(Refills, AreCopiedDuringADelayedDeletionAndJoinWhenOverdue) {
  for (const bool changes_leader : {false, true}) {
    InFourNodes([changes_leader](World& world) {
      DelayedRefill refill(world);
      refill.RunUntil(DelayedRefill::kMargin - seconds(1));
      EXPECT_EQ(refill.database().CopiesOn(kB), DelayedRefill::kOldShards + 1);
      EXPECT_EQ(refill.CountOwned(), 0U);
      world.node(kA).copies[refill.database().shards()[0]].points.insert(7);
      if (changes_leader) world.ChangeLeader();
      refill.RunUntil(DelayedRefill::kDelay - seconds(1));
      EXPECT_EQ(refill.CountOwned(), DelayedRefill::kOldShards);
      EXPECT_FALSE(refill.HasDeleted());
      refill.ExpectSuccess();
      EXPECT_EQ(world.uploads, DelayedRefill::kOldShards + 1);
    });
  }
}

TEST(Refills, ACopyThatHasMissedADeleteWhileItWaitedHoldsUpNoOther) {
  InFourNodes([](World& world) {
    DelayedRefill refill(world);
    refill.RunUntil(DelayedRefill::kMargin - seconds(1));
    const ShardId shard = refill.database().shards()[5];
    world.node(kA).copies[shard].points = {7};
    refill.RunUntil(DelayedRefill::kDelay - seconds(1));
    EXPECT_EQ(refill.CountOwned(), DelayedRefill::kOldShards - 1);
    refill.ExpectSuccess();
    EXPECT_THAT(world.node(kB).copies[shard].points.List(), ElementsAre(7U));
  });
}

TEST(Refills, ADelayedDeletionGoesFirstOnceItMay) {
  InFourNodes([](World& world) {
    world.upload_time_max = seconds(25);
    DelayedRefill refill(world);
    refill.RunUntil(DelayedRefill::kDelay + seconds(1));
    const std::size_t owned = refill.CountOwned();
    ASSERT_LT(owned + 1, DelayedRefill::kOldShards);
    for (int tick = 0; tick < 20'000 && !refill.HasDeleted(); ++tick) world.RunFor(kMoveTick);
    EXPECT_LE(refill.CountOwned(), owned + 1) << "only the running upload may join";
    refill.ExpectSuccess();
  });
}

TEST(Refills, CanBeCancelledWhileTheirCopiesWait) {
  InFourNodes([](World& world) {
    DelayedRefill refill(world);
    refill.RunUntil(DelayedRefill::kMargin - seconds(1));
    world.Commit(model::SetJobState{refill.job(), JobState::kCancelling});
    RunToTheEnd(world, refill.job());
    EXPECT_EQ(JobOf(world, refill.job()).state, JobState::kCancelled);
    EXPECT_EQ(refill.CountOwned(), 0U);
    world.RunFor(seconds(300));
    EXPECT_EQ(refill.database().CopiesOn(kB), 0U);
  });
}

void CauseRandomFault(World& world, JobId job) {
  Random& random = world.random();
  const std::uint64_t fault = random.Below(8);
  if (fault < 2) return world.ChangeLeader();
  if (fault < 5) {
    const NodeId node(1 + random.Below(4));
    const bool is_frozen = random.Chance(0.3);
    return world.Crash(node, std::chrono::milliseconds(random.Below(4000)), is_frozen);
  }
  if (fault == 5) {
    world.Commit(model::CancelTask{job, random.Below(6)});
  } else {
    world.Commit(model::SetJobState{job, fault == 6 ? JobState::kPaused : JobState::kCancelling});
  }
}

void MoveBackAndForthUnderFaults(World& world, std::map<model::MovePhase, int>* endings) {
  WholeDatabase database(world, "d", {kA, kB}, 3);
  world.lost_outcome_chance = 0.02;
  JobId job;
  for (int round = 0; round < 2400; ++round) {
    if (job == JobId() || model::HasEnded(JobOf(world, job).state)) {
      if (job != JobId()) ++(*endings)[JobOf(world, job).moves[0].phase];
      const NodeList from = database.Homes();
      const NodeList to = from[0] == kA ? NodeList{kC, kD} : NodeList{kA, kB};
      // Rejected while a sweep works on the shards.
      job = database.Start(
          model::JobKind::kRebalance,
          {{{}, TaskKind::kMove, from[0], to[0]}, {{}, TaskKind::kMove, from[1], to[1]}}, to);
    }
    if (world.random().Chance(0.003)) database.AddGroup();
    if (world.random().Chance(0.005)) CauseRandomFault(world, job);
    if (round % 100 == 0) world.Commit(model::SetJobState{job, JobState::kRunning});
    world.Write(database.shards()[world.random().Below(database.shards().size())]);
    world.RunFor(kMoveTick);
    ASSERT_FALSE(database.IsSplit());
  }
  world.lost_outcome_chance = 0;
  world.Commit(model::SetJobState{job, JobState::kRunning});
  world.RunFor(seconds(200));
  EXPECT_TRUE(model::BusyShards(model::JobsOf(world.cluster())).empty());
  EXPECT_FALSE(database.IsSplit());
  EXPECT_EQ(database.Owners(), database.Homes());
  EXPECT_EQ(world.MissingPoints(), 0U);
}

// ALMANAC_SEEDS sets the number of seeds.
TEST(DatabaseMoves, NeverSplitTheDatabaseOrLoseAPointUnderFaults) {
  const char* wanted = std::getenv("ALMANAC_SEEDS");  // NOLINT(concurrency-mt-unsafe): one thread.
  const std::uint64_t seeds = wanted != nullptr ? std::stoull(wanted) : 4;
  std::map<model::MovePhase, int> endings;
  for (std::uint64_t seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    testing::sim::InShardWorld(seed, 4,
                               [&](World& world) { MoveBackAndForthUnderFaults(world, &endings); });
  }
  EXPECT_GT(endings[model::MovePhase::kEnded], 0);
  EXPECT_GT(endings[model::MovePhase::kAbandoned], 0);
}

}  // namespace
}  // namespace almanac::supervisor::job_test
