// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// When a shard is lost, and what ends the loss.
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/go/go_time.h"
#include "datanode/marker.h"
#include "model/apply/apply.h"
#include "model/commands.h"
#include "model/conditions/observations.h"
#include "supervisor/census/shard_notes.h"
#include "supervisor/fitness/standing.h"
#include "supervisor/ledger/shard_ledger.h"
#include "supervisor/losses/copy_review.h"
#include "supervisor/losses/loss_rules.h"

namespace almanac::supervisor {
namespace {

/// One shard, whose owners all behave alike.
/// Each review is the first of a new leader, unless `has_one_leader_`.
class ShardLedgerTest : public ::testing::Test {
 protected:
  explicit ShardLedgerTest(std::uint8_t replicas = 1) {
    for (std::uint64_t id = 1; id <= replicas; ++id) {
      const std::string host = std::to_string(id) + ".invalid";
      Commit(model::CreateDataNode{host + ":8086", host + ":8088"});
      owners_.emplace_back(id);
    }
    Commit(model::CreateDatabase{"db", model::RetentionPolicySpec{"rp", 0, 0, replicas}});
    Commit(model::CreateShardGroup{"db", "rp", 0});
    for (const NodeId id : owners_) Commit(model::RecordDisk{id, 0, epoch_});
    Restart();
  }

  void Commit(const model::Command& command) {
    model::EntryContext entry;
    entry.log_index = index_ = index_.Next();
    const model::Applied applied = model::Apply(cluster_, command, entry);
    EXPECT_EQ(applied.outcome.error, "");
    cluster_ = applied.next;
  }
  void Restart() {
    started_ = ++wall_;
    has_begun_empty_ = false;
  }
  void Write(std::uint64_t bytes) {
    has_begun_empty_ = has_begun_empty_ || !bytes_;
    bytes_ = bytes_.value_or(0) + bytes;
    modified_ = ++wall_;
  }

