// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// When a snapshot is due, and what may leave the log afterwards.
//
// Layer: consensus/raft.
#include "consensus/raft/snapshotting.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "testing/sim/machines.h"
#include "testing/sim/sim_snapshots.h"

namespace almanac::consensus::raft {
namespace {

class SizedLog final : public LogStorage {
 public:
  void Write(const LogWrite& /*write*/, std::function<void(Status)> done) override { done({}); }
  void Compact(LogIndex /*index*/) override {}
  void Reset(LogIndex /*index*/, Term /*term*/, const HardState& /*hard_state*/,
             std::function<void(Status)> done) override {
    done({});
  }
  [[nodiscard]] std::uint64_t bytes() const override { return size; }
  std::uint64_t size = 0;
};

class NoTransport final : public PeerTransport {
 public:
  void Send(RaftId /*to*/, std::string_view /*message*/) override {}
  void Flush() override {}
  void SendSnapshot(RaftId /*to*/, std::string_view /*message*/,
                    const SnapshotMeta& /*meta*/) override {}
};

/// Runs the work when the test says so.
class HeldRunner final : public BackgroundRunner {
 public:
  [[nodiscard]] bool Run(std::function<Status()> work, std::function<void(Status)> then) override {
    if (is_busy) return false;
    work_ = std::move(work);
    then_ = std::move(then);
    return true;
  }
  [[nodiscard]] bool has_work() const { return work_ != nullptr; }
  /// All that there is, and what follows from it.
  void Finish() {
    while (has_work()) {
      const auto work = std::exchange(work_, nullptr);
      std::exchange(then_, nullptr)(work());
    }
  }
  bool is_busy = false;

 private:
  std::function<Status()> work_;
  std::function<void(Status)> then_;
};

class SnapshottingTest : public ::testing::Test {
 protected:
  static RaftCoreOptions Options() {
    RaftCoreOptions options;
    options.snapshot_log_bytes = 1000;
    options.trailing_entries = 10;
    return options;
  }
  static SnapshotMeta At(std::uint64_t index) { return {LogIndex(index), Term(1), {}}; }

  void Append(std::uint64_t first, std::uint64_t last, std::uint64_t bytes_each) {
    for (std::uint64_t i = first; i <= last; ++i) {
      log_.size += bytes_each;
      snapshotting_.OnAppended(LogIndex(i), bytes_each);
    }
  }

  void StartIfDue(std::uint64_t applied, bool is_wanted_by_peer) {
    if (snapshotting_.IsDue(LogIndex(applied), is_wanted_by_peer)) snapshotting_.Start(At(applied));
  }

