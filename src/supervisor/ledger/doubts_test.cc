// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// From observations to conditions: the review of the copies, the ledger, Apply() and the judge.
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/text/lists.h"
#include "datanode/marker.h"
#include "model/apply/apply.h"
#include "supervisor/census/shard_notes.h"
#include "supervisor/fitness/readiness.h"
#include "supervisor/fitness/standing.h"
#include "supervisor/ledger/shard_ledger.h"
#include "supervisor/losses/copy_review.h"

namespace almanac::supervisor {
namespace {

/// The nodes A and B own one shard.
class DoubtsTest : public ::testing::Test {
 protected:
  using Counters = datanode::ShardCounters;
  static constexpr NodeId kA{1};
  static constexpr NodeId kB{2};
  static constexpr ShardId kShard{1};
  inline static const Counters kFlushed{.file_bytes = 9000, .files = 1};
  inline static const Counters kNewlyWritten{.fields_created = 1, .points = 1, .cache_bytes = 50};

  void Begin(const Counters& copy = kFlushed) {
    Create(model::kSupportedLevel, copy);
    Round();
  }
  void Create(model::FeatureLevel level, const Counters& copy) {
    cluster_ = model::BootstrapCluster({}, "m", "m", level);
    for (const char* name : {"a", "b"}) Commit(model::CreateDataNode{name, name});
    Commit(model::CreateDatabase{"db", model::RetentionPolicySpec{"rp", 0, 0, 2}});
    Commit(model::CreateShardGroup{"db", "rp", 0});
    for (const NodeId node : {kA, kB}) {
      Commit(model::RecordDisk{node, 0, 1});
      Restart(node, copy);
    }
    RestartServer();
  }

  void Commit(const model::Command& command) {
    model::EntryContext entry;
    entry.log_index = index_ = index_.Next();
    const model::Applied applied = model::Apply(cluster_, command, entry);
    EXPECT_EQ(applied.outcome.error, "");
    cluster_ = applied.next;
  }
  void Restart(NodeId node, const std::optional<Counters>& copy) {
    started_[node] = WallTime{++wall_};
    copies_[node] = copy;
  }
  void RestartServer() { report_ = {}; }

  void Observe(std::vector<MissedWrite> missed = {}) {
    CensusReport next{cluster_, {}, nullptr};
    next.taken_at_wall = WallTime{++wall_};
    next.missed_writes = std::move(missed);
    for (const auto& [id, copy] : copies_) {
      datanode::NodeStatistics statistics{{datanode::HandoffQueues::State::kListed, {}, ""}};
      statistics.started = started_[id];
      datanode::HeldShards held;
      held[datanode::MarkerOf(1)].size_bytes = 6;
      if (copy) {
        statistics.shards[kShard] = *copy;
        held[kShard].size_bytes = copy->file_bytes + copy->cache_bytes;
      }
      ShardListing listing{{}, 0, Instant(), cluster_};
      listing.Fill(id, held, nullptr, Instant());
      DataNodeReport& node = next.nodes.emplace_back();
      node.node.id = id;
      node.listing = std::make_shared<const ShardListing>(listing);
      node.reading = {std::make_shared<const datanode::NodeStatistics>(statistics), Instant()};
    }
    next.review = std::make_shared<const CopyReview>(
        ReviewCopies(report_.review ? *report_.review : CopyReview(), next));
    next.shards = std::make_shared<const ShardTally>(fitness::TallyShards(next));
    report_ = next;
  }
  /// Returns the number of entries.
  std::size_t Round(std::vector<MissedWrite> missed = {}) {
    Observe(std::move(missed));
    const std::vector<model::Command> commands = LedgerCommands(*cluster_, report_);
    for (const model::Command& command : commands) Commit(command);
    return commands.size();
  }

