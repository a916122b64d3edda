// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Counts the bytes that comparisons, repairs and moves read, in multiples of one replica's size.
// All sizes are a hundredth of real ones. The calls are those of the steps of a task.
#include <string>

#include <gtest/gtest.h>

#include "testing/kits/file_copies_test_kit.h"
#include "testing/kits/shard_generator.h"

namespace almanac::supervisor::copies {
namespace {

using almanac::testing::ShardLayout;
using almanac::testing::WeeklyLayout;

constexpr MergeOptions kBothWays{.mode = Mode::kCompare, .counts_surplus = true};

/// The parameter is the number of series: for 1.4 MB and for 14 MB.
class ReadCosts : public FileCopiesTest, public ::testing::WithParamInterface<std::uint64_t> {
 protected:
  ReadCosts() {
    tuning_.shared_bytes /= 100;
    tuning_.batch_bytes_max /= 100;
    tuning_.batch_bytes_assured /= 100;
    tuning_.large_bytes /= 100;
    tuning_.chunk_bytes = 2048;
    client_clock_ = &nodes_.clock;
    d_.upload_ns_per_byte = 500;  // A hundredth of 200 MB/s.
    Restart(tuning_);
    d_.models_uploads = false;
  }

  /// Returns the number of values.
  std::uint64_t Generate(MemoryNode& node, const ShardLayout& layout) {
    node.copy = std::make_unique<MemoryCopy>();
    MemoryCopy& copy = *node.copy;
    copy.block_values = 1000;
    std::map<tsm::FileName, std::string> files;
    const std::uint64_t values =
        almanac::testing::GenerateShard({GetParam(), 3600, 0, 10}, layout, [&](const auto& name) {
          return tsm::AppendTo(&files[name]);
        }).value();
    for (auto& [name, bytes] : files) {
      MemoryCopy::File& file = copy.files[{name.generation, name.sequence}];
      if (name.is_tombstone) {
        file.tombstones = tsm::Tombstones::Parse(bytes).value();
        continue;
      }
      if (&node == &s_) size_ += bytes.size();
      file = {std::move(bytes), {}, copy.Tick()};
    }
    return values;
  }
  static ShardLayout Lacking(std::uint64_t per_mille) {
    ShardLayout layout = WeeklyLayout(1);
    layout.missing_per_mille = per_mille;
    return layout;
  }
  /// Each stream finds a new write on every owner, and nodes compact eight flushes into one.
  void StartWrites() {
    owners_ = {&s_, &o_};
    for (MemoryNode* node : {&s_, &d_, &o_}) {
      node->on_stream = [this] {
        const ModelValues values = Integers("cpu,host=late#!~#v", 1 + 10 * written_++, 1);
        for (MemoryNode* owner : owners_) {
          if (owner->copy == nullptr) continue;
          owner->copy->Write(values);
          const auto& files = owner->copy->files;
          const auto is_flush = [](const auto& file) {
            return file.first.sequence == 1 && !file.second.values.empty();
          };
          if (std::ranges::count_if(files, is_flush) >= 7) owner->copy->Compact(8);
        }
        return std::string::npos;
      };
    }
  }
  MergeReport Run(const std::string& from, const std::string& to, MergeOptions options) {
    options.verified = verified_;
    MergeReport report = copies_->Merge({shard_, from, to}, options, progress_, {});
    EXPECT_EQ(report.outcome, Outcome::kDone) << report.reason;
    return report;
  }
  void CopyToDestination() {
    UploadOptions upload;
    if (!verified_.empty()) upload.checked_digest = verified_.front().digest;
    ASSERT_EQ(Upload(upload).outcome, Outcome::kDone);
    EXPECT_TRUE(CheckUpload().IsSettled());
    Run("s", "d", {.mode = Mode::kSourceWins});
    Run("s", "d", {.mode = Mode::kTail});
    owners_.push_back(&d_);
    Run("s", "d", {.mode = Mode::kTail});
  }
  /// From "s" to "d", beside the replica on "o".
  void Move() {
    CopyToDestination();
    for (int round = 0; round < (written_ > 0 ? 3 : 1); ++round) {
      Run("o", "d", {});
      Run("s", "d", {.mode = Mode::kSourceWins});
    }
    std::erase(owners_, &s_);
    const MergeReport proof = Run("s", "o", {.is_proof = true});
    EXPECT_TRUE(proof.IsSettled() && Run("s", "d", {.is_proof = true}).IsSettled());
    EXPECT_TRUE(IsUnchanged(proof));
  }
  /// Compares "s" and "o" as an earlier leader would have, which does not count as a cost.
  void BeginVerified() {
    Generate(s_, WeeklyLayout(0));
    Generate(o_, WeeklyLayout(1));
    verified_ = Run("s", "o", kBothWays).equal;
    Restart(tuning_);
    s_.streamed_bytes = o_.streamed_bytes = 0;
  }
  void ExpectVerdictWith(const std::string& owner) {
    const MergeOptions whole{.mode = Mode::kCompare, .counts_surplus = true, .reads_whole = true};
    EXPECT_TRUE(Run(owner, "d", whole).equal.at(1).is_checked);
    EXPECT_GE(d_.streamed_bytes, size_);
  }
  [[nodiscard]] double Cost() const {
    const std::uint64_t bytes = s_.streamed_bytes + d_.streamed_bytes + o_.streamed_bytes;
    const double cost = static_cast<double>(bytes) / static_cast<double>(size_);
    RecordProperty("cost", std::to_string(cost));
    return cost;
  }

