// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/watch/poll_barrier.h"

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "testing/manual_clock.h"

namespace almanac::server {
namespace {

using namespace std::chrono_literals;

TEST(PollCountsTest, SurviveTheirText) {
  const PollCounts counts{{MetaIndex(17), 1}, {MetaIndex(18), 2}};
  EXPECT_EQ(FormatPollCounts(counts), "18:2,17:1");
  EXPECT_EQ(ParsePollCounts("18:2,17:1"), counts);
  EXPECT_EQ(ParsePollCounts(""), PollCounts());
  for (const char* text : {"18", "18:", ":2", "18:2,", "18:-1", "18:4294967296", "a:b"}) {
    EXPECT_FALSE(ParsePollCounts(text)) << text;
  }
}

TEST(PollCountsTest, ALongListKeepsItsHighestIndexes) {
  PollCounts counts;
  for (std::uint64_t index = 1; index <= 1000; ++index) counts[MetaIndex(index)] = 1;
  const PollCounts read = ParsePollCounts(FormatPollCounts(counts)).value_or(PollCounts());
  EXPECT_EQ(read.size(), 32U);
  EXPECT_EQ(CountFrom(read, MetaIndex(969)), 32U);
}

/// One thread plays the loop, the other server and the data nodes.
class PollBarrierTest : public ::testing::Test, public http::Sender, public http::Loop {
 protected:
  void Send(http::ClientRequest request, Done done) override {
    asked_.emplace_back(request.url, std::move(done));
  }
  void Stop() override {}
  void Post(Task task) override { task(); }
  [[nodiscard]] bool IsCurrent() const override { return true; }
  void PostAfter(Duration delay, Task task) override {
    timers_.emplace(clock_.Now() + delay, std::move(task));
  }

  void Advance(Duration by) {
    clock_.Advance(by);
    while (!timers_.empty() && timers_.begin()->first <= clock_.Now()) {
      timers_.extract(timers_.begin()).mapped()();
    }
  }
  void Await(std::uint64_t index) {
    barrier_.Await(MetaIndex(index), *this, [this, index] { passed_.push_back(index); });
  }
  std::shared_ptr<OpenPoll> Poll(std::uint64_t seen) { return barrier_.NotePoll(MetaIndex(seen)); }
  void PollAndGet(std::uint64_t seen, std::uint64_t sent) {
    Poll(seen)->NoteAnswer(MetaIndex(sent), clock_.Now());
  }
  void AnswerLast(const Result<http::ClientResponse>& response) {
    const Done done = asked_.back().second;
    done(response);
  }
  std::string OwnCounts() {
    std::string own;
    barrier_.Report({{MetaIndex(999), 1}}, *this,
                    [&own](std::string text) { own = std::move(text); });
    return own;
  }

