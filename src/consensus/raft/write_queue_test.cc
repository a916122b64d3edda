// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The write queue over a log that completes when the test says so.
//
// Layer: consensus/raft.
#include "consensus/raft/write_queue.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace almanac::consensus::raft {
namespace {

/// Keeps what was asked; one call at a time is open.
class HeldLog final : public LogStorage {
 public:
  void Write(const LogWrite& write, std::function<void(Status)> done) override {
    std::string what = write.must_sync ? "sync" : "write";
    for (const EntryView& entry : write.entries) what += " " + std::to_string(entry.index.value());
    if (write.hard_state) what += " term " + std::to_string(write.hard_state->term.value());
    Take(std::move(what), std::move(done));
  }
  void Compact(LogIndex /*index*/) override {}
  void Reset(LogIndex index, Term /*term*/, const HardState& hard_state,
             std::function<void(Status)> done) override {
    Take("reset " + std::to_string(index.value()) + " term " +
             std::to_string(hard_state.term.value()),
         std::move(done));
  }
  [[nodiscard]] std::uint64_t bytes() const override { return 0; }

  void Complete(const Status& status) { std::exchange(open_, nullptr)(status); }
  void CompleteInside(bool is_inline) { is_inline_ = is_inline; }
  [[nodiscard]] bool is_open() const { return open_ != nullptr; }

  std::vector<std::string> asked;

 private:
  void Take(std::string what, std::function<void(Status)> done) {
    EXPECT_FALSE(is_open()) << "a second write while one is under way";
    asked.push_back(std::move(what));
    if (is_inline_) {
      done({});
    } else {
      open_ = std::move(done);
    }
  }

  std::function<void(Status)> open_;
  bool is_inline_ = false;
};

class WriteQueueTest : public ::testing::Test {
 protected:
  static EngineReady Ready(std::uint64_t number, std::vector<std::uint64_t> indexes) {
    EngineReady ready;
    ready.number = number;
    ready.must_sync = !indexes.empty();
    for (const std::uint64_t index : indexes) {
      EntryView entry;
      entry.index = LogIndex(index);
      ready.entries.push_back(entry);
    }
    return ready;
  }

