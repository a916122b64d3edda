// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/losses/file_notes.h"

#include <gtest/gtest.h>

#include <vector>

namespace almanac::supervisor {
namespace {

/// The record of one node with one copy.
class FileRecordTest : public ::testing::Test {
 protected:
  static constexpr ShardId kCopy{7};

  /// Applies the notes for statistics of the process that started at `started`.
  bool See(std::int64_t started, const datanode::ShardCounters& counters) {
    FileRecord record = FileRecord::Of(disk_);
    record.Update({.handoff = {datanode::HandoffQueues::State::kListed, {}, ""},
                   .shards = {{kCopy, counters}},
                   .started = WallTime{started}});
    const auto notes = record.ChangeOf(disk_);
    if (!notes) return false;
    disk_.started = notes->started;
    disk_.unloaded = notes->unloaded;
    if (!notes->added.empty()) disk_.flushed = notes->added;
    if (!notes->removed.empty()) disk_.flushed.clear();
    return true;
  }

  [[nodiscard]] bool is_unloaded() const { return disk_.unloaded == std::vector{kCopy}; }

  model::NodeDisk disk_;
};

TEST_F(FileRecordTest, ChangesOnlyWithAFirstFlushOrAStart) {
  EXPECT_TRUE(See(1, {.cache_bytes = 9}));
  EXPECT_FALSE(See(1, {.cache_bytes = 99}));
  EXPECT_TRUE(See(1, {.files = 1}));
  EXPECT_FALSE(See(1, {.files = 5}));
  EXPECT_EQ(disk_.flushed, std::vector{kCopy});
}

TEST_F(FileRecordTest, ACopyThatWasNeverFlushedOrWasEmptiedGetsNoDoubt) {
  See(1, {.cache_bytes = 9});
  See(2, {.cache_bytes = 9});
  EXPECT_FALSE(is_unloaded());
  See(2, {.files = 1});
  See(2, {});
  See(3, {});
  EXPECT_FALSE(is_unloaded());
}

TEST_F(FileRecordTest, ADoubtOutlastsTheNodesOwnFlushAndEndsWithAReopening) {
  See(1, {.files = 3});
  See(2, {.cache_bytes = 9});
  EXPECT_TRUE(is_unloaded());
  See(2, {.stored = 4, .files = 1, .log_writes = 4});
  EXPECT_TRUE(is_unloaded());
  See(2, {.stored = 4, .files = 3, .log_writes = 0});
  EXPECT_FALSE(is_unloaded());
}

TEST_F(FileRecordTest, ARestartEndsADoubtWhetherOrNotTheFilesAreBack) {
  for (const std::uint64_t files : {0U, 3U}) {
    See(1, {.files = 3});
    See(2, {});
    ASSERT_TRUE(is_unloaded());
    See(3, {.files = files});
    EXPECT_FALSE(is_unloaded());
    EXPECT_EQ(disk_.flushed.empty(), files == 0);
  }
}

}  // namespace
}  // namespace almanac::supervisor
