// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What counts as a loss, on reports that are made by hand. verification_test.cc runs the verifier.
#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/go/go_time.h"
#include "datanode/marker.h"
#include "model/apply/apply.h"
#include "model/commands.h"
#include "model/conditions/observations.h"
#include "server/census/lost_shards.h"
#include "server/fitness/standing.h"
#include "server/shards/verify/backlog.h"
#include "server/shards/verify/loss_watch.h"
#include "server/shards/verify/shard_ledger.h"

namespace almanac::server {
namespace {

using std::chrono::seconds;

constexpr std::uint64_t kMegabyte = 1'000'000;

/// In megabytes.
struct CopySizes {
  std::uint64_t files = 0;
  std::uint64_t log = 0;
  std::uint64_t cache = 0;
  bool has_queue = false;
};

class LossWatchTest : public ::testing::Test {
 protected:
  /// Whether a minute with these sizes gives evidence. Both logs grow by `growth` in each round.
  bool Suspects(CopySizes first, CopySizes second, std::uint64_t growth = 1) {
    bool is_evident = false;
    for (std::uint64_t round = 0; round < 6; ++round) {
      now_ += seconds(10);
      ReplicaCheck check;
      check.listed_at = now_;
      for (const CopySizes& copy : {first, second}) {
        const std::uint64_t grown = round * growth;
        check.owners.push_back({.id = NodeId(check.owners.size() + 1),
                                .address = "",
                                .bytes = (copy.files + copy.log + grown) * kMegabyte,
                                .has_queue = copy.has_queue,
                                .cache_bytes = (copy.cache + grown) * kMegabyte,
                                .file_bytes = copy.files * kMegabyte});
      }
      check.owners[1].restarted_at = restarted_at_;
      is_evident = watch_.Observe(check, now_, seconds(10)) == LossSign::kEvident || is_evident;
    }
    return is_evident;
  }
  void RestartSecond() { restarted_at_ = now_; }

 private:
  LossWatch watch_;
  Instant now_{};
  std::optional<Instant> restarted_at_;
};

TEST_F(LossWatchTest, AFlushOrACompactionOfOneReplicaIsNoEvidence) {
  EXPECT_FALSE(Suspects({0, 40, 20}, {0, 40, 20}));
  EXPECT_FALSE(Suspects({0, 46, 26}, {2, 0, 0}));
  EXPECT_FALSE(Suspects({2, 0, 0}, {2, 6, 6}));
  EXPECT_FALSE(Suspects({90, 1, 1}, {30, 1, 1}));
}

TEST_F(LossWatchTest, AFileThatIsLargerThanTheOthersLogIsNoEvidence) {
  EXPECT_FALSE(Suspects({50, 1, 10}, {0, 10, 20}));
}

TEST_F(LossWatchTest, ARestartWhoseHandoffHasDrainedIsNoEvidence) {
  EXPECT_FALSE(Suspects({0, 4, 2}, {0, 4, 2}));
  RestartSecond();
  EXPECT_FALSE(Suspects({0, 40, 20}, {0, 10, 8, true}));
  EXPECT_FALSE(Suspects({0, 46, 26}, {0, 20, 26})) << "large batches compress better";
}

TEST_F(LossWatchTest, AnEmptiedCopyIsEvidenceEvenIfTheWritesSoonOutweighTheLoss) {
  EXPECT_FALSE(Suspects({0, 4, 4}, {0, 4, 4}));
  EXPECT_TRUE(Suspects({0, 12, 12}, {0, 1, 1}, 8));
}

TEST_F(LossWatchTest, ANewLeaderSeesACopyThatWasEmptiedEarlier) {
  EXPECT_TRUE(Suspects({100, 10, 10}, {0, 10, 10}));
}

TEST_F(LossWatchTest, FilesThatAreGoneAfterARestartAreEvidence) {
  EXPECT_FALSE(Suspects({100, 1, 1}, {100, 1, 1}));
  RestartSecond();
  EXPECT_TRUE(Suspects({100, 7, 7}, {69, 7, 7}));
}

TEST_F(LossWatchTest, ACompactionOfAllReplicasAroundARestartIsNoEvidence) {
  EXPECT_FALSE(Suspects({100, 1, 1}, {100, 1, 1}));
  RestartSecond();
  EXPECT_FALSE(Suspects({70, 7, 7}, {69, 7, 7}));
}

TEST(ComparisonSpeed, StartsFromTheRateAndLearns) {
  ComparisonSpeed speed(kMegabyte);
  EXPECT_EQ(speed.TimeFor(1, 100 * kMegabyte), seconds(100));
  for (int i = 0; i < 1000; ++i) speed.Add(100, std::chrono::milliseconds(30));
  EXPECT_LT(speed.TimeFor(1, 100 * kMegabyte), seconds(101)) << "small shards say little";
  speed.Add(1000 * kMegabyte, seconds(2000));
  EXPECT_GT(speed.TimeFor(1, 100 * kMegabyte), seconds(195));
  EXPECT_EQ(ComparisonSpeed(0).TimeFor(1, 1), std::nullopt);
}

/// One node with one shard. Every review is that of a new leader that has just started.
class ShardLedgerTest : public ::testing::Test {
 protected:
  ShardLedgerTest() {
    Commit(model::CreateDataNode{"a:8086", "a:8088"});
    Commit(model::CreateDatabase{"db", model::RetentionPolicySpec{"rp", 0, 0, 1}});
    Commit(model::CreateShardGroup{"db", "rp", 0});
    Restart();
  }

