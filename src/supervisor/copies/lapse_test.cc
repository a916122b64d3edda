// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The time lapse of `bench reads`, with nodes in memory and its sizes divided by 200. Time passes
// as the leader reads: the owners take writes, flush and compact in the middle of every stream.
// The calls are those of the steps of a task.
#include <cstdint>
#include <limits>
#include <random>
#include <set>
#include <string>
#include <tuple>

#include <gtest/gtest.h>

#include "testing/kits/file_copies_test_kit.h"

namespace almanac::supervisor::copies {
namespace {

constexpr std::uint64_t kLapseValueBytes = 5000;
constexpr std::uint64_t kLapseFlushes = 8;
constexpr std::int64_t kLapseLargeFlushValues = 18;
/// No level compaction takes a file with this sequence number.
constexpr std::uint64_t kLapseOldSequence = 100;

/// The parameters are the number of old values, for 2.25 MB and for 22.5 MB, and the number of
/// flushes before the work begins. Both sizes meet the same writes in each read.
class Lapse : public FileCopiesTest,
              public ::testing::WithParamInterface<std::tuple<std::int64_t, std::uint64_t>> {
 protected:
  Lapse() {
    Tuning tuning;
    tuning.shared_bytes /= 200;
    tuning.batch_bytes_max /= 200;
    tuning.batch_bytes_assured /= 200;
    tuning.large_bytes /= 200;
    tuning.chunk_bytes = 2048;
    client_clock_ = &nodes_.clock;
    d_.upload_ns_per_byte = 1000;
    Restart(tuning);
    nodes_.on_streamed = [this](std::size_t bytes) { PassTime(bytes); };
    Populate();
  }

  ModelValues Strings(const std::string& series, std::int64_t count) {
    ModelValues values;
    for (std::int64_t i = 0; i < count; ++i) {
      std::string text(kLapseValueBytes, ' ');
      for (char& letter : text) letter = static_cast<char>('#' + random_() % 56);
      values[{series + std::to_string(i % 6) + "#!~#v", tsm::ValueType::kString, ++time_}] = text;
    }
    return values;
  }
  /// Gives "s" and "o" the same old values, in files that are cut differently.
  void Populate() {
    const std::int64_t count = std::get<0>(GetParam());
    for (MemoryNode* owner : owners_) owner->copy = std::make_unique<MemoryCopy>();
    for (int part = 1; part <= 6; ++part) {
      const ModelValues values = Strings("log,host=old", count / 6);
      for (MemoryNode* owner : owners_) {
        MemoryCopy& copy = *owner->copy;
        copy.Write(values);
        if (part % (owner == &s_ ? 2 : 3) != 0) continue;
        copy.Flush();
        auto file = copy.files.extract(std::prev(copy.files.end()));
        file.key().sequence = kLapseOldSequence;
        copy.files.insert(std::move(file));
      }
    }
    size_ = s_.copy->FileBytes();
    while (steps_ < std::get<1>(GetParam()) % kLapseFlushes) Step();
    written_ = 0;
  }

  /// Compacts adjacent files of one level as a node does: eight flushes, or four later files.
  static void CompactLevels(MemoryCopy& copy) {
    for (const std::uint64_t level : {1U, 2U, 3U}) {
      const std::size_t needed = level == 1 ? kLapseFlushes : 4;
      std::size_t adjacent = 0;
      const auto last = std::ranges::find_if(copy.files, [&](const auto& file) {
        adjacent = file.first.sequence == level ? adjacent + 1 : 0;
        return adjacent == needed;
      });
      if (last != copy.files.end()) copy.CompactUpTo(last->first, needed);
    }
  }
  /// The replicas flush different points, because "o" flushes before a write and the others after
  /// it.
  void Step() {
    const bool is_large = ++steps_ % kLapseFlushes == 4;
    const ModelValues values = is_large ? Strings("log,host=new", kLapseLargeFlushValues)
                                        : Integers("cpu,host=late#!~#v", ++time_, 1);
    written_ += is_large ? kLapseLargeFlushValues * kLapseValueBytes : 0;
    for (MemoryNode* node : {&s_, &o_, &d_}) {
      if (node->copy == nullptr) continue;
      if (node == &o_) node->copy->Flush();
      if (owners_.contains(node)) node->copy->Write(values);
      if (node != &o_) node->copy->Flush();
      CompactLevels(*node->copy);
    }
  }
  void PassTime(std::size_t bytes) {
    read_ += bytes;
    has_read_again_ |= progress_.reads_again;
    if (read_ > 40 * size_) stop_.request_stop();  // The work does not end.
    for (; read_ >= next_step_at_; next_step_at_ += cycle_bytes() / kLapseFlushes) Step();
    if (compacts_at_ == 0 || read_ < compacts_at_) return;
    compacts_at_ = 0;
    for (MemoryNode* node : {&s_, &o_, &d_}) {
      if (node->copy == nullptr || node->copy->files.empty()) continue;
      const auto is_old = [](const auto& file) { return file.first.sequence >= kLapseOldSequence; };
      const auto count = std::ranges::count_if(node->copy->files, is_old);
      if (count == 0) continue;
      node->copy->CompactUpTo(std::next(node->copy->files.begin(), count - 1)->first,
                              static_cast<std::size_t>(count));
    }
  }

  MergeReport Run(const std::string& from, const std::string& to, const MergeOptions& options) {
    const std::uint64_t before = read_;
    MergeReport report = copies_->Merge({shard_, from, to}, options, progress_, stop_.get_token());
    EXPECT_EQ(report.outcome, Outcome::kDone) << from << " to " << to << ": " << report.reason;
    trace_ += from + " to " + to + ": " + std::to_string(InReads(read_ - before)) + "; ";
    return report;
  }
  void RunUntilSettled(const std::string& from, const std::string& to, Mode mode) {
    for (int round = 0; round < 3; ++round) {
      if (Run(from, to, {.mode = mode}).IsSettled()) return;
    }
    ADD_FAILURE() << to << " still lacks values";
  }
  void Heal() {
    constexpr MergeOptions kCheck{
        .mode = Mode::kCompare, .explains_missing = true, .is_provisional = true};
    const UploadReport upload = Upload();
    ASSERT_EQ(upload.outcome, Outcome::kDone) << upload.reason;
    received_ += upload.bytes;
    EXPECT_EQ(Run("d", "s", kCheck).missing, 0U);
    Run("s", "d", {.mode = Mode::kSourceWins, .is_round = true});
    Run("s", "d", {.mode = Mode::kSourceWins, .is_provisional = true, .is_round = true});
    EXPECT_EQ(Run("d", "s", kCheck).missing, 0U);
    // Tails are repeated until one takes less than two seconds.
    std::uint64_t before = 0;
    for (int tails = 0; read_ - before > cycle_bytes() * 2 / 15; ++tails) {
      ASSERT_LT(tails, 12) << trace_;
      before = read_;
      Run("s", "d", {.mode = Mode::kTail, .is_round = true});
    }
    owners_.insert(&d_);
    Run("s", "d", {.mode = Mode::kTail});
    RunUntilSettled("s", "d", Mode::kSourceWins);
    EXPECT_TRUE(d_.copy->Values() == s_.copy->Values());
  }
  void Move() {
    Heal();
    RunUntilSettled("o", "d", Mode::kAddMissing);
    owners_.erase(&s_);
    const MergeReport proof = Run("s", "o", {.is_proof = true});
    EXPECT_TRUE(proof.IsSettled() && Run("s", "d", {.is_proof = true}).IsSettled());
    EXPECT_TRUE(d_.copy->Values() == o_.copy->Values());
  }
  void Compare() {
    const MergeReport report = Run("s", "o", {.mode = Mode::kCompare, .counts_surplus = true});
    EXPECT_TRUE(report.IsSettled() && report.surplus == 0U && report.differing == 0);
    received_ += s_.copy->FileBytes();  // A backup then copies one replica.
  }
  /// The owners compact their flushes once while the leader reads this much.
  [[nodiscard]] std::uint64_t cycle_bytes() const { return size_ / 2; }
  [[nodiscard]] double InReads(std::uint64_t bytes) const {
    return static_cast<double>(bytes) / static_cast<double>(size_);
  }
  /// The limit is `reads` of the old files, and `rereads` of what was written meanwhile.
  void ExpectCost(double reads, double rereads) const {
    const double cost = InReads(read_ + received_);
    RecordProperty("cost", std::to_string(cost));
    EXPECT_LE(cost, reads + rereads * InReads(written_)) << trace_;
  }

  MemoryNode& o_ = nodes_["o"];
  std::set<MemoryNode*> owners_{&s_, &o_};
  std::mt19937 random_{1};
  std::int64_t time_ = 0;
  std::uint64_t size_ = 0;
  std::uint64_t read_ = 0;
  std::uint64_t received_ = 0;
  std::uint64_t written_ = 0;
  std::uint64_t steps_ = 0;
  std::uint64_t next_step_at_ = 0;
  std::uint64_t compacts_at_ = 0;  ///< When every node compacts its old files; 0 is never.
  std::string trace_;
  bool has_read_again_ = false;
};

TEST_P(Lapse, AHealReadsTheOldFilesOnlyForItsUpload) {
  owners_.erase(&o_);
  Heal();
  ExpectCost(3.1, 9);
}

TEST_P(Lapse, AMoveReadsThemNoMoreThanWithoutCompactions) {
  Move();
  ExpectCost(11.1, 9);
}

TEST_P(Lapse, ABackupReadsThemNoMoreThanWithoutCompactions) {
  Compare();
  ExpectCost(5.5, 7);
}

// The owner lacks an old value and a large flush. Scans after compactions must hide neither.
TEST_P(Lapse, AProofFindsEachValueThatAnOwnerLacks) {
  const auto lose = [this](const ModelPlace& place) {
    o_.copy->Delete(std::get<0>(place), {std::get<2>(place), std::get<2>(place)});
  };
  lose(s_.copy->Values().rbegin()->first);
  s_.copy->Write(Strings("log,host=new", kLapseLargeFlushValues));
  owners_.erase(&s_);
  const MergeReport proof = Run("s", "o", {.mode = Mode::kCompare, .is_proof = true});
  EXPECT_EQ(proof.missing, 1U + kLapseLargeFlushValues);
  EXPECT_FALSE(proof.source_version.empty());
}

// The delete has not reached the other replica yet. Compactions then remove its tombstones.
TEST_P(Lapse, AValueThatIsDeletedDuringTheScansIsNotMerged) {
  const ModelValues doomed = Strings("log,host=doomed", kLapseLargeFlushValues);
  s_.copy->Write(doomed);
  o_.on_stream = [&, is_deleted = false]() mutable {
    for (const auto& [place, text] : std::exchange(is_deleted, true) ? ModelValues() : doomed) {
      s_.copy->Delete(std::get<0>(place), {kGroupStart, kGroupEnd});
    }
    return std::string::npos;
  };
  EXPECT_EQ(Run("s", "o", {}).written, 0U);
  EXPECT_TRUE(o_.copy->Values() == s_.copy->Values());
}

// A node names the files of one generation as it names a compaction's output.
TEST_P(Lapse, AFileThatTheUploadHasMissedIsNotTakenForACompactedOne) {
  auto second = s_.copy->files.extract(std::next(s_.copy->files.begin()));
  second.key() = {1, kLapseOldSequence + 1};
  s_.copy->files.insert(std::move(second));
  owners_.clear();
  s_.streamed_files_max = 1;
  ASSERT_EQ(Upload().outcome, Outcome::kDone);
  s_.streamed_files_max = std::numeric_limits<std::size_t>::max();
  nodes_.on_streamed = nullptr;
  Run("s", "d", {.mode = Mode::kSourceWins, .is_round = true});
  EXPECT_TRUE(d_.copy->Values() == s_.copy->Values());
}

INSTANTIATE_TEST_SUITE_P(TwoSizes, Lapse,
                         ::testing::Values(std::tuple(450, 0U), std::tuple(450, 6U),
                                           std::tuple(4500, 3U)));

/// Every node also compacts its old files once. The second parameter says when, in tenths of a
/// read.
class LapseWithOldFiles : public Lapse {
 protected:
  LapseWithOldFiles() { compacts_at_ = size_ / 10 * std::get<1>(GetParam()); }
};

// The points lie in the upload, in its check, in the catch-up and in both proofs.
TEST_P(LapseWithOldFiles, AMoveReadsTheNewFilesAFewTimes) {
  Move();
  EXPECT_EQ(compacts_at_, 0U);
  EXPECT_TRUE(has_read_again_ && !progress_.reads_again);
  ExpectCost(20, 9);
}

INSTANTIATE_TEST_SUITE_P(EachStep, LapseWithOldFiles,
                         ::testing::Combine(::testing::Values(2250),
                                            ::testing::Values(10U, 21U, 40U, 70U, 100U)));

}  // namespace
}  // namespace almanac::supervisor::copies
