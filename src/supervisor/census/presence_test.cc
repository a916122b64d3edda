// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/census/presence.h"

#include <chrono>
#include <utility>

#include <gtest/gtest.h>

namespace almanac::supervisor {
namespace {

/// The node has started at second 1, and was added at second 5.
class PresenceTest : public ::testing::Test {
 protected:
  using enum Certainty;
  using State = datanode::HandoffQueues::State;

  static Instant At(int second) { return Instant() + std::chrono::seconds(second); }
  void Answer(int second, std::uint64_t link, std::uint64_t gateway_start = 1) {
    tracker_.NoteAnswer(At(second), At(second), datanode::Incarnation(link),
                        {.gateway_start = gateway_start});
  }
  void Show(int second, int started) {
    datanode::NodeStatistics statistics{{State::kListed, {}, ""}};
    statistics.clock = WallTime{At(second).time_since_epoch().count()};
    statistics.started = WallTime{At(started).time_since_epoch().count()};
    tracker_.NoteStatistics(At(second), statistics);
  }
  void Refuse(int second) {
    tracker_.NoteRefusal(At(second));
    tracker_.NoteFailedPing();
  }
  /// The absence and the restart.
  [[nodiscard]] std::pair<Certainty, Certainty> Since(int second) const {
    return {tracker_.presence().AbsenceSince(At(second)),
            tracker_.presence().RestartSince(At(second))};
  }

  PresenceTracker tracker_{At(5), /*has_statistics=*/true};
};

TEST_F(PresenceTest, AClosedLinkIsSuspicionAndOnlyAStartTimeIsProof) {
  Answer(10, 1);
  EXPECT_EQ(Since(10), std::pair(kUnknown, kUnknown));
  Show(11, 1);
  EXPECT_EQ(Since(10), std::pair(kRuledOut, kRuledOut));
  tracker_.NoteLink({});
  EXPECT_EQ(Since(20), std::pair(kSuspected, kRuledOut));
  Answer(23, 2);
  EXPECT_EQ(Since(20), std::pair(kSuspected, kSuspected));
  Show(24, 1);
  EXPECT_EQ(Since(20), std::pair(kSuspected, kRuledOut));
  EXPECT_EQ(tracker_.presence().restarts, 0U);
  Answer(33, 3);
  Show(34, 32);
  EXPECT_EQ(Since(30), std::pair(kProved, kProved));
  Show(64, 32);
  EXPECT_EQ(Since(33), std::pair(kRuledOut, kRuledOut));
  EXPECT_EQ(tracker_.presence().restarts, 1U);
}

TEST_F(PresenceTest, ARecordedStartProvesARestartFromBeforeThisServersStart) {
  for (const int started : {1, 2}) {
    tracker_ = PresenceTracker(At(5), /*has_statistics=*/true);
    Answer(10, 1);
    tracker_.NoteStatistics(At(11), {}, At(1).time_since_epoch().count());
    Show(12, started);
    Show(42, started);
    EXPECT_EQ(tracker_.presence().restarts, started == 1 ? 0U : 1U);
  }
}

TEST_F(PresenceTest, TheFirstStartTimeShowsARestartBeforeTheFirstLink) {
  Answer(10, 1);
  Show(11, 7);
  EXPECT_EQ(tracker_.presence().returned_at, At(10));
}

TEST_F(PresenceTest, AStartAfterTheLastLinkIsAnAbsenceAlthoughTheLinkLooksOpen) {
  Answer(10, 1);
  Answer(20, 2);
  Answer(33, 2);
  Show(34, 32);
  EXPECT_EQ(Since(30), std::pair(kProved, kProved));
  EXPECT_TRUE(tracker_.NeedsNewLink(1));
  Answer(35, 3);
  Show(36, 32);
  EXPECT_EQ(Since(35), std::pair(kRuledOut, kRuledOut));
  EXPECT_EQ(tracker_.presence().restarts, 1U);
}

TEST_F(PresenceTest, ARefusalProvesARestartOnlyWithoutStatistics) {
  Answer(10, 1);
  Show(11, 1);
  Refuse(20);
  Answer(23, 2);
  EXPECT_EQ(Since(15).second, kSuspected);
  tracker_.NoteStatistics(At(24), {{State::kHidden, {}, "status 401"}});
  EXPECT_EQ(Since(15).second, kProved);

  tracker_ = PresenceTracker(At(5), /*has_statistics=*/false);
  Answer(10, 1);
  for (const int second : {20, 23, 26}) Refuse(second);
  Answer(29, 2);
  Show(30, 28);
  EXPECT_EQ(tracker_.presence().restarts, 1U);
}

TEST_F(PresenceTest, ARunningGatewayProvesTheEndOfItsNode) {
  tracker_ = PresenceTracker(At(5), /*has_statistics=*/false);
  Answer(10, 1);
  tracker_.NoteGatewayRequest(At(20), 2, /*has_node_ended=*/true);
  EXPECT_NE(Since(15).second, kProved) << "this request may have been under way for any time";
  tracker_.NoteGatewayRequest(At(30), 2, /*has_node_ended=*/true);
  EXPECT_EQ(Since(15).second, kProved);
  EXPECT_NE(Since(25).second, kProved) << "the next process may have run by then";
}

TEST_F(PresenceTest, AGatewaysNewStartIsSuspicionUntilALaterPing) {
  Answer(10, 1);
  Show(11, 1);
  tracker_.NoteGatewayRequest(At(20), 2);
  EXPECT_TRUE(tracker_.NeedsNewLink(2));
  Answer(19, 1);
  EXPECT_EQ(Since(19).first, kSuspected);
  Answer(21, 1);
  tracker_.NoteGatewayRequest(At(25), 2);
  EXPECT_EQ(Since(19).first, kRuledOut) << "a second gateway must not bar the node forever";
}

}  // namespace
}  // namespace almanac::supervisor
