// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/auth/password_checks.h"

#include <future>
#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/check.h"
#include "credentials/password.h"

namespace almanac::server {
namespace {

class PasswordChecksTest : public ::testing::Test {
 protected:
  ~PasswordChecksTest() override { pool_.Stop(); }

  [[nodiscard]] std::string HashOf(const std::string& password) {
    return *credentials::HashPassword(password, random_, 4);
  }
  /// Occupies the only worker until the future is set.
  [[nodiscard]] std::promise<void> BlockWorker() {
    std::promise<void> release;
    const auto running = std::make_shared<std::promise<void>>();
    CHECK(pool_.Submit([gate = release.get_future().share(), running] {
      running->set_value();
      gate.wait();
    }));
    running->get_future().wait();
    return release;
  }
  [[nodiscard]] std::future<Result<bool>> Start(const std::string& password,
                                                const std::string& hash) {
    auto outcome = std::make_shared<std::promise<Result<bool>>>();
    checks_.Check("ann", password, hash,
                  [outcome](Result<bool> is_right) { outcome->set_value(std::move(is_right)); });
    return outcome->get_future();
  }
  [[nodiscard]] Result<bool> Check(const std::string& password, const std::string& hash) {
    return Start(password, hash).get();
  }

  SeededRandom random_{1};
  WorkerPool pool_{"password", 1, 4};
  PasswordChecks checks_{pool_, random_};
};

bool IsReady(const std::future<Result<bool>>& future) {
  return future.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
}

TEST_F(PasswordChecksTest, TellsRightFromWrong) {
  const std::string hash = HashOf("right");
  EXPECT_EQ(Check("right", hash), true);
  EXPECT_EQ(Check("wrong", hash), false);
  EXPECT_EQ(Check("right", "no hash"), false);
}

TEST_F(PasswordChecksTest, AnswersAtOnceWhatItKnows) {
  const std::string hash = HashOf("right");
  ASSERT_EQ(Check("right", hash), true);
  std::promise<void> release = BlockWorker();
  auto known = Start("right", hash);
  EXPECT_TRUE(IsReady(known));
  auto wrong = Start("wrong", hash);
  EXPECT_FALSE(IsReady(wrong));
  release.set_value();
  EXPECT_EQ(wrong.get(), false);
}

TEST_F(PasswordChecksTest, AChangedHashForgetsTheOldPassword) {
  const std::string old_hash = HashOf("old");
  ASSERT_EQ(Check("old", old_hash), true);
  EXPECT_EQ(Check("old", HashOf("new")), false);
  // The same password under another salt is checked again, and right.
  EXPECT_EQ(Check("old", HashOf("old")), true);
}

TEST_F(PasswordChecksTest, ManyWhoShowTheSameWaitForOneCheck) {
  const std::string hash = HashOf("right");
  std::promise<void> release = BlockWorker();
  std::vector<std::future<Result<bool>>> callers;
  // Many more than the pool's queue holds.
  for (int i = 0; i < 1000; ++i) callers.push_back(Start("right", hash));
  release.set_value();
  for (auto& caller : callers) EXPECT_EQ(caller.get(), true);
}

TEST_F(PasswordChecksTest, AFloodIsRefusedWithAText) {
  const std::string hash = HashOf("right");
  std::promise<void> release = BlockWorker();
  std::vector<std::future<Result<bool>>> guesses;
  for (int i = 0; i < 20; ++i) guesses.push_back(Start("guess " + std::to_string(i), hash));
  int refused = 0;
  for (auto& guess : guesses) {
    if (!IsReady(guess)) continue;
    ++refused;
    EXPECT_EQ(guess.get(), Result<bool>(Fail(ErrorCode::kExhausted,
                                             "too many password checks are queued; retry later")));
  }
  EXPECT_EQ(refused, 16);
  release.set_value();
}

TEST_F(PasswordChecksTest, AStopWaitsForNoGuess) {
  const std::string hash = HashOf("right");
  std::promise<void> release = BlockWorker();
  auto waiting = Start("right", hash);
  checks_.Close();
  release.set_value();
  EXPECT_EQ(waiting.get(), Result<bool>(Fail(ErrorCode::kClosed, "server closed")));
  std::promise<Result<std::string>> made;
  checks_.Hash("x", [&](Result<std::string> outcome) { made.set_value(std::move(outcome)); });
  EXPECT_EQ(made.get_future().get().error().code, ErrorCode::kClosed);
}

TEST_F(PasswordChecksTest, HashesAwayFromTheCaller) {
  std::promise<Result<std::string>> made;
  checks_.Hash("secret", [&](Result<std::string> hash) { made.set_value(std::move(hash)); });
  const auto hash = made.get_future().get();
  ASSERT_TRUE(hash.has_value());
  EXPECT_TRUE(credentials::CheckPassword("secret", *hash));
}

}  // namespace
}  // namespace almanac::server
