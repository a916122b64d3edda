// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Random lives of a log, of many incarnations each: power cuts, full and broken disks at random
// operations, held against the model. ALMANAC_SEEDS sets how many; a failure names its seed.
#include <gtest/gtest.h>

#include <cstdlib>

#include "testing/coverage.h"
#include "testing/kits/log_test_kit.h"
#include "testing/slowness.h"

namespace almanac::consensus::raft {
namespace {

using testing::Fault;
using testing::FaultyFileSystem;
using testing::Loss;

constexpr std::uint64_t kSegment = 12 * 1024;

class RandomLife {
 public:
  RandomLife(std::uint64_t seed, testing::Coverage& coverage)
      : coverage_(coverage), random_(seed), files_(seed), has_background_(seed % 4 < 2) {
    EXPECT_TRUE(files_.MakeDirectory(kLogDirectory));
    files_.SetWriteBack(seed % 2 == 0 ? 0 : 0.2);
    states_.emplace_back();
  }

  ::testing::AssertionResult Run() {
    for (int incarnation = 0; incarnation < 12; ++incarnation) {
      Fault fault = Fault::kPowerCut;
      if (random_.Chance(0.9)) {
        fault = AFault();
        files_.FailAt(files_.operations() + 1 + random_.Below(120), fault);
      }
      if (auto lived = Live(); !lived) return lived;
      const char* const names[] = {"power cut", "full disk", "broken disk"};
      if (files_.fault_happened()) ++coverage_[names[static_cast<int>(fault)]];
      const Loss losses[] = {Loss::kNothing, Loss::kAll, Loss::kTorn, Loss::kTorn};
      files_.Reboot(losses[random_.Below(4)]);
      files_.SetFull(false);
    }
    return ::testing::AssertionSuccess();
  }

 private:
  Fault AFault() {
    const Fault faults[] = {Fault::kPowerCut, Fault::kPowerCut, Fault::kDiskFull, Fault::kBroken};
    return faults[random_.Below(4)];
  }

  /// One incarnation: start, check, some steps up to the first failure that ends it.
  ::testing::AssertionResult Live() {
    // Segments are made ahead, and of old ones, in half of the lives.
    std::vector<Task> tasks;
    RunInBackground background;
    if (has_background_) {
      background = [&](Task task) {
        if (random_.Chance(0.1)) return false;
        tasks.push_back(std::move(task));
        return true;
      };
    }
    auto opened = OpenLog(files_, snapshot_, kSegment, background);
    if (!opened) {
      // Only the fault that was asked for explains that.
      if (!files_.fault_happened())
        return ::testing::AssertionFailure() << "refused: " << opened.error().message;
      ++coverage_["fault during a start"];
      return ::testing::AssertionSuccess();
    }
    if (auto found = Check(opened->recovered); !found) return found;
    for (int i = 0; i < 25; ++i) {
      if (random_.Chance(0.7)) {
        for (const Task& task : std::exchange(tasks, {})) task();
      }
      const Step step = NextStep();
      if (const auto* taken = std::get_if<SnapshotStep>(&step)) snapshot_ = *taken;
      ModelLog model = states_.back();
      model.Apply(step);
      states_.push_back(std::move(model));
      const auto run = [&] {
        return std::visit([&](const auto& s) { return RunStep(*opened->log, s); }, step);
      };
      Status done = run();
      if (!done && done.error().code == ErrorCode::kExhausted && random_.Chance(0.8)) done = run();
      if (!done) return ::testing::AssertionSuccess();
      const char* const names[] = {"write", "compaction", "snapshot", "reset"};
      ++coverage_[names[step.index()]];
      if (MakesDurable(step)) durable_ = states_.size() - 1;
    }
    return ::testing::AssertionSuccess();
  }

  ::testing::AssertionResult Check(const RecoveredLog& recovered) {
    const LogContent found = ContentOf(recovered);
    for (std::size_t i = durable_; i < states_.size(); ++i) {
      if (found != states_[i].BehindSnapshot(snapshot_)) continue;
      if (found != states_.back().BehindSnapshot(snapshot_)) ++coverage_["lost write"];
      ModelLog now = states_[i];
      now.StartWith(snapshot_);
      states_.assign(1, std::move(now));
      durable_ = 0;
      return ::testing::AssertionSuccess();
    }
    return ::testing::AssertionFailure() << "found " << found << "\n, durable was "
                                         << states_[durable_].BehindSnapshot(snapshot_);
  }