  using Indexes = std::vector<std::uint64_t>;
  testing::ManualClock clock_;
  InternalCredential credential_{"", clock_};
  PollSurvey survey_{.nodes = 2};
  PollBarrier barrier_{{[this] { return survey_; }, *this, "http", credential_, clock_}};
  std::vector<std::pair<std::string, Done>> asked_;
  std::multimap<Instant, Task> timers_;
  Indexes passed_;
};

TEST_F(PollBarrierTest, PassesOnceWhenEveryNodeHasTheIndex) {
  PollAndGet(6, 7);
  PollAndGet(6, 7);
  Await(7);
  const auto first = Poll(7);
  EXPECT_EQ(passed_, Indexes());
  const auto second = Poll(7);
  EXPECT_EQ(passed_, Indexes{7});
  Advance(1s);
  EXPECT_EQ(passed_, Indexes{7});
}

TEST_F(PollBarrierTest, WaitsForNothingWithoutRunningNodes) {
  survey_ = {0, {"b:8091"}};
  Await(7);
  EXPECT_EQ(passed_, Indexes{7});
  EXPECT_TRUE(asked_.empty());
}

TEST_F(PollBarrierTest, PassesAtOnceIfTheNodesHaveLongHadTheIndex) {
  const auto first = Poll(7);
  const auto second = Poll(7);
  Advance(1h);
  Await(7);
  EXPECT_EQ(passed_, Indexes{7});
}

TEST_F(PollBarrierTest, AQuickNodeDoesNotStandInForASlowOne) {
  PollAndGet(6, 7);
  Await(7);
  for (std::uint64_t seen = 6; seen < 12; ++seen) PollAndGet(seen, seen + 1);
  PollAndGet(12, 12);  // The repetition after a change of the users.
  const auto open = Poll(12);
  Advance(PollBarrier::kPatience - 1ms);
  EXPECT_EQ(passed_, Indexes());
  Advance(1ms);
  EXPECT_EQ(passed_, Indexes{7});
}

TEST_F(PollBarrierTest, CountsNodesWhosePollsNeverStayOpen) {
  PollAndGet(5, 7);
  PollAndGet(6, 8);
  Await(7);
  PollAndGet(7, 9);
  EXPECT_EQ(passed_, Indexes());
  PollAndGet(8, 10);
  EXPECT_EQ(passed_, Indexes{7});
}

TEST_F(PollBarrierTest, AssumesThatTheNodeWhichWasAheadHasReturned) {
  PollAndGet(6, 8);
  PollAndGet(7, 8);
  const auto open = Poll(8);
  EXPECT_EQ(OwnCounts(), "8:1,6:1");
}

TEST_F(PollBarrierTest, ForgetsNodesThatLeaveOrComeFromAnotherHistory) {
  static_cast<void>(Poll(7));
  PollAndGet(500, 7);
  PollAndGet(6, 7);
  EXPECT_EQ(OwnCounts(), "6:1");
  Advance(NodePolls::kReturnTime);
  const auto open = Poll(9);
  EXPECT_EQ(OwnCounts(), "9:1");
}

TEST_F(PollBarrierTest, AddsThePollsOfOtherServers) {
  survey_ = {3, {"b:8091"}};
  const auto here = Poll(8);
  Await(7);
  Await(8);
  ASSERT_EQ(asked_.size(), 1U);
  EXPECT_EQ(asked_.back().first, "http://b:8091/polls?known=");
  AnswerLast(http::ClientResponse{200, {}, "8:1,7:1"});
  EXPECT_EQ(passed_, Indexes{7});
  ASSERT_EQ(asked_.size(), 2U);
  EXPECT_EQ(asked_.back().first, "http://b:8091/polls?known=8:1,7:1");
  AnswerLast(http::ClientResponse{200, {}, "8:2"});
  EXPECT_EQ(passed_, (Indexes{7, 8}));
  EXPECT_EQ(asked_.size(), 2U);
}

TEST_F(PollBarrierTest, AsksAFailingServerOnceForEachWaiter) {
  survey_ = {1, {"b:8091"}};
  Await(7);
  AnswerLast(Fail(ErrorCode::kUnavailable, "connection refused"));
  EXPECT_EQ(asked_.size(), 1U);
  Await(8);
  AnswerLast(http::ClientResponse{503, {}, "8:1"});
  EXPECT_EQ(asked_.size(), 2U);
  EXPECT_EQ(passed_, Indexes());
  const auto open = Poll(8);
  EXPECT_EQ(passed_, (Indexes{7, 8}));
}

TEST_F(PollBarrierTest, HoldsAReportUntilTheCountsChangeOrItsTimeIsOver) {
  std::vector<std::string> reports;
  const auto note = [&reports](std::string text) { reports.push_back(std::move(text)); };
  barrier_.Report({}, *this, note);
  EXPECT_TRUE(reports.empty());
  const auto open = Poll(7);
  barrier_.Report({{MetaIndex(7), 1}}, *this, note);
  EXPECT_EQ(reports, std::vector<std::string>{"7:1"});
  Advance(PollBarrier::kReportTime);
  EXPECT_EQ(reports, (std::vector<std::string>{"7:1", "7:1"}));
}

TEST_F(PollBarrierTest, AWorkerWaitsForThePollsButNotForEver) {
  const SystemClock clock;
  PollBarrier barrier({[] { return PollSurvey{.nodes = 1}; }, *this, "http", credential_, clock});
  const Instant began = clock.Now();
  barrier.Await(MetaIndex(7));
  EXPECT_GE(clock.Now() - began, PollBarrier::kPatience);

  const auto open = barrier.NotePoll(MetaIndex(7));
  const Instant again = clock.Now();
  for (int i = 0; i < 100; ++i) barrier.Await(MetaIndex(7));
  EXPECT_LT(clock.Now() - again, 50 * PollBarrier::kPatience);
}

}  // namespace
}  // namespace almanac::server