  void Observe(bool has_missed_write = false) {
    const auto time = [](std::int64_t second) { return WallTime{second * 1'000'000'000}; };
    std::map<ShardId, datanode::HeldShard> listed;
    if (bytes_) listed[kShard] = {kNode, "hot", FormatGoTime(time(modified_)), *bytes_, ""};
    listed[datanode::MarkerOf(epoch_)] = {kNode, "cold", "", 6, ""};
    ShardListing listing{{}, 0, Instant(), cluster_};
    listing.Fill(kNode, listed, nullptr, Instant());
    datanode::NodeStatistics statistics{{datanode::HandoffQueues::State::kListed, {}, ""}};
    statistics.started = time(started_);
    if (bytes_) {
      statistics.shards[kShard] = {
          .fields_created = has_begun_empty_ ? 1U : 0U,
          .cache_bytes = *bytes_ - file_bytes_,
          .file_bytes = file_bytes_,
          .files = file_bytes_ > 0 ? 1U : 0U,
          .cache_writes = !has_begun_empty_ && *bytes_ > file_bytes_ ? 1U : 0U,
          .log_bytes = *bytes_ - file_bytes_};
      statistics.shards[kShard].old_log_bytes = has_begun_empty_ ? 0 : *bytes_ - file_bytes_;
      if (counters_) statistics.shards[kShard] = *counters_;
    }
    const CopyReview last = has_one_leader_ && report_.review ? *report_.review : CopyReview();
    report_ = {cluster_, {}, nullptr};
    report_.taken_at_wall = time(++wall_);
    for (const NodeId id : owners_) {
      DataNodeReport& node = report_.nodes.emplace_back();
      node.node.id = id;
      node.listing = std::make_shared<const ShardListing>(listing);
      if (stray_bytes_) node.unowned = {{kShard, *stray_bytes_, std::nullopt}};
      if (!has_statistics_) continue;
      node.reading = {std::make_shared<const datanode::NodeStatistics>(statistics), Instant()};
    }
    if (has_missed_write) report_.missed_writes = {MissedWrite{kShard, kNode}};
    report_.review = std::make_shared<const CopyReview>(ReviewCopies(last, report_));
  }

  /// Commits what the ledger finds, and returns the shard's presence, or "none".
  std::string Review() {
    Observe();
    for (const auto& command : LedgerCommands(*cluster_, report_)) Commit(command);
    const model::ShardNote* note = model::ObservationsOf(*cluster_).notes.Find(kShard);
    return note == nullptr ? "none" : std::string(model::Name(note->presence));
  }

  void NoteRejection() {
    const model::Doubt doubt = NewRejection(report_, StartOf(*report_.nodes[0].reading.value));
    Commit(model::NoteCopies{.changes = {{.shard = kShard, .node = kNode, .opened = {doubt}}}});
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
  std::vector<NodeId> owners_;
  CensusReport report_;
  bool has_statistics_ = true;
  std::optional<std::uint64_t> bytes_;
  std::optional<std::uint64_t> stray_bytes_;
  std::optional<datanode::ShardCounters> counters_;  ///< Replaces those that follow from the rest.
  std::uint64_t file_bytes_ = 0;
  std::uint64_t epoch_ = 1;
  bool has_one_leader_ = false;
  bool has_begun_empty_ = false;
  LogIndex index_;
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

TEST_F(ShardLedgerTest, ARepairedCopyMayBeWrittenBeforeItIsListed) {
  LoseTheShard();
  NoteRejection();
  EXPECT_EQ(Review(), "lost");
  Restart();
  bytes_ = 100'000;
  Write(100);
  EXPECT_EQ(Review(), "written");
  EXPECT_EQ(Review(), "written");
}

TEST_F(ShardLedgerTest, ARejectionProvesNothingAfterAStartWithoutTheFiles) {
  LoseTheShard();
  NoteRejection();
  Restart();
  EXPECT_EQ(Review(), "lost");
  Write(100'000);
  Restart();
  EXPECT_EQ(Review(), "lost");
}

TEST_F(ShardLedgerTest, TheRepairOfALaterCopyDoesNotEndALoss) {
  LoseTheShard();
  Write(100'000);
  EXPECT_EQ(Review(), "lost");
  Restart();
  bytes_.reset();
  EXPECT_EQ(Review(), "lost");
  NoteRejection();
  Restart();
  bytes_ = 100'000;
  EXPECT_EQ(Review(), "lost");
}

TEST_F(ShardLedgerTest, GrowthAcrossARestartDoesNotEndALoss) {
  LoseTheShard();
  for (const std::uint64_t bytes : {100'000U, 1'000'000U, 0U}) {
    Write(bytes);
    Restart();
    EXPECT_EQ(Review(), "lost");
    EXPECT_EQ(Review(), "lost");
  }
}

TEST_F(ShardLedgerTest, AClockThatIsSetBackDoesNotEndALoss) {
  LoseTheShard();
  wall_ = 100;
  Restart();
  Write(100'000);
  EXPECT_EQ(Review(), "lost");
  Restart();
  EXPECT_EQ(Review(), "lost");
}

TEST_F(ShardLedgerTest, ALossLastsUntilAllFilesOpen) {
  has_one_leader_ = true;
  file_bytes_ = 100'000;
  LoseTheShard();
  for (const std::uint64_t bytes : {90'000U, 100'000U}) {
    Restart();
    bytes_ = file_bytes_ = bytes;
    EXPECT_EQ(Review(), bytes == 100'000 ? "written" : "lost");
  }
}

TEST_F(ShardLedgerTest, ALossLastsUntilTheLogReturnsToo) {
  has_one_leader_ = true;
  file_bytes_ = 60'000;
  LoseTheShard();
  Restart();
  bytes_ = file_bytes_;
  EXPECT_EQ(Review(), "lost");
  Restart();
  bytes_ = 100'000;
  EXPECT_EQ(Review(), "written");
}

TEST_F(ShardLedgerTest, ALogThatReturnsDoesNotLackTheFilesOfItsReplacement) {
  LoseTheShard();
  const std::int64_t old = modified_;
  Write(file_bytes_ = 1000);
  EXPECT_EQ(Review(), "lost");
  Restart();
  bytes_ = 100'000;
  file_bytes_ = 0;
  modified_ = old;
  EXPECT_EQ(Review(), "written");
  Observe();
  EXPECT_EQ(fitness::TallyShards(report_).unavailable, 0U);
}

TEST_F(ShardLedgerTest, AWriteBeforeTheCommitDoesNotHideALoss) {
  has_one_leader_ = true;
  Write(100);
  Observe();
  bytes_.reset();
  Observe();
  Write(100);
  Observe();
  EXPECT_EQ(Review(), "lost");
  EXPECT_EQ(Review(), "lost");
  EXPECT_EQ(model::DoubtsAsOf(*cluster_, kShard), LogIndex());
}

TEST_F(ShardLedgerTest, AWriteBeforeTheFirstListingDoesNotHideALoss) {
  Write(100);
  EXPECT_EQ(Review(), "written");
  Restart();
  bytes_.reset();
  Write(100);
  EXPECT_EQ(Review(), "lost");
}

TEST_F(ShardLedgerTest, ObservingTheWriteThatCreatesTheCopyDoesNotHideALoss) {
  has_one_leader_ = true;
  for (const bool are_statistics_late : {false, true}) {
    Write(100'000);
    EXPECT_EQ(Review(), "written");
    Restart();
    bytes_ = 0;
    modified_ = ++wall_;
    if (are_statistics_late) {
      has_statistics_ = false;
      EXPECT_EQ(Review(), "written");
      EXPECT_EQ(Review(), "written");
      has_statistics_ = has_begun_empty_ = true;
      Write(200);
    }
    Observe();
    EXPECT_EQ(UnrecordedLosses(*cluster_, report_), std::set{kShard});
    EXPECT_EQ(Review(), "lost");
    EXPECT_TRUE(UnrecordedLosses(*cluster_, report_).empty());
    Commit(model::GiveUpShards{{kShard}});
    Write(100'000);
    Review();
  }
}

TEST_F(ShardLedgerTest, ACopyThatWasEmptyBeforeTheStartIsNoLossHoweverLateTheStatisticsAre) {
  has_one_leader_ = true;
  Write(100'000);
  EXPECT_EQ(Review(), "written");
  bytes_ = 0;
  Restart();
  for (const bool has_statistics : {false, true}) {
    has_statistics_ = has_statistics;
    EXPECT_EQ(Review(), "written");
  }
  has_begun_empty_ = true;
  Write(200);
  EXPECT_EQ(Review(), "written");
}

/// The counters of a copy without files that has taken writes with new fields.
datanode::ShardCounters BusyCopy(std::uint64_t requests, std::uint64_t cached, std::uint64_t stored,
                                 std::uint64_t old_log_bytes) {
  datanode::ShardCounters counters{.requests = requests,
                                   .stored = stored,
                                   .fields_created = 1,
                                   .cache_bytes = 100'000,
                                   .log_writes = stored,
                                   .cache_writes = cached,
                                   .log_bytes = old_log_bytes + 1000};
  counters.old_log_bytes = old_log_bytes;
  return counters;
}

TEST_F(ShardLedgerTest, WritesInFlightAtARestartAreNoLoss) {
  has_one_leader_ = true;
  Write(100'000);
  EXPECT_EQ(Review(), "written");
  for (const std::uint64_t log_bytes : {100'000U, 20'000'000U}) {
    for (const std::uint64_t stored : {0U, 5U}) {
      Restart();
      Write(100);
      counters_ = BusyCopy(stored + 24, stored + 10, stored, log_bytes);
      EXPECT_EQ(Review(), "written");
      EXPECT_EQ(Review(), "written");
      counters_ = BusyCopy(30, 40, 30, log_bytes);
      EXPECT_EQ(Review(), "written");
    }
  }
}

TEST_F(ShardLedgerTest, WritesInFlightHideNoLoss) {
  has_one_leader_ = true;
  // A closed segment looks like a replayed log, and so does a write between two counters.
  for (const auto& unclear : {BusyCopy(30, 28, 20, 11'000'000), BusyCopy(30, 31, 29, 0)}) {
    counters_.reset();
    Write(100'000);
    EXPECT_EQ(Review(), "written");
    Restart();
    Write(100);
    counters_ = unclear;
    EXPECT_EQ(Review(), "written");
    EXPECT_EQ(Review(), "written");
    counters_ = BusyCopy(40, 40, 40, unclear.old_log_bytes);
    EXPECT_EQ(Review(), "lost");
    Commit(model::GiveUpShards{{kShard}});
    Review();
  }
  Review();
  Restart();
  Write(100);
  counters_ = BusyCopy(30, 28, 20, 0);
  EXPECT_EQ(Review(), "lost");
}

TEST_F(ShardLedgerTest, AStrayHidesNoLoss) {
  for (const std::uint64_t bytes : {6U, 100U, 100'000U}) {
    stray_bytes_ = bytes;
    LoseTheShard();
    Write(100);
    EXPECT_EQ(Review(), "lost");
    stray_bytes_.reset();
    EXPECT_EQ(Review(), "lost");
    Commit(model::GiveUpShards{{kShard}});
  }
}

TEST_F(ShardLedgerTest, AnAdoptedStrayEndsALossOnlyByItsSizeAndItsAge) {
  const auto adopt = [this](std::uint64_t bytes, std::int64_t second) {
    ListedCopy stray;
    stray.bytes = bytes;
    stray.modified_at = second * 1'000'000'000;
    return NoteOfAdoption(*model::ObservationsOf(*cluster_).notes.Find(kShard), stray);
  };
  stray_bytes_ = 100;
  LoseTheShard();
  const std::int64_t old = modified_;
  EXPECT_EQ(adopt(100'000, old).presence, model::ShardPresence::kWritten);
  const model::ShardNote tiny = adopt(100, old);
  Write(100'000);
  EXPECT_EQ(Review(), "lost");
  EXPECT_EQ(adopt(100'000, modified_).presence, model::ShardPresence::kLost);
  EXPECT_EQ(adopt(100'000, old).presence, model::ShardPresence::kWritten);

  Commit(model::NoteShards{{tiny}});
  Restart();
  bytes_ = 100'000;
  modified_ = old;
  EXPECT_EQ(Review(), "lost") << "the stray's age must not count once it is an owner's copy";
}

TEST_F(ShardLedgerTest, NoStrayEndsALossOfUnknownSize) {
  LoseTheShard();
  ListedCopy stray;
  stray.bytes = 100;
  EXPECT_EQ(NoteOfAdoption(*model::ObservationsOf(*cluster_).notes.Find(kShard), stray).presence,
            model::ShardPresence::kLost);
}

TEST_F(ShardLedgerTest, TheDiskThatHasLostAShardDoesNotBringItBack) {
  LoseTheShard();
  Commit(model::RecordDisk{kNode, 1, epoch_ = 2, model::DiskKind::kNew});
  EXPECT_EQ(Review(), "lost");
  Commit(model::RecordDisk{kNode, 2, epoch_ = 3, model::DiskKind::kOld, 1});
  Write(100);
  EXPECT_EQ(Review(), "lost");
}

TEST_F(ShardLedgerTest, OneReviewYieldsAllEntries) {
  model::NoteShards unknown;
  for (std::uint64_t id = 2; id < 25'000; ++id) unknown.notes.push_back({ShardId(id)});
  Commit(unknown);
  Observe();
  EXPECT_EQ(LedgerCommands(*cluster_, report_).size(), 3U);
  Review();
  EXPECT_TRUE(model::ObservationsOf(*cluster_).notes.empty());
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
  Write(100'000);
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

/// All owners reject a shard that no listing has shown, and restart before its loss is committed.
class RejectedReplicasTest : public ShardLedgerTest {
 protected:
  RejectedReplicasTest() : ShardLedgerTest(3) {
    has_one_leader_ = true;
    EXPECT_EQ(Review(), "none");
    Observe(/*has_missed_write=*/true);
    for (const NodeId id : owners_) {
      model::CopyChange change{kShard, id};
      change.held_at = 1;
      change.opened = {NewRejection(report_, StartOf(*report_.nodes[0].reading.value))};
      Commit(model::NoteCopies{.changes = {change}});
    }
    Observe();
    Restart();
  }
};

TEST_F(RejectedReplicasTest, AnUncommittedMissedWriteDoesNotEraseARejection) {
  const model::CopyState state = StateOfCopy(report_, *cluster_, kShard, kNode);
  EXPECT_NE(FindRejection(state), nullptr);
}

TEST_F(RejectedReplicasTest, ARepairBeforeTheCommitLeavesNoLoss) {
  bytes_ = 100'000;
  Write(100);
  EXPECT_EQ(Review(), "written");
  EXPECT_EQ(Review(), "written");
}

TEST_F(RejectedReplicasTest, ARepairCountsOnceTheStatisticsShowIt) {
  bytes_ = 100'000;
  Write(100);
  has_statistics_ = false;
  EXPECT_EQ(Review(), "lost");
  has_statistics_ = true;
  EXPECT_EQ(Review(), "written");
  EXPECT_EQ(Review(), "written");
}

TEST_F(RejectedReplicasTest, CopiesThatWritesHaveCreatedAgainStayLost) {
  for (const bool has_statistics : {false, true}) {
    has_statistics_ = has_statistics;
    Write(100'000);
    EXPECT_EQ(Review(), "lost");
  }
  Restart();
  EXPECT_EQ(Review(), "lost");
  Write(1'000'000);
  EXPECT_EQ(Review(), "lost");
}

}  // namespace
}  // namespace almanac::supervisor
