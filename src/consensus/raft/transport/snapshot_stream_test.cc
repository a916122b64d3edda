// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Snapshots between peers on loopback: whole, cut off, refused by the disk, beside messages.
#include <memory>
#include <string>

#include "testing/kits/transport_test_kit.h"

namespace almanac::consensus::raft {
namespace {

using Log = RecordedEvents::Log;

class SnapshotStreamTest : public ::testing::Test {
 protected:
  void SetUp() override { Connect({}); }

  void Connect(PeerSetup setup) {
    one_.reset();
    two_.reset();
    setup.id = kOne;
    one_ = std::make_unique<TestPeer>(setup);
    setup.id = kTwo;
    two_ = std::make_unique<TestPeer>(setup);
    one_->Knows(kTwo, two_->address());
    bytes_.resize(5 * limits::kMiB + 17);
    SeededRandom random(3);
    for (char& c : bytes_) c = static_cast<char>(random.Next());
    one_->store.Put(meta_, bytes_);
  }
  [[nodiscard]] bool OneIsTold(bool ok) {
    return one_->events.Wait([](const Log& log) { return !log.sent.empty(); }) &&
           one_->events.log().sent == std::vector<bool>{ok};
  }
  [[nodiscard]] bool NoWriterIsLeft() {
    SystemClock clock;
    return PollUntil(clock, clock.Now() + kPatience, std::chrono::milliseconds(5),
                     [&] { return two_->store.writers() == 0; });
  }
  [[nodiscard]] bool TwoHasBegunToWrite() {
    SystemClock clock;
    return PollUntil(clock, clock.Now() + kPatience, std::chrono::milliseconds(5),
                     [&] { return two_->store.appends() > 0; });
  }

  const SnapshotMeta meta_{LogIndex(70), Term(4), {{kOne}, {kTwo}, {}, {}, false}};
  std::string bytes_;
  std::unique_ptr<TestPeer> one_;
  std::unique_ptr<TestPeer> two_;
};

TEST_F(SnapshotStreamTest, ArrivesWholeOnceAndWithItsMessage) {
  one_->SendSnapshot(kTwo, "the engine's message", meta_);
  ASSERT_TRUE(OneIsTold(true));
  EXPECT_EQ(two_->events.log().snapshots, std::vector<std::string>{"the engine's message"});
  EXPECT_EQ(two_->store.Get(meta_.index), bytes_);
  EXPECT_TRUE(NoWriterIsLeft());
}

TEST_F(SnapshotStreamTest, AnEmptyOneArrivesToo) {
  one_->store.Put(meta_, "");
  one_->SendSnapshot(kTwo, "m", meta_);
  ASSERT_TRUE(OneIsTold(true));
  EXPECT_EQ(two_->store.Get(meta_.index), "");
}

TEST_F(SnapshotStreamTest, MessagesPassIt) {
  two_->store.HoldAppends(true);
  one_->SendSnapshot(kTwo, "m", meta_);
  ASSERT_TRUE(TwoHasBegunToWrite());
  for (int i = 0; i < 100; ++i) one_->Send(kTwo, "heartbeat");
  EXPECT_TRUE(two_->events.Wait([](const Log& log) { return log.frames.size() >= 100; }));
  EXPECT_TRUE(two_->events.log().snapshots.empty());
  two_->store.HoldAppends(false);
  EXPECT_TRUE(OneIsTold(true));
}

TEST_F(SnapshotStreamTest, AReceiverThatGoesInTheMiddleIsAFailureAndLeavesNothing) {
  two_->store.HoldAppends(true);
  one_->SendSnapshot(kTwo, "m", meta_);
  ASSERT_TRUE(TwoHasBegunToWrite());
  two_->Leave();
  EXPECT_TRUE(OneIsTold(false));
  two_->store.HoldAppends(false);
  EXPECT_TRUE(NoWriterIsLeft());
  EXPECT_FALSE(two_->store.Get(meta_.index).has_value());
}

TEST_F(SnapshotStreamTest, ASenderThatGoesInTheMiddleLeavesNoWriter) {
  two_->store.HoldAppends(true);
  one_->SendSnapshot(kTwo, "m", meta_);
  ASSERT_TRUE(TwoHasBegunToWrite());
  one_.reset();
  two_->store.HoldAppends(false);
  EXPECT_TRUE(NoWriterIsLeft());
  EXPECT_TRUE(two_->events.log().snapshots.empty());
  EXPECT_FALSE(two_->store.Get(meta_.index).has_value());
}

TEST_F(SnapshotStreamTest, ADiskThatRefusesIsAFailure) {
  two_->store.SetAppendsFail(true);
  one_->SendSnapshot(kTwo, "m", meta_);
  EXPECT_TRUE(OneIsTold(false));
  EXPECT_EQ(two_->events.log().not_kept, std::vector<ErrorCode>{ErrorCode::kExhausted});
  EXPECT_TRUE(NoWriterIsLeft());
  // And the next attempt is free to succeed.
  two_->store.SetAppendsFail(false);
  one_->SendSnapshot(kTwo, "again", meta_);
  EXPECT_TRUE(one_->events.Wait([](const Log& log) { return log.sent.size() == 2; }));
  EXPECT_TRUE(one_->events.log().sent.back());
}

TEST_F(SnapshotStreamTest, OneThatIsGoneIsAFailure) {
  SnapshotMeta gone = meta_;
  gone.index = LogIndex(1);
  one_->SendSnapshot(kTwo, "m", gone);
  EXPECT_TRUE(OneIsTold(false));
}

TEST_F(SnapshotStreamTest, APeerThatCantBeReachedOrIsUnknownIsAFailure) {
  one_->Knows(kTwo, "127.0.0.1:1");
  one_->SendSnapshot(kTwo, "m", meta_);
  one_->SendSnapshot(RaftId(9), "m", meta_);
  EXPECT_TRUE(one_->events.Wait([](const Log& log) { return log.sent.size() == 2; }));
  EXPECT_EQ(one_->events.log().sent, (std::vector<bool>{false, false}));
}

TEST_F(SnapshotStreamTest, AMessageThatTheEngineDislikesIsAFailure) {
  one_->SendSnapshot(kTwo, "poison", meta_);
  EXPECT_TRUE(OneIsTold(false));
}

TEST_F(SnapshotStreamTest, AStreamThatStandsStillIsGivenUp) {
  PeerSetup impatient;
  impatient.snapshot_progress_timeout = std::chrono::milliseconds(300);
  Connect(impatient);
  // Larger than what the kernel takes in on its own.
  one_->store.Put(meta_, std::string(64 * limits::kMiB, 's'));
  two_->store.HoldAppends(true);
  one_->SendSnapshot(kTwo, "m", meta_);
  EXPECT_TRUE(OneIsTold(false));
  two_->store.HoldAppends(false);
  EXPECT_TRUE(NoWriterIsLeft());
}

TEST_F(SnapshotStreamTest, ASecondOneToTheSamePeerWaitsForNobody) {
  two_->store.HoldAppends(true);
  one_->SendSnapshot(kTwo, "first", meta_);
  one_->SendSnapshot(kTwo, "second", meta_);
  EXPECT_TRUE(OneIsTold(false));
  two_->store.HoldAppends(false);
  EXPECT_TRUE(one_->events.Wait([](const Log& log) { return log.sent.size() == 2; }));
  EXPECT_TRUE(one_->events.log().sent.back());
  EXPECT_EQ(two_->events.log().snapshots, std::vector<std::string>{"first"});
}

}  // namespace
}  // namespace almanac::consensus::raft
