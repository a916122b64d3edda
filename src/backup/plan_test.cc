// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the listings of data nodes mean for a shard.
//
// Layer: backup.
#include "backup/plan.h"

#include <functional>

#include <gmock/gmock.h>

namespace almanac::backup {
namespace {

/// Nodes 1 and 2 own shard 7, whose archive is current. Node 3 has nothing.
class BackupPlan : public ::testing::Test {
 protected:
  BackupPlan() {
    for (const std::uint64_t node : {1U, 2U, 3U}) at(node).address = "n" + std::to_string(node);
    at(1).copies[id_] = at(2).copies[id_] = {100, {5}};
    const CopyStamps stamps = {{NodeId(1), {100, {5}}}, {NodeId(2), {100, {5}}}};
    shard_.archive = ArchiveEntry{"db", "rp", id_, "a", 1, {}, "", 90, stamps};
    shard_.archive->proof = Proof::kStream;
    shard_.may_reuse = true;
  }
  Listing& at(std::uint64_t node) { return listings_[NodeId(node)]; }
  std::pair<Need, std::size_t> NeedAndDoubts() {
    const std::size_t doubts = AssessListedCopies(listings_, &shard_).size();
    return {shard_.need, doubts};
  }
  static std::pair<Need, std::size_t> Is(Need need, std::size_t doubts) { return {need, doubts}; }

  const ShardId id_{7};
  Listings listings_;
  ShardWork shard_{{"db", "rp", id_}, {NodeId(1), NodeId(2)}};
};

TEST_F(BackupPlan, ReusesAnArchiveOnlyWhileEveryCopyIsAsItWas) {
  EXPECT_EQ(NeedAndDoubts(), Is(Need::kNothing, 0));
  at(2).copies[id_] = {100, {6}};
  EXPECT_EQ(NeedAndDoubts(), Is(Need::kRecheck, 0));
  at(2).copies[id_] = {100, {4}};
  EXPECT_EQ(NeedAndDoubts(), Is(Need::kCopy, 0));
  at(2).copies[id_] = {101, {5}};
  EXPECT_EQ(NeedAndDoubts(), Is(Need::kCopy, 0));
}

TEST_F(BackupPlan, AnArchiveWithoutAProofIsNeverReusedUnchecked) {
  ArchiveEntry entry = shard_.archive.value_or(ArchiveEntry());
  const auto need_with = [&](Proof proof, std::uint64_t tsm_bytes) {
    entry.proof = proof;
    entry.tsm_bytes = tsm_bytes;
    shard_.archive = entry;
    return NeedAndDoubts().first;
  };
  EXPECT_EQ(need_with(Proof::kNone, 100), Need::kCopy);
  EXPECT_EQ(need_with(Proof::kUnrecorded, 100), Need::kCopy);
  EXPECT_EQ(need_with(Proof::kUnrecorded, 50), Need::kCopy);
  EXPECT_EQ(need_with(Proof::kSize, 100), Need::kNothing);
}

TEST_F(BackupPlan, OnlyACopyThatWasNeverWrittenIsEmptyWithoutAReopening) {
  const auto may_have_files = [&](std::uint64_t own_bytes, std::uint64_t other_bytes) {
    shard_.copies = {{NodeId(1), {own_bytes, {}}}, {NodeId(2), {other_bytes, {}}}};
    return MayHaveFiles(shard_, NodeId(1));
  };
  EXPECT_TRUE(may_have_files(6, 6)) << "the archive has points";
  shard_.archive.reset();
  EXPECT_FALSE(may_have_files(6, 6));
  EXPECT_TRUE(may_have_files(0, 6));
  EXPECT_TRUE(may_have_files(6, 100));
}

TEST_F(BackupPlan, OnlyABusyShardWithoutADoubtSkipsItsComparison) {
  const auto skips = [&](const std::function<void(ShardWork&)>& change = nullptr) {
    ShardWork shard = shard_;
    shard.doubts = AssessListedCopies(listings_, &shard);
    if (change) change(shard);
    SkipComparison(&shard);
    return shard.skips_comparison;
  };
  at(2).copies[id_] = {101, {6}};
  EXPECT_FALSE(skips()) << "it is at rest";
  at(2).hot = {id_};
  EXPECT_TRUE(skips());
  EXPECT_FALSE(skips([](ShardWork& shard) { shard.doubts = {"a queue"}; }));
  EXPECT_FALSE(skips([](ShardWork& shard) { shard.outranked = {NodeId(1)}; }));
  EXPECT_FALSE(skips([](ShardWork& shard) { shard.copies.erase(NodeId(1)); }));
  EXPECT_FALSE(skips([](ShardWork& shard) { shard.need = Need::kRecheck; }));
  at(3).copies[id_] = {1, {1}};
  EXPECT_FALSE(skips()) << "a node that is no owner has a copy";
}

TEST_F(BackupPlan, DoubtsEveryCopyThatItDoesNotRead) {
  at(3).copies[id_] = {1, {1}};
  EXPECT_EQ(NeedAndDoubts(), Is(Need::kNothing, 1));
  at(2).copies.clear();
  EXPECT_EQ(NeedAndDoubts(), Is(Need::kNothing, 2));
  listings_.erase(NodeId(2));
  EXPECT_EQ(NeedAndDoubts(), Is(Need::kNothing, 2));
}

TEST_F(BackupPlan, ProbesAnUnlistedShardOnlyIfItMayNeverHaveBeenWritten) {
  at(1).copies.clear();
  at(2).copies.clear();
  EXPECT_EQ(NeedAndDoubts(), Is(Need::kNothing, 2));
  shard_.archive.reset();
  EXPECT_EQ(NeedAndDoubts(), Is(Need::kNothing, 0));
  EXPECT_EQ(shard_.unlisted, shard_.owners);
  EXPECT_FALSE(LacksCopy(listings_, shard_));
  at(2).broken[id_] = "engine is closed";
  EXPECT_EQ(NeedAndDoubts(), Is(Need::kNothing, 2));
  EXPECT_TRUE(shard_.unlisted.empty());
  EXPECT_TRUE(LacksCopy(listings_, shard_));
  shard_.owners.clear();
  at(2).broken.clear();
  EXPECT_EQ(NeedAndDoubts(), Is(Need::kNothing, 1));
}

TEST_F(BackupPlan, ACopyThatMayBeEmptyIsCheckedBeforeItIsCopied) {
  shard_.archive.reset();
  at(1).copies[id_] = {kEmptyCopyBytesMax, {5}};
  at(2).copies.clear();
  EXPECT_EQ(NeedAndDoubts(), Is(Need::kRecheck, 0));
  EXPECT_EQ(shard_.unlisted, std::vector{NodeId(2)});
  at(1).copies[id_] = {kEmptyCopyBytesMax + 1, {5}};
  EXPECT_EQ(NeedAndDoubts(), Is(Need::kCopy, 1));
}

}  // namespace
}  // namespace almanac::backup