  Step NextStep() {
    const ModelLog& now = states_.back();
    const std::uint64_t kind = random_.Below(20);
    if (kind == 0) return NextReset(now);
    // A snapshot is of something committed; the one before it has to be in the log still.
    const std::uint64_t commit = std::min(now.hard_state().commit, now.last()).value();
    if (kind == 1 && commit > snapshot_.index) {
      const std::uint64_t index = snapshot_.index + 1 + random_.Below(commit - snapshot_.index);
      return SnapshotStep{index, now.TermAt(LogIndex(index)).value()};
    }
    if (kind == 2) return CompactStep{snapshot_.index - random_.Below(snapshot_.index + 1) / 4};
    return NextWrite(now, commit);
  }

  /// A snapshot from a leader, durable before the reset that follows it.
  Step NextReset(const ModelLog& now) {
    const std::uint64_t index = now.last().value() + 1 + random_.Below(30);
    term_ = std::max(term_, now.hard_state().term.value()) + 1;
    snapshot_ = SnapshotStep{index, term_};
    return ResetStep{index, term_, MakeHardState(term_, 0, index)};
  }

  Step NextWrite(const ModelLog& now, std::uint64_t commit) {
    WriteStep step;
    step.must_sync = random_.Chance(0.7);
    std::uint64_t last = now.last().value();
    const std::uint64_t floor = std::max(commit, snapshot_.index);
    term_ = std::max({term_, now.hard_state().term.value(), snapshot_.term, std::uint64_t{1}});
    if (random_.Chance(0.8)) {
      std::uint64_t first = last + 1;
      if (last > floor && random_.Chance(0.2)) {
        first = floor + 1 + random_.Below(last - floor);
        ++term_;
      }
      const std::uint64_t count = 1 + random_.Below(4);
      for (std::uint64_t i = 0; i < count; ++i) step.entries.push_back(NextEntry(first + i));
      last = first + count - 1;
    }
    if (step.entries.empty() || random_.Chance(0.5)) {
      const std::uint64_t up_to = last > floor ? floor + random_.Below(last - floor + 1) : floor;
      step.hard_state = MakeHardState(term_, random_.Below(4), up_to);
    }
    return step;
  }

  StoredEntry NextEntry(std::uint64_t index) {
    const std::size_t sizes[] = {0, 3, 60, 447, 600, 1500, 4000, 15000};
    const std::size_t size = sizes[random_.Below(random_.Chance(0.1) ? 8 : 6)];
    std::string data(size, random_.Chance(0.3) ? '\0' : static_cast<char>('a' + index % 26));
    if (random_.Chance(0.2)) data += std::to_string(random_.Next());
    return MakeEntry(index, term_, std::move(data), static_cast<EntryType>(random_.Below(3)),
                     random_.Chance(0.1) ? "context" : "");
  }

  testing::Coverage& coverage_;
  SeededRandom random_;
  FaultyFileSystem files_;
  const bool has_background_;
  std::vector<ModelLog> states_;
  std::size_t durable_ = 0;
  SnapshotStep snapshot_;
  std::uint64_t term_ = 1;
};

// A sanitizer looks for what shows in any life.
constexpr std::uint64_t kLives = kSlownessOfBuild > 1 ? 200 : 1500;

TEST(LogRandom, NoLifeLosesWhatWasAcknowledged) {
  const char* text = std::getenv("ALMANAC_SEEDS");
  const std::uint64_t seeds = text != nullptr ? std::strtoull(text, nullptr, 10) : kLives;
  testing::Coverage coverage;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    ASSERT_TRUE(RandomLife(seed, coverage).Run()) << "seed " << seed;
  }
  const std::string unreached = testing::ReportUnreached(
      coverage, {"power cut", "full disk", "broken disk", "fault during a start", "lost write",
                 "write", "compaction", "snapshot", "reset"});
  EXPECT_TRUE(seeds < kLives || unreached.empty()) << "no seed reached: " << unreached;
}

}  // namespace
}  // namespace almanac::consensus::raft
