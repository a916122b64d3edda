// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What counts as a loss, on reports that are made by hand. verification_test.cc runs the verifier.
#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "supervisor/verify/backlog.h"
#include "supervisor/verify/loss_watch.h"

namespace almanac::supervisor {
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

}  // namespace
}  // namespace almanac::supervisor
