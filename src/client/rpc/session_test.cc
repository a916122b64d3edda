// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "client/rpc/session.h"

#include <atomic>
#include <thread>
#include <vector>

#include <gtest/gtest.h>

#include "base/limits.h"
#include "testing/kits/client_test_kit.h"

namespace almanac::client {
namespace {

Deadline Soon() { return std::chrono::steady_clock::now() + std::chrono::milliseconds(5); }
Deadline Late() { return std::chrono::steady_clock::now() + std::chrono::seconds(20); }

class SessionTest : public ::testing::Test {
 protected:
  SeededRandom random_{1};
  Session session_{random_};

  Session::Ticket Begin() {
    auto ticket = session_.Begin(Late());
    EXPECT_TRUE(ticket);
    return *ticket;
  }
  bool IsFull() { return !session_.Begin(Soon()); }
};

TEST_F(SessionTest, NothingFollowsTheFirstSequenceUntilItIsAnswered) {
  const auto first = Begin();
  EXPECT_EQ(first.id.sequence, 1U);
  EXPECT_EQ(first.id.acked_below, 1U);
  EXPECT_TRUE(IsFull());
  session_.Finish(first);
  EXPECT_EQ(Begin().id.sequence, 2U);
}

TEST_F(SessionTest, IdsReachNoFurtherThanTheServersKeepOutcomes) {
  session_.Finish(Begin());
  const auto oldest = Begin();
  for (std::size_t i = 1; i < limits::kOutcomesPerClientMax; ++i) {
    const auto ticket = Begin();
    EXPECT_EQ(ticket.id.acked_below, oldest.id.sequence);
    session_.Finish(ticket);
  }
  EXPECT_TRUE(IsFull());
  session_.Finish(oldest);
  const auto next = Begin();
  EXPECT_EQ(next.id.acked_below, next.id.sequence);
}

TEST_F(SessionTest, AFirstSequenceWithoutAnswerStartsAnotherSession) {
  const auto first = Begin();
  session_.GiveUp(first);
  const auto next = Begin();
  EXPECT_EQ(next.id.sequence, 1U);
  EXPECT_NE(next.id.client, first.id.client);
  session_.Finish(first);  // Late, and of a session that is over.
  EXPECT_TRUE(IsFull());
}

TEST_F(SessionTest, SeveralWhoFindTheSessionExpiredStartOneNewOne) {
  session_.Finish(Begin());
  const auto a = Begin();
  const auto b = Begin();
  session_.Expire(a);
  const auto next = Begin();
  session_.Expire(b);
  session_.Finish(next);
  EXPECT_EQ(Begin().id.client, next.id.client);
}

/// The servers keep a session for two minutes at least, and their clocks may be corrected.
TEST_F(SessionTest, TheFirstSequenceIsNotSentForLongerThanTheServersKeepIt) {
  const Instant now{};
  const Deadline late = now + std::chrono::hours(1);
  const Deadline soon = now + std::chrono::seconds(5);
  const auto first = Begin();
  EXPECT_EQ(SendUntil(first.id, now, late), now + limits::kFirstSequenceRetryMax);
  EXPECT_EQ(SendUntil(first.id, now, soon), soon);
  EXPECT_LT(limits::kFirstSequenceRetryMax + std::chrono::seconds(20), limits::kClientKeptMin);
  session_.Finish(first);
  EXPECT_EQ(SendUntil(Begin().id, now, late), late);
}

/// Loses the answer to the next command, and suspends the machine for longer than the servers keep
/// a session.
FakeService::Hook SuspendOnce(const std::shared_ptr<SuspendableClock>& clock) {
  const auto is_over = std::make_shared<std::atomic<bool>>(false);
  return [clock, is_over](const std::string& server, const http::ClientRequest& request) {
    const bool is_meant = IsExecute(request) && server == FakeService::AddressOf(1);
    if (!is_meant || is_over->exchange(true)) return Fault::kNone;
    clock->Suspend(2 * limits::kClientIdleMax);
    return Fault::kDropReply;
  };
}

/// The servers would take the second copy for a new client's. Of later sequences they know better.
TEST(SuspendedClient, DoesNotSendTheFirstSequenceAgain) {
  FakeService service;
  const auto clock = std::make_shared<SuspendableClock>();
  const auto client = MakeClient(service, TestOptions(), nullptr, clock);
  ASSERT_TRUE(client->Open());
  service.SetHook(SuspendOnce(clock));
  const auto first = client->DropDatabase("a", kTestTimeout);
  ASSERT_FALSE(first);
  EXPECT_EQ(first.error().code, ClientErrorCode::kUnknownOutcome) << first.error().message;
  EXPECT_TRUE(client->DropDatabase("a"));
  service.SetHook(SuspendOnce(clock));
  const auto later = client->DropDatabase("a", kTestTimeout);
  EXPECT_TRUE(later) << later.error().message;
}

TEST_F(SessionTest, ClosingWakesWhoWaits) {
  (void)Begin();
  std::thread waits([&] {
    const auto ticket = session_.Begin(Late());
    ASSERT_FALSE(ticket);
    EXPECT_EQ(ticket.error().code, ClientErrorCode::kClosed);
  });
  session_.Close();
  waits.join();
}

}  // namespace
}  // namespace almanac::client
