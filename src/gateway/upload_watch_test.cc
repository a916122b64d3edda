// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Which uploads the gateway ends, and which it leaves alone.
#include "gateway/upload_watch.h"

#include <gtest/gtest.h>

#include "gateway/conversation.h"
#include "testing/manual_clock.h"

namespace almanac::gateway {
namespace {

class GatewayUpload : public ::testing::Test {
 protected:
  /// The node takes the bytes, which arrive one at a time.
  void Send(std::string_view bytes) {
    for (const char& byte : bytes) upload_.FromAsker({&byte, 1});
    upload_.to_node().Clear();
  }
  bool IsOpenAfter(int ticks) {
    while (ticks-- > 0 && upload_.ending() == Ending::kOpen) upload_.Tick();
    return upload_.ending() == Ending::kOpen;
  }
  /// Asks for the measurements of the database, on a new connection.
  void AskForMeasurements(const std::string& database) {
    const auto size = static_cast<char>(database.size());
    Conversation(shared_).FromAsker(
        std::string{2, 7, 0, 0, 0, 0, 0, 0, 0, static_cast<char>(size + 2), 10, size} + database);
  }

  const std::string head_{3, 7, 0, 0, 0, 0, 0, 0, 0, 1};
  const std::string block_ = std::string(512, 'x');
  testing::ManualClock clock_;
  SharedState shared_{clock_, ReadGate(0)};
  Conversation upload_{shared_};
};

TEST_F(GatewayUpload, IsResetAfterTheSilenceWhichEachByteBeginsAgain) {
  Send(head_);
  EXPECT_TRUE(IsOpenAfter(kSilentUploadTicksMax));
  Send("x");
  EXPECT_TRUE(IsOpenAfter(kSilentUploadTicksMax));
  EXPECT_FALSE(IsOpenAfter(1));
  EXPECT_EQ(upload_.ending(), Ending::kReset);
  EXPECT_EQ(upload_.refusal().value_or(RefusalReport()).reason, Refusal::kSilentUpload);
}

TEST_F(GatewayUpload, LastsWhileStallProbesArriveButNotForOtherRequests) {
  Send(head_ + block_);
  for (int round = 0; round < 10; ++round) {
    AskForMeasurements("almanac/probe");
    ASSERT_TRUE(IsOpenAfter(kSilentUploadTicksMax));
  }
  AskForMeasurements("db");
  EXPECT_FALSE(IsOpenAfter(1));
}

TEST_F(GatewayUpload, LastsWhileTheNodeTakesNoBytes) {
  upload_.FromAsker(head_ + block_);
  EXPECT_TRUE(IsOpenAfter(10 * kSilentUploadTicksMax));
  upload_.to_node().Clear();
  EXPECT_FALSE(IsOpenAfter(kSilentUploadTicksMax));
}

TEST_F(GatewayUpload, LastsWhileTheNodeIndexesAFinishedArchive) {
  Send(head_ + block_ + std::string(1023, '\0'));
  EXPECT_EQ(upload_.awaits(), Exchange::Awaits::kUpload);
  Send({"\0", 1});
  EXPECT_NE(upload_.awaits(), Exchange::Awaits::kUpload);
  EXPECT_TRUE(IsOpenAfter(10 * kSilentUploadTicksMax));
}

TEST_F(GatewayUpload, NoOtherRequestIsTakenForOne) {
  for (const std::string& start : {std::string{3, 3}, std::string{2, 1}, std::string("GET /")}) {
    Conversation other(shared_);
    other.FromAsker(start);
    other.FromAsker(head_ + block_);
    EXPECT_NE(other.awaits(), Exchange::Awaits::kUpload);
  }
}

}  // namespace
}  // namespace almanac::gateway