  SizedLog log_;
  testing::sim::SimDisk disk_;
  testing::sim::SimSnapshots store_{disk_};
  NoTransport transport_;
  testing::sim::RecordingMachine machine_;
  HeldRunner runner_;
  RaftCoreEnvironment environment_{.log = log_,
                                   .snapshots = store_,
                                   .transport = transport_,
                                   .state_machine = machine_,
                                   .background = runner_,
                                   .on_fatal = {}};
  std::vector<Snapshotting::Durable> durable_;
  Snapshotting snapshotting_{Options(), environment_, [this](const Snapshotting::Durable& durable) {
                               durable_.push_back(durable);
                             }};
};

TEST_F(SnapshottingTest, IsDueWhenTheLogHasGrown) {
  Append(2, 20, 50);
  StartIfDue(20, false);
  EXPECT_FALSE(runner_.has_work()) << "950 of 1000 bytes";
  Append(21, 23, 50);
  StartIfDue(23, false);
  EXPECT_TRUE(runner_.has_work());
}

TEST_F(SnapshottingTest, APostponedCompactionDoesNotDelayTheNextSnapshot) {
  log_.size = 5000;
  snapshotting_.OnCompacted();
  log_.size = 0;
  Append(2, 30, 50);
  StartIfDue(30, false);
  EXPECT_TRUE(runner_.has_work());
}

TEST_F(SnapshottingTest, TwiceTheLastSnapshotCounts) {
  disk_.snapshots.emplace(LogIndex(1),
                          testing::sim::SimDisk::StoredSnapshot{At(1), std::string(2000, 'x')});
  snapshotting_.SetNewest(At(1));
  Append(2, 60, 50);
  StartIfDue(60, false);
  EXPECT_FALSE(runner_.has_work()) << "2950 bytes, the last snapshot has 2000";
  Append(61, 90, 50);
  StartIfDue(90, false);
  EXPECT_TRUE(runner_.has_work());
}

TEST_F(SnapshottingTest, KeepsTrailingEntries) {
  Append(2, 60, 20);
  StartIfDue(60, false);
  runner_.Finish();
  ASSERT_EQ(durable_.size(), 1U);
  EXPECT_EQ(durable_[0].meta, At(60));
  EXPECT_EQ(durable_[0].compact_to, LogIndex(50));
  EXPECT_EQ(store_.newest(), At(60));
}

TEST_F(SnapshottingTest, KeepsNoMoreBytesThanTheLimit) {
  Append(2, 60, 300);
  StartIfDue(60, false);
  runner_.Finish();
  ASSERT_EQ(durable_.size(), 1U);
  EXPECT_EQ(durable_[0].compact_to, LogIndex(57)) << "three entries of 300 bytes, not ten";
}

TEST_F(SnapshottingTest, WhatIsKeptMakesNoneDue) {
  Append(2, 60, 90);
  StartIfDue(60, false);
  runner_.Finish();
  snapshotting_.OnCompacted();  // The log still has more than the limit.
  Append(61, 61, 90);
  StartIfDue(61, false);
  EXPECT_FALSE(runner_.has_work());
}

TEST_F(SnapshottingTest, PeersWishAndRequestNeedSomethingNew) {
  snapshotting_.SetNewest(At(5));
  StartIfDue(5, true);
  EXPECT_FALSE(runner_.has_work()) << "the newest is of this index";
  StartIfDue(6, true);
  EXPECT_TRUE(runner_.has_work());
  runner_.Finish();
  snapshotting_.Request();
  StartIfDue(7, false);
  EXPECT_TRUE(runner_.has_work());
}

TEST_F(SnapshottingTest, OneAtATimeAndLaterWhereTheWorkersAreBusy) {
  runner_.is_busy = true;
  snapshotting_.Request();
  StartIfDue(6, false);
  EXPECT_FALSE(runner_.has_work());
  runner_.is_busy = false;
  StartIfDue(6, false);
  EXPECT_TRUE(runner_.has_work());
  snapshotting_.Request();
  StartIfDue(7, false);
  runner_.Finish();
  EXPECT_EQ(durable_.size(), 1U);
}

TEST_F(SnapshottingTest, FailureIsTriedAgainLater) {
  disk_.faults.is_full = true;
  snapshotting_.Request();
  StartIfDue(6, false);
  runner_.Finish();
  EXPECT_TRUE(durable_.empty());
  disk_.faults.is_full = false;
  snapshotting_.Request();
  StartIfDue(6, false);
  EXPECT_FALSE(runner_.has_work()) << "not at once";
  for (std::uint32_t i = 0; i < 10 * kElectionTicks; ++i) snapshotting_.OnTick();
  StartIfDue(6, false);
  ASSERT_TRUE(runner_.has_work());
  runner_.Finish();
  EXPECT_EQ(durable_.size(), 1U);
}

TEST_F(SnapshottingTest, FailureIsTriedAgainSoonerIfTheLogGrows) {
  disk_.faults.is_full = true;
  int attempts = 0;
  for (std::uint64_t index = 6; index < 6 + 64; ++index) {
    snapshotting_.OnAppended(LogIndex(index), Options().snapshot_log_bytes + 1);
    snapshotting_.Request();
    StartIfDue(index, false);
    if (!runner_.has_work()) continue;
    ++attempts;
    runner_.Finish();
  }
  EXPECT_GE(attempts, 5) << "without a tick";
  EXPECT_LE(attempts, 8) << "at doubling intervals";
}

TEST_F(SnapshottingTest, AfterALongFailureTheRetryComesBeforeTheLogFillsFreedSpace) {
  constexpr std::uint64_t kMebibyte = 1 << 20;
  std::uint64_t index = 6;
  const auto append = [&] {
    snapshotting_.OnAppended(LogIndex(index), kMebibyte);
    snapshotting_.Request();
    StartIfDue(index++, false);
    if (runner_.has_work()) runner_.Finish();
  };
  disk_.faults.is_full = true;
  for (int i = 0; i < 70; ++i) append();
  ASSERT_TRUE(durable_.empty());
  disk_.faults.is_full = false;
  for (int i = 0; i < 5; ++i) append();
  EXPECT_FALSE(durable_.empty());
}

TEST_F(SnapshottingTest, ReceivedOneMeanwhileWins) {
  snapshotting_.Request();
  StartIfDue(6, false);
  snapshotting_.SetNewest(At(100));
  runner_.Finish();
  EXPECT_TRUE(durable_.empty());
  EXPECT_EQ(snapshotting_.newest_index(), LogIndex(100));
}

TEST_F(SnapshottingTest, DeletesOldOnesInTheBackground) {
  for (const std::uint64_t index : {6U, 7U, 8U}) {
    snapshotting_.Request();
    StartIfDue(index, false);
    runner_.Finish();
  }
  EXPECT_EQ(disk_.snapshots.size(), Snapshotting::kKept);
}

TEST_F(SnapshottingTest, RemembersTheNewestTwo) {
  snapshotting_.SetNewest(At(1));
  snapshotting_.SetNewest(At(5));
  snapshotting_.SetNewest(At(9));
  EXPECT_EQ(snapshotting_.Find(LogIndex(9)), At(9));
  EXPECT_EQ(snapshotting_.Find(LogIndex(5)), At(5));
  EXPECT_EQ(snapshotting_.Find(LogIndex(1)), std::nullopt);
}

}  // namespace
}  // namespace almanac::consensus::raft