  /// The node's readiness, and the conditions of its copy.
  [[nodiscard]] std::string Judged(NodeId node) const {
    const fitness::Judge judge({report_, *cluster_});
    return std::string(Name(ReadinessOf(judge, node))) + ": " +
           FormatList(NamesOf(judge.OfShard(kShard).Find(node)->conditions));
  }
  model::RecordVerdicts CleanComparison() {
    return {{{.shard = kShard,
              .compared_at = ++wall_,
              .doubts_as_of = model::DoubtsAsOf(*cluster_, kShard)}}};
  }
  /// Returns the command that ends the repair.
  model::AdvanceTask StartRepair() {
    Commit(model::StartJob{model::JobKind::kRepair, "", {{kShard, model::TaskKind::kRepair}}});
    return {.job = model::JobsOf(*cluster_).last_id,
            .to = model::TaskStep::kFinished,
            .result = model::TaskResult::kDone};
  }

  std::shared_ptr<const model::Cluster> cluster_;
  std::map<NodeId, std::optional<Counters>> copies_;
  std::map<NodeId, WallTime> started_;
  CensusReport report_;
  LogIndex index_;
  std::int64_t wall_ = 1000;
};

TEST_F(DoubtsTest, AListingFromBeforeAMergeIntoTheLastOwnerShowsNoLoss) {
  for (const bool is_merged : {true, false}) {
    Begin();
    Restart(kA, std::nullopt);
    Round();
    Observe();
    if (is_merged) {
      Commit(model::StartJob{model::JobKind::kRemove, "", {{kShard, model::TaskKind::kDrop, kB}}});
      Commit(model::AdvanceTask{.job = model::JobsOf(*cluster_).last_id,
                                .to = model::TaskStep::kFinished,
                                .result = model::TaskResult::kDone});
    }
    Commit(model::RemoveShardOwner{kShard, kB});
    for (const model::Command& command : LedgerCommands(*cluster_, report_)) Commit(command);
    EXPECT_EQ(LostShards(*cluster_).empty(), is_merged);
  }
}

TEST_F(DoubtsTest, ATaskThatHasMergedNothingDoesNotDelayALoss) {
  using enum model::TaskResult;
  for (const model::TaskResult result : {kCancelled, kNodeRemoved, kFilesKept}) {
    Begin();
    Restart(kA, std::nullopt);
    Round();
    Observe();
    Commit(model::StartJob{model::JobKind::kRemove, "", {{kShard, model::TaskKind::kDrop, kB}}});
    Commit(model::AdvanceTask{.job = model::JobsOf(*cluster_).last_id,
                              .to = model::TaskStep::kFinished,
                              .result = result});
    Commit(model::RemoveShardOwner{kShard, kB});
    for (const model::Command& command : LedgerCommands(*cluster_, report_)) Commit(command);
    EXPECT_FALSE(LostShards(*cluster_).empty()) << Name(result);
  }
}

TEST_F(DoubtsTest, AHealthyShardNeedsTwoEntries) {
  Begin(Counters());
  std::size_t entries = 0;
  for (const Counters& copy : {Counters{.cache_bytes = 9000}, kFlushed, kFlushed}) {
    copies_ = {{kA, copy}, {kB, copy}};
    entries += Round();
    RestartServer();
    entries += Round();
  }
  EXPECT_EQ(entries, 2U);
}

TEST_F(DoubtsTest, TheLeaderActsBeforeOneEntryChangesTheBaselineAndOpensTheDoubt) {
  Begin();
  Restart(kA, std::nullopt);
  Observe();
  EXPECT_EQ(Judged(kA), "incomplete: missing, writes-missed");
  copies_[kA] = kNewlyWritten;
  Observe();
  Observe();
  EXPECT_EQ(Judged(kA), "incomplete: points-lost");
  EXPECT_EQ(Round(), 1U);
  EXPECT_FALSE(HistoryOfFiles(*cluster_, kA, kShard).has_had_files);
  RestartServer();
  Round();
  EXPECT_EQ(Judged(kA), "incomplete: points-lost");
}

TEST_F(DoubtsTest, AShardThatVanishesBetweenItsFirstListingAndItsNoteIsLost) {
  for (const bool has_held : {false, true}) {
    Begin(Counters());
    if (has_held) copies_ = {{kA, kNewlyWritten}, {kB, kNewlyWritten}};
    Observe();
    copies_ = {{kA, std::nullopt}, {kB, std::nullopt}};
    Round();
    EXPECT_EQ(LostShards(*cluster_).size(), has_held ? 1U : 0U);
    EXPECT_EQ(Round(), 0U);
  }
}

TEST_F(DoubtsTest, AFirstListingFindsOnlyACopyThatHasHeldPoints) {
  for (const bool has_held : {false, true}) {
    Begin(has_held ? kNewlyWritten : Counters());
    RestartServer();
    Restart(kA, std::nullopt);
    copies_[kB] = kNewlyWritten;
    Round();
    EXPECT_EQ(Judged(kA), has_held ? "incomplete: missing, writes-missed" : "ok: unconfirmed");
  }
}

TEST_F(DoubtsTest, ACopyThatBeginsEmptyIsOnlySuspectedUnlessAnotherHoldsMore) {
  const auto after = [this](const Counters& before, const Counters& now) {
    Begin(before);
    RestartServer();
    Restart(kA, now);
    Round();
    return Judged(kA);
  };
  EXPECT_EQ(after(kFlushed, kNewlyWritten), "incomplete: points-lost");
  EXPECT_EQ(after(kNewlyWritten, kNewlyWritten), "ok: writes-missed");
  EXPECT_EQ(after({}, kNewlyWritten), "ok: ");
  EXPECT_EQ(after(kFlushed, {.fields_created = 1, .file_bytes = 90, .files = 1}), "ok: ");
  EXPECT_EQ(after(kNewlyWritten, {.fields_created = 1, .cache_bytes = 90, .cache_writes = 1}),
            "ok: ");
}

TEST_F(DoubtsTest, CountersThatStartAgainUnderOneProcessAreASuspicion) {
  Begin({.fields_created = 1, .points = 5, .cache_bytes = 60});
  Round();
  EXPECT_EQ(Judged(kA), "ok: ");
  copies_[kA] = kNewlyWritten;
  Round();
  EXPECT_EQ(Judged(kA), "ok: writes-missed");
}

TEST_F(DoubtsTest, OnlyOpeningWholeClosesAFailureToOpen) {
  for (const std::uint64_t bytes : {9000U, 4000U}) {
    Begin();
    Restart(kA, std::nullopt);
    Round();
    Restart(kA, Counters{.file_bytes = bytes, .files = 1});
    Round();
    EXPECT_EQ(Judged(kA), bytes == 9000 ? "ok: writes-missed" : "incomplete: points-lost");
  }
}

TEST_F(DoubtsTest, AWitnessTellsADeleteFromFilesThatWereNotLoaded) {
  const auto after = [this](const Counters& witness, bool restarts) {
    Begin();
    Restart(kA, Counters());
    copies_[kB] = witness;
    if (restarts) Restart(kB, witness);
    Round();
    return Judged(kA) + (HistoryOfFiles(*cluster_, kA, kShard).is_unloaded ? "(guarded)" : "");
  };
  EXPECT_EQ(after({}, false), "ok: ");
  EXPECT_EQ(after(kNewlyWritten, false), "ok: ");
  EXPECT_EQ(after({}, true), "ok: (guarded)");
  EXPECT_EQ(after(kFlushed, false), "incomplete: unreadable, unloaded(guarded)");
}

TEST_F(DoubtsTest, OnlyAWitnessWhoseFilesShrinkEnoughTakesBackItsTestimony) {
  const auto after = [this](std::uint64_t file_bytes, bool restarts) {
    Begin();
    Restart(kA, Counters{.cache_bytes = 100, .cache_writes = 1});
    Round();
    RestartServer();
    copies_[kB] = Counters{.file_bytes = file_bytes, .files = 1};
    if (restarts) Restart(kB, copies_[kB]);
    Round();
    // Later writes are no evidence.
    copies_[kA] = Counters{.cache_bytes = 100'000, .cache_writes = 1};
    Round();
    return Judged(kA);
  };
  EXPECT_EQ(after(200, false), "ok: unloaded");
  EXPECT_EQ(after(200, true), "incomplete: unreadable, unloaded");
  EXPECT_EQ(after(4000, false), "incomplete: unreadable, unloaded");
  EXPECT_EQ(after(9000, false), "incomplete: unreadable, unloaded");
}

TEST_F(DoubtsTest, ALossOfOneCopyAfterTheOtherOutlastsEqualReplicasAndChangesOfOwners) {
  Begin();
  for (const NodeId node : {kA, kB}) {
    EXPECT_TRUE(LostShards(*cluster_).empty());
    Restart(node, std::nullopt);
    Round();
    copies_[node] = kFlushed;
    Round();
  }
  Commit(CleanComparison());
  Round();
  EXPECT_EQ(Judged(kA) + Judged(kB), "ok: ok: ");
  Commit(model::RemoveShardOwner{kShard, kA});
  Round();
  EXPECT_EQ(LostShards(*cluster_), std::vector{kShard});
}

TEST_F(DoubtsTest, OnlyARepairOrAComparisonThatBeganLaterClosesADoubt) {
  for (const bool repairs : {false, true}) {
    const auto start = [&] {
      return repairs ? model::Command(StartRepair()) : model::Command(CleanComparison());
    };
    Begin();
    const model::Command too_early = start();
    Round({{kShard, kA}, {kShard, kA, model::DoubtCause::kDroppedHandoff}});
    Commit(too_early);
    Round();
    EXPECT_EQ(Judged(kB), "ok: ");
    RestartServer();
    Round();
    EXPECT_EQ(Judged(kA), "ok: handoff-dropped, writes-missed");
    EXPECT_EQ(Judged(kB), "ok: ");
    Commit(start());
    Round();
    RestartServer();
    Round();
    EXPECT_EQ(Judged(kA) + Judged(kB), "ok: ok: ");
  }
}

TEST_F(DoubtsTest, AReleasedMarkOutlastsAVerdictFromAFastClockAndMovesIntoTheRecord) {
  Create(model::FeatureLevel::kTurns, kFlushed);
  Commit(model::RecordVerdicts{{{.shard = kShard, .compared_at = 1'000'000}}});
  Commit(model::NoteShards{{{.shard = kShard, .bytes = 9000, .missed_by = {kA}}}});
  Commit(model::RaiseFeatureLevel{model::kFloorLevel});
  Round();
  Round();
  Round();
  EXPECT_TRUE(model::ObservationsOf(*cluster_).notes.Find(kShard)->missed_by.empty());
  RestartServer();
  EXPECT_EQ(Round(), 0U);
  EXPECT_EQ(Judged(kA), "ok: writes-missed");
}

TEST_F(DoubtsTest, ADropLeavesNothingInTheRecord) {
  Begin();
  Round({{kShard, kA}});
  Commit(model::DropDatabase{"db"});
  EXPECT_EQ(Round(), 1U);
  EXPECT_TRUE(model::ObservationsOf(*cluster_).copies.empty());
}

TEST_F(DoubtsTest, AJoinThatIsBehindCountsAtOnceAndOnlyItsTaskClosesIt) {
  using enum model::TaskStep;
  for (const bool is_behind : {false, true}) {
    Begin();
    Commit(model::RemoveShardOwner{kShard, kA});
    Commit(model::StartJob{.tasks = {{kShard, model::TaskKind::kAdd, kB, kA}}});
    Commit(model::AdvanceTask{.job = model::JobId(1),
                              .to = kCatchUp,
                              .owners = model::ChangeShardOwners{kShard, kA},
                              .is_behind = is_behind});
    const std::string expected = is_behind ? "catching-up: joining" : "ok: ";
    EXPECT_EQ(Judged(kA), expected);
    Commit(CleanComparison());
    RestartServer();
    Round();
    EXPECT_EQ(Judged(kA), expected);
    Commit(model::AdvanceTask{model::JobId(1), 0, kCatchUp, kFinished, model::TaskResult::kDone});
    EXPECT_EQ(Judged(kA), "ok: ");
  }
}

}  // namespace
}  // namespace almanac::supervisor