  MemoryNode& o_ = nodes_["o"];
  Tuning tuning_;
  std::uint64_t size_ = 0;
  std::vector<MemoryNode*> owners_;
  std::int64_t written_ = 0;
  std::vector<model::VerifiedCopy> verified_;
};

TEST_P(ReadCosts, IdenticalReplicasAreReadOnce) {
  Generate(s_, {{{1, 4}}});
  Generate(o_, {{{1, 4}}});
  EXPECT_TRUE(Run("s", "o", kBothWays).IsSettled());
  EXPECT_LE(Cost(), 2.2);
}

TEST_P(ReadCosts, EqualValuesInDifferentFilesAreReadTwice) {
  ShardLayout ours = WeeklyLayout(0);
  ours.has_overwrites = true;
  ours.file_values_max = 30'000;
  ShardLayout theirs = WeeklyLayout(1);
  theirs.has_tombstones = true;
  theirs.block_values = 700;
  ASSERT_EQ(Generate(s_, ours), Generate(o_, theirs));
  const MergeReport report = Run("s", "o", kBothWays);
  EXPECT_TRUE(report.IsSettled() && report.differing == 0 && report.surplus == 0U);
  EXPECT_LE(Cost(), 5);
}

TEST_P(ReadCosts, ScatteredGapsCostNoMore) {
  const std::uint64_t gap = Generate(s_, WeeklyLayout(0)) - Generate(o_, Lacking(10));
  EXPECT_EQ(Run("o", "s", kBothWays).surplus, gap);
  EXPECT_LE(Cost(), 5);
}

// A backup then transfers one replica.
TEST_P(ReadCosts, WritesCostLittleMore) {
  Generate(s_, WeeklyLayout(0));
  Generate(o_, WeeklyLayout(1));
  StartWrites();
  const MergeReport report = Run("s", "o", kBothWays);
  EXPECT_TRUE(report.IsSettled() && report.surplus == 0U);
  EXPECT_LE(Cost(), 5);
}

// A later task knows the files, but no longer has their indexes.
TEST_P(ReadCosts, TheNextNightReadsNewFilesNoMoreOftenThanOldOnes) {
  Generate(s_, {{{1, 4}}});
  Generate(o_, {{{3, 4}, {5, 4}}});
  EXPECT_TRUE(Run("s", "o", kBothWays).IsSettled());
  progress_.memory = nullptr;
  const std::uint64_t old_size = s_.copy->FileBytes();
  const ModelValues day =
      Integers("cpu,host=late#!~#v", 0, static_cast<std::int64_t>(old_size / 16));
  size_ = Fill(s_, day).FileBytes();
  o_.copy->block_values = 700;
  Fill(o_, day);
  s_.streamed_bytes = o_.streamed_bytes = 0;
  EXPECT_TRUE(Run("s", "o", kBothWays).IsSettled());
  EXPECT_LE(Cost(), 4.2);
}

TEST_P(ReadCosts, ACompactionBetweenThePassesCostsOneMore) {
  const std::uint64_t gap = Generate(s_, WeeklyLayout(0)) - Generate(o_, Lacking(10));
  o_.on_stream = [&, streams = 0]() mutable {
    if (++streams == 2) {
      ShardLayout compacted = Lacking(10);
      compacted.generations = {{1000, 5}};
      const std::int64_t now_ns = o_.copy->Tick();
      Generate(o_, compacted);
      o_.copy->now_ns = o_.copy->files.begin()->second.modified_ns = now_ns;
    }
    return std::string::npos;
  };
  EXPECT_EQ(Run("s", "o", kBothWays).missing, gap);
  EXPECT_LE(Cost(), 8);
}

TEST_P(ReadCosts, EqualFileTimesMakeStreamsSkip) {
  Generate(s_, WeeklyLayout(0));
  Generate(o_, WeeklyLayout(1));
  for (auto& [name, file] : o_.copy->files) file.modified_ns = o_.copy->now_ns;
  EXPECT_TRUE(Run("s", "o", kBothWays).IsSettled());
  EXPECT_LE(Cost(), 8);
}

TEST_P(ReadCosts, IndexesBeyondTheMemoryTakeASecondStream) {
  tuning_.shared_bytes = 8 << 10;
  tuning_.chunk_bytes = 256;
  Restart(tuning_);
  const std::uint64_t gap = Generate(s_, WeeklyLayout(0)) - Generate(o_, Lacking(10));
  EXPECT_EQ(Run("s", "o", kBothWays).missing, gap);
  EXPECT_GE(Cost(), 4.5);
  EXPECT_LE(Cost(), 8);
}

TEST_P(ReadCosts, ARepairOfScatteredGapsFindsWritesAndProves) {
  const std::uint64_t gap = Generate(s_, WeeklyLayout(0)) - Generate(o_, Lacking(10));
  EXPECT_EQ(Run("o", "s", {.counts_surplus = true}).surplus, gap);
  EXPECT_EQ(Run("s", "o", {}).written, gap);
  const MergeReport proof = Run("o", "s", {.counts_surplus = true});
  EXPECT_TRUE(proof.IsSettled() && proof.surplus == 0U);
  EXPECT_LE(Cost(), 11);
}

TEST_P(ReadCosts, ARepairOfALargeGapRefills) {
  Generate(s_, WeeklyLayout(0));
  Generate(d_, Lacking(300));
  EXPECT_TRUE(Run("d", "s", {.counts_surplus = true}).IsSettled());
  EXPECT_EQ(Merge({.missing_max = 10'000}).outcome, Outcome::kNeedsUpload);
  for (const bool is_proof : {false, false, true}) {
    EXPECT_TRUE(Run("d", "s", {.is_proof = is_proof}).IsSettled());
  }
  ASSERT_TRUE(copies_->Remove("d", shard_.id, {}));
  CopyToDestination();
  EXPECT_TRUE(Run("d", "s", {.counts_surplus = true}).IsSettled());
  EXPECT_LE(Cost(), 14);
}

TEST_P(ReadCosts, AMoveBesideAnIdenticalReplica) {
  Generate(s_, WeeklyLayout(0));
  Generate(o_, WeeklyLayout(0));
  Move();
  EXPECT_LE(Cost(), 6.5);
}

TEST_P(ReadCosts, AMoveBesideDifferentFiles) {
  Generate(s_, WeeklyLayout(0));
  Generate(o_, WeeklyLayout(1));
  Move();
  EXPECT_LE(Cost(), 10);
}

// The upload itself adds 1 to these two costs.
TEST_P(ReadCosts, AVerifiedShardMovesWithoutAJoin) {
  BeginVerified();
  Move();
  ExpectVerdictWith("o");
  EXPECT_LE(Cost(), 4.5);
}

TEST_P(ReadCosts, AVerifiedShardHealsWithOneReadOfEachCopy) {
  BeginVerified();
  CopyToDestination();
  ExpectVerdictWith("s");
  EXPECT_LE(Cost(), 2.5);
}

// A refill has no verdict, so its upload must also check the blocks.
TEST_P(ReadCosts, AReplicaJoinsAfterOneReadWithOrWithoutAVerdict) {
  BeginVerified();
  for (int heal = 1; heal <= 10; ++heal) {
    if (heal > 5) verified_.clear();
    d_.copy = nullptr;
    Restart(tuning_);
    CopyToDestination();
    EXPECT_TRUE(Run("s", "d", {.mode = Mode::kSourceWins}).IsSettled());
    ASSERT_LE(Cost() / heal, 1.25);
  }
  ExpectVerdictWith("s");
}

TEST_P(ReadCosts, AMoveUnderWrites) {
  Generate(s_, WeeklyLayout(0));
  Generate(o_, WeeklyLayout(1));
  StartWrites();
  Move();
  EXPECT_LE(Cost(), 13);
}

INSTANTIATE_TEST_SUITE_P(TwoSizes, ReadCosts, ::testing::Values(6U, 60U));

}  // namespace
}  // namespace almanac::supervisor::copies