  HeldLog log_;
  std::vector<std::uint64_t> durable_;
  std::optional<Error> failure_;
  WriteQueue queue_{log_,
                    {.on_durable = [this](EngineReady& ready) { durable_.push_back(ready.number); },
                     .on_written = [] {},
                     .on_failed = [this](const Error& error) { failure_ = error; }}};
};

using Numbers = std::vector<std::uint64_t>;
using Asked = std::vector<std::string>;

TEST_F(WriteQueueTest, InlineLogIsDurableBeforePushReturns) {
  log_.CompleteInside(true);
  queue_.Push(Ready(1, {2}));
  queue_.Push(Ready(2, {}));
  EXPECT_EQ(durable_, (Numbers{1, 2}));
  EXPECT_EQ(log_.asked, Asked{"sync 2"}) << "nothing to write: no write";
}

TEST_F(WriteQueueTest, WhatIsOnlyAddedIsWrittenWithWhatComesNext) {
  log_.CompleteInside(true);
  queue_.Add(Ready(1, {2}));
  queue_.Add(Ready(2, {}));
  EXPECT_EQ(durable_, Numbers{});
  queue_.Push(Ready(3, {3}));
  queue_.Add(Ready(4, {4}));
  EXPECT_EQ(durable_, (Numbers{1, 2, 3}));
  queue_.Drive();
  EXPECT_EQ(durable_, (Numbers{1, 2, 3, 4}));
  EXPECT_EQ(log_.asked, (Asked{"sync 2 3", "sync 4"}));
}

TEST_F(WriteQueueTest, WhatComesMeanwhileIsOneWrite) {
  queue_.Push(Ready(1, {2, 3}));
  queue_.Push(Ready(2, {4}));
  queue_.Push(Ready(3, {}));
  queue_.Push(Ready(4, {5, 6}));
  EXPECT_EQ(durable_, Numbers{}) << "also a Ready without a write waits for those before it";
  log_.Complete({});
  EXPECT_EQ(durable_, Numbers{1});
  log_.Complete({});
  EXPECT_EQ(durable_, (Numbers{1, 2, 3, 4}));
  EXPECT_EQ(log_.asked, (Asked{"sync 2 3", "sync 4 5 6"}));
}

TEST_F(WriteQueueTest, OverwritingStartsTheNextWrite) {
  queue_.Push(Ready(1, {2}));
  queue_.Push(Ready(2, {3, 4}));
  queue_.Push(Ready(3, {3}));
  log_.Complete({});
  log_.Complete({});
  log_.Complete({});
  EXPECT_EQ(log_.asked, (Asked{"sync 2", "sync 3 4", "sync 3"}));
}

TEST_F(WriteQueueTest, ResetRepeatsTheHardState) {
  queue_.Start({Term(7), RaftId(1), LogIndex(1)});
  EngineReady received = Ready(1, {});
  received.snapshot = SnapshotMeta{LogIndex(100), Term(6), {}};
  queue_.Push(std::move(received));
  EXPECT_TRUE(queue_.has_reset());
  queue_.Push(Ready(2, {101}));
  log_.Complete({});
  EXPECT_FALSE(queue_.has_reset());
  log_.Complete({});
  EXPECT_EQ(log_.asked, (Asked{"reset 100 term 7", "sync 101"}));
  EXPECT_EQ(durable_, (Numbers{1, 2}));
}

TEST_F(WriteQueueTest, FullDiskIsTriedAgainWithAllOfIt) {
  queue_.Push(Ready(1, {2}));
  log_.Complete(Fail(ErrorCode::kExhausted, "full"));
  EXPECT_TRUE(queue_.is_full());
  queue_.Push(Ready(2, {3}));
  EXPECT_FALSE(log_.is_open()) << "not before the next tick";
  queue_.OnTick();
  EXPECT_FALSE(queue_.is_full());
  log_.Complete({});
  EXPECT_EQ(log_.asked, (Asked{"sync 2", "sync 2 3"}));
  EXPECT_EQ(durable_, (Numbers{1, 2}));
  EXPECT_FALSE(failure_);
}

TEST_F(WriteQueueTest, FullDiskPilesUpNoElections) {
  queue_.Push(Ready(1, {2}));
  log_.Complete(Fail(ErrorCode::kExhausted, "full"));
  for (std::uint64_t number = 2; number <= 100; ++number) {
    EngineReady ready = Ready(number, {});
    ready.after.resize(2);
    queue_.Push(std::move(ready));
  }
  queue_.OnTick();
  log_.Complete({});
  EXPECT_EQ(durable_, Numbers{100}) << "the engine takes the last number for all";
}

TEST_F(WriteQueueTest, FailedWriteIsTheEnd) {
  queue_.Push(Ready(1, {2}));
  log_.Complete(Fail(ErrorCode::kCorrupt, "input/output error"));
  ASSERT_TRUE(failure_);
  EXPECT_EQ(failure_->code, ErrorCode::kCorrupt);
  queue_.Push(Ready(2, {3}));
  queue_.OnTick();
  EXPECT_EQ(log_.asked.size(), 1U) << "nothing is known of the disk: nothing is written any more";
  EXPECT_EQ(durable_, Numbers{});
}

TEST_F(WriteQueueTest, TicksTellHowLongAWriteTakes) {
  queue_.OnTick();
  EXPECT_EQ(queue_.ticks_waiting(), 0U);
  queue_.Push(Ready(1, {2}));
  queue_.OnTick();
  queue_.OnTick();
  EXPECT_EQ(queue_.ticks_waiting(), 2U);
  log_.Complete({});
  EXPECT_EQ(queue_.ticks_waiting(), 0U);
}

}  // namespace
}  // namespace almanac::consensus::raft
