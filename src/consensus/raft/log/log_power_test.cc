// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A whole life of a log with the power cut, the disk full or broken at every single operation.
#include <gtest/gtest.h>

#include "testing/kits/log_test_kit.h"

namespace almanac::consensus::raft {
namespace {

using testing::Fault;
using testing::FaultyFileSystem;
using testing::Loss;

/// Runs the workload up to the first failure, and knows what may be found afterwards.
class Life {
 public:
  explicit Life(std::uint64_t seed) : files_(seed), steps_(SampleWorkload()) {
    EXPECT_TRUE(files_.MakeDirectory(kLogDirectory));
    files_.SetWriteBack(seed % 3 == 0 ? 0.3 : 0);
    states_.emplace_back();
  }

  FaultyFileSystem& files() { return files_; }
  [[nodiscard]] SnapshotStep snapshot() const { return snapshot_; }

  /// Opens and runs to the end, or to the first failure: then false. With `retry_full`, a write
  /// that met a full disk is tried once more.
  bool RunToEnd(bool retry_full = false) {
    auto opened = OpenLog(files_, snapshot_);
    if (!opened && retry_full && opened.error().code == ErrorCode::kExhausted) {
      opened = OpenLog(files_, snapshot_);
    }
    if (!opened) return false;
    for (; next_ < steps_.size(); ++next_) {
      const Step& step = steps_[next_];
      if (const auto* taken = std::get_if<SnapshotStep>(&step)) snapshot_ = *taken;
      ModelLog model = states_.back();
      model.Apply(step);
      const auto run = [&] {
        return std::visit([&](const auto& s) { return RunStep(*opened->log, s); }, step);
      };
      Status done = run();
      if (!done && retry_full && done.error().code == ErrorCode::kExhausted) done = run();
      states_.push_back(std::move(model));
      if (!done) return false;
      if (MakesDurable(step)) durable_ = states_.size() - 1;
    }
    return true;
  }

  /// Whether a start finds a state no older than the last one that was acknowledged as durable;
  /// then the life goes on from there, and nothing of it may vanish any more.
  ::testing::AssertionResult CheckRecovery() {
    auto opened = OpenLog(files_, snapshot_);
    if (!opened) return ::testing::AssertionFailure() << "refused: " << opened.error().message;
    const LogContent found = ContentOf(opened->recovered);
    for (std::size_t i = durable_; i < states_.size(); ++i) {
      if (found == states_[i].BehindSnapshot(snapshot_)) {
        durable_ = i;
        return ::testing::AssertionSuccess();
      }
    }
    return ::testing::AssertionFailure() << "found " << found << "\n, durable was "
                                         << states_[durable_].BehindSnapshot(snapshot_);
  }

  /// Writes one more entry into what was recovered, and finds it at the next start.
  ::testing::AssertionResult CheckGoesOn() {
    auto opened = OpenLog(files_, snapshot_);
    if (!opened) return ::testing::AssertionFailure() << "refused: " << opened.error().message;
    LogContent expected = ContentOf(opened->recovered);
    const std::uint64_t last =
        expected.entries.empty() ? snapshot_.index : expected.entries.back().first.value();
    const WriteStep more{{MakeEntry(last + 1, 9, std::string(700, 'q'))},
                         MakeHardState(9, 1, expected.hard_state.commit.value())};
    if (auto done = RunStep(*opened->log, more); !done) {
      return ::testing::AssertionFailure() << done.error().message;
    }
    expected.hard_state = *more.hard_state;
    expected.entries.emplace_back(LogIndex(last + 1), EntryText(more.entries[0]));
    files_.Reboot(Loss::kAll);
    opened = OpenLog(files_, snapshot_);
    if (!opened) return ::testing::AssertionFailure() << "refused: " << opened.error().message;
    if (ContentOf(opened->recovered) != expected) {
      return ::testing::AssertionFailure() << "found " << ContentOf(opened->recovered);
    }
    return ::testing::AssertionSuccess();
  }