  void Commit(const model::Command& command) {
    const model::Applied applied = model::Apply(cluster_, command, {});
    EXPECT_EQ(applied.outcome.error, "");
    cluster_ = applied.next;
  }
  void Restart() { started_ = ++wall_; }
  void Write(std::uint64_t bytes) {
    bytes_ = bytes_.value_or(0) + bytes;
    modified_ = ++wall_;
  }

  /// Commits what the ledger finds, and returns the shard's presence, or "none".
  std::string Review() {
    const auto time = [](std::int64_t second) { return WallTime{second * 1'000'000'000}; };
    std::map<ShardId, datanode::HeldShard> listed;
    if (bytes_) listed[kShard] = {kNode, "hot", FormatGoTime(time(modified_)), *bytes_, ""};
    if (epoch_ != 0) listed[datanode::MarkerOf(epoch_)] = {kNode, "cold", "", 6, ""};
    ShardListing listing{{}, 0, Instant(), cluster_};
    listing.Fill(kNode, listed, nullptr, Instant());
    NodeActivity activity{Instant()};
    activity.statistics.started = time(started_);
    activity.statistics.shards[kShard].file_bytes = file_bytes_;
    report_ = {cluster_, {DataNodeReport()}, nullptr};
    report_.nodes[0].node.id = kNode;
    report_.nodes[0].listing = std::make_shared<const ShardListing>(listing);
    report_.nodes[0].activity = std::make_shared<const NodeActivity>(activity);
    for (const auto& command : ShardLedger().Review(*cluster_, report_, Instant()).commands) {
      Commit(command);
    }
    const model::ShardNote* note = model::ObservationsOf(*cluster_).notes.Find(kShard);
    return note == nullptr ? "none" : std::string(model::Name(note->presence));
  }

  void LoseTheShard() {
    Write(100'000);
    EXPECT_EQ(Review(), "written");
    Restart();
    bytes_.reset();
    EXPECT_EQ(Review(), "lost");
  }

  static constexpr NodeId kNode{1};
  static constexpr ShardId kShard{1};
  std::shared_ptr<const model::Cluster> cluster_ =
      model::BootstrapCluster({}, "m", "m", model::kSupportedLevel);
  CensusReport report_;
  std::optional<std::uint64_t> bytes_;
  std::uint64_t file_bytes_ = 0;
  std::uint64_t epoch_ = 0;
  std::int64_t wall_ = 1000;
  std::int64_t started_ = 0;
  std::int64_t modified_ = 0;
};

TEST_F(ShardLedgerTest, AShardThatWasNeverWrittenIsNotLost) { EXPECT_EQ(Review(), "none"); }

TEST_F(ShardLedgerTest, ALossEndsWhenTheOldFilesReturn) {
  LoseTheShard();
  EXPECT_EQ(fitness::TallyShards(report_).unavailable, 1U);
  const std::int64_t old = started_ - 1;
  Write(100);
  EXPECT_EQ(Review(), "lost");
  Restart();
  bytes_ = 100'000;
  modified_ = old;
  EXPECT_EQ(Review(), "written");
}

TEST_F(ShardLedgerTest, FilesThatReturnMayBeWrittenBeforeTheyAreListed) {
  LoseTheShard();
  Restart();
  Write(100'100);
  EXPECT_EQ(Review(), "written");
}

TEST_F(ShardLedgerTest, NewWritesDoNotEndALoss) {
  LoseTheShard();
  for (int i = 0; i < 10; ++i) {
    Write(200'000);
    EXPECT_EQ(Review(), "lost");
  }
  Restart();
  Write(100);
  EXPECT_EQ(Review(), "lost");
  EXPECT_EQ(LostShards(*cluster_), std::vector{kShard});
}

TEST_F(ShardLedgerTest, AnOnlyCopyIsLostUntilItsDiskReturnsWhateverIsWrittenMeanwhile) {
  Commit(model::RecordDisk{kNode, 0, 1});
  Write(100'000);
  epoch_ = 1;
  EXPECT_EQ(Review(), "written");
  Restart();
  Write(100'000);
  Commit(model::RecordDisk{kNode, 1, epoch_ = 2, model::DiskKind::kNew});
  EXPECT_EQ(Review(), "lost");
  Restart();
  Write(1'000'000);
  EXPECT_EQ(Review(), "lost");
  Commit(model::RecordDisk{kNode, 2, epoch_ = 3, model::DiskKind::kOld, 1});
  EXPECT_EQ(Review(), "written");
}

TEST_F(ShardLedgerTest, NeitherAFlushNorADeleteIsALoss) {
  Write(100'000);
  EXPECT_EQ(Review(), "written");
  Restart();
  bytes_ = file_bytes_ = 1000;
  Write(0);
  EXPECT_EQ(Review(), "written");
  Restart();
  EXPECT_EQ(Review(), "written");
  bytes_ = file_bytes_ = 0;
  Write(0);
  EXPECT_EQ(Review(), "written");
}

TEST_F(ShardLedgerTest, AShardThatWasGivenUpCanBeLostAgain) {
  LoseTheShard();
  Commit(model::GiveUpShards{{kShard}});
  EXPECT_EQ(Review(), "given-up");
  EXPECT_EQ(fitness::TallyShards(report_).unavailable, 0U);
  LoseTheShard();
}

TEST_F(ShardLedgerTest, ALossEndsWithItsGroup) {
  LoseTheShard();
  Commit(model::DeleteShardGroup{"db", "rp", ShardGroupId(1)});
  EXPECT_TRUE(LostShards(*cluster_).empty());
  EXPECT_EQ(Review(), "none");
}

}  // namespace
}  // namespace almanac::server