 private:
  FaultyFileSystem files_;
  std::vector<Step> steps_;
  std::size_t next_ = 0;
  std::vector<ModelLog> states_;  ///< After each step that was tried.
  std::size_t durable_ = 0;       ///< The last state that must survive.
  SnapshotStep snapshot_;
};

std::uint64_t OperationsOfALife() {
  Life life(1);
  EXPECT_TRUE(life.RunToEnd());
  return life.files().operations();
}

struct Cut {
  Loss loss;
  std::uint64_t seed;
};

std::vector<Cut> Cuts() {
  std::vector<Cut> out{{Loss::kAll, 1}, {Loss::kNothing, 1}};
  for (std::uint64_t seed = 1; seed <= 12; ++seed) out.push_back({Loss::kTorn, seed});
  return out;
}

TEST(LogPower, WhatWasAcknowledgedSurvivesACutAtEveryOperation) {
  const std::uint64_t operations = OperationsOfALife();
  ASSERT_GT(operations, 100U);
  for (std::uint64_t n = 2; n <= operations + 1; ++n) {
    for (const Cut cut : Cuts()) {
      Life life(cut.seed * 1000 + n);
      life.files().FailAt(n, Fault::kPowerCut);
      const bool whole = life.RunToEnd();
      ASSERT_EQ(whole, n > operations);
      life.files().Reboot(cut.loss);
      ASSERT_TRUE(life.CheckRecovery()) << "cut at operation " << n << ", seed " << cut.seed;
      ASSERT_TRUE(life.CheckGoesOn()) << "cut at operation " << n << ", seed " << cut.seed;
    }
  }
}

TEST(LogPower, ACutDuringRecoveryChangesNothing) {
  const std::uint64_t operations = OperationsOfALife();
  for (std::uint64_t n = 2; n <= operations; ++n) {
    for (std::uint64_t m = 1; m < 20; ++m) {
      Life life(n * 100 + m);
      life.files().FailAt(n, Fault::kPowerCut);
      ASSERT_FALSE(life.RunToEnd());
      life.files().Reboot(Loss::kTorn);
      life.files().FailAt(life.files().operations() + m, Fault::kPowerCut);
      static_cast<void>(OpenLog(life.files(), life.snapshot()));
      const bool cut_again = life.files().fault_happened();
      life.files().Reboot(Loss::kTorn);
      ASSERT_TRUE(life.CheckRecovery()) << "cuts at " << n << " and " << m << " behind";
      life.files().Reboot(Loss::kAll);
      ASSERT_TRUE(life.CheckRecovery()) << "cuts at " << n << " and " << m << " behind";
      if (!cut_again) break;
    }
  }
}

TEST(LogPower, AFullDiskAtEveryOperationIsSurvivedByTryingAgain) {
  const std::uint64_t operations = OperationsOfALife();
  int lived = 0;
  for (std::uint64_t n = 2; n <= operations; ++n) {
    Life life(n);
    life.files().FailAt(n, Fault::kDiskFull);
    // In a sync, a full disk is fatal; elsewhere the second attempt succeeds.
    const bool whole = life.RunToEnd(true);
    if (whole) ++lived;
    life.files().Reboot(n % 2 == 0 ? Loss::kAll : Loss::kTorn);
    ASSERT_TRUE(life.CheckRecovery()) << "full at operation " << n;
    ASSERT_TRUE(life.CheckGoesOn()) << "full at operation " << n;
  }
  EXPECT_GT(lived, 30);
}

TEST(LogPower, ABrokenOperationNeverCostsWhatWasAcknowledged) {
  const std::uint64_t operations = OperationsOfALife();
  for (std::uint64_t n = 2; n <= operations; ++n) {
    for (const Cut cut : Cuts()) {
      if (cut.loss == Loss::kNothing) continue;
      Life life(cut.seed * 1000 + n);
      life.files().FailAt(n, Fault::kBroken);
      static_cast<void>(life.RunToEnd());
      life.files().Reboot(cut.loss);
      ASSERT_TRUE(life.CheckRecovery()) << "broken at operation " << n << ", seed " << cut.seed;
    }
  }
}

}  // namespace
}  // namespace almanac::consensus::raft
