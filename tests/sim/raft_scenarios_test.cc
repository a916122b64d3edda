// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Situations in which replicated logs went wrong elsewhere: elections, logs, reads, hand-over.
//
// Layer: tests/sim.
#include <gtest/gtest.h>

#include "scenario.h"

namespace almanac::testing::sim {
namespace {

using consensus::MemberStatus;
using consensus::PeerProgress;
using consensus::Role;

bool IsVote(const RaftMessage& m) {
  return m.type == RaftMessageType::kVote || m.type == RaftMessageType::kPreVote;
}

/// Only `candidate` may ask for votes.
bool IsVoteOfOther(const RaftMessage& m, RaftId candidate) {
  return IsVote(m) && m.from != candidate;
}

/// The paper's figure 8: an entry of an older term on a majority is not committed by counting, and
/// may be overwritten.
TEST(RaftScenarios, Figure8) {
  MemberOptions options;
  options.limits.message_bytes_max = 0;  // One entry in a message.
  Scenario s(1, options);
  (void)s.Boot(5);
  s.Lead(kOne);
  s.RunFor(milliseconds(200));
  const LogIndex x = s.status(kOne).last_index.Next();

  // Member 1 gets entry x to member 2 only, and dies.
  s.Drop([](const RaftMessage& m) {
    return m.type == RaftMessageType::kAppend && m.from == kOne && m.to != kTwo;
  });
  s.group.Propose(kOne);
  s.RunFor(milliseconds(20));
  ASSERT_EQ(s.status(kTwo).last_index, x);
  s.group.Crash(kOne);

  // Member 5 is elected by 3 and 4, puts its own entry at x, tells nobody, and dies.
  s.Drop([](const RaftMessage& m) {
    return (m.type == RaftMessageType::kAppend && m.from == kFive) || IsVoteOfOther(m, kFive);
  });
  s.group.Isolate(kTwo, true);
  s.RunFor(milliseconds(250));
  s.Lead(kFive);
  ASSERT_EQ(s.status(kFive).last_index, x);
  s.group.Crash(kFive);
  s.group.Isolate(kTwo, false);

  // Member 1 comes back, leads, and brings its old entry x to a majority, but none of its new term.
  s.Drop([&](const RaftMessage& m) {
    if (m.from != kOne || m.type != RaftMessageType::kAppend) return IsVoteOfOther(m, kOne);
    const bool is_beyond =
        m.last_index() > x && s.group.member(m.to).is_up() && m.index <= s.status(m.to).last_index;
    return m.to == kFive || is_beyond;
  });
  s.group.Start(kOne);
  s.RunFor(milliseconds(250));
  s.Lead(kOne);
  s.RunFor(milliseconds(100));
  std::size_t have_x = 0;
  for (const PeerProgress& peer : s.status(kOne).peers) have_x += peer.matched >= x ? 1U : 0U;
  EXPECT_GE(have_x, 3U) << "the old entry is on a majority";
  EXPECT_LT(s.status(kOne).commit, x) << "an old term's entry was committed by counting";

  // Member 5 may still win, and overwrite it.
  s.group.Crash(kOne);
  s.Drop([](const RaftMessage& m) { return IsVoteOfOther(m, kFive); });
  s.group.Start(kFive);
  s.RunFor(milliseconds(250));
  s.Lead(kFive);
  s.DropNothing();
  s.RunFor(milliseconds(200));
  EXPECT_TRUE(s.group.Converge());
  EXPECT_TRUE(s.is_clean()) << s.Report();
}

/// A steady stream must not keep what waits from being written.
TEST(RaftScenarios, StreamStarvesNobody) {
  Scenario s(2);
  s.disk.write_min = s.disk.write_max = milliseconds(20);
  const RaftId leader = s.Boot(3);
  const std::uint64_t before = s.group.proposals().ok;
  std::uint64_t last = before;
  Instant last_progress = s.world.queue().now();
  Duration gap{0};
  for (int i = 0; i < 3000; ++i) {
    s.group.Propose(leader, 2);
    s.RunFor(milliseconds(1));
    if (s.group.proposals().ok == last) continue;
    last = s.group.proposals().ok;
    gap = std::max(gap, s.world.queue().now() - last_progress);
    last_progress = s.world.queue().now();
  }
  EXPECT_LT(gap, milliseconds(100));
  EXPECT_GT(last - before, 5000U);
  EXPECT_TRUE(s.group.Converge());
  EXPECT_TRUE(s.is_clean()) << s.Report();
}

/// Appends that were late by a whole compaction: each is below the first entry that the receiver
/// holds.
TEST(RaftScenarios, LateAppendIntoCompactedRange) {
  MemberOptions options;
  options.snapshot_log_bytes = 2000;
  options.trailing_entries = 0;
  Scenario s(4, options);
  const RaftId leader = s.Boot(3);
  s.Hold([&s](const RaftMessage& m) {
    return m.type == RaftMessageType::kAppend && s.held.size() < 60;
  });
  for (int i = 0; i < 60; ++i) {
    s.group.Propose(leader, 2);
    s.RunFor(milliseconds(5));
  }
  s.RunFor(milliseconds(300));
  s.DropNothing();
  for (const HeldMessage& old : s.held) {
    const RaftMessage message = ParseRaftMessage(old.bytes).value_or(RaftMessage());
    ASSERT_EQ(message.type, RaftMessageType::kAppend);
    ASSERT_LT(message.index, s.status(old.to).first_index) << "is below the compaction point";
  }
  s.DeliverHeld();
  for (int i = 0; i < 20; ++i) {
    s.group.Propose(leader, 2);
    s.RunFor(milliseconds(5));
    s.DeliverHeld();
  }
  for (const RaftId id : s.group.ids()) {
    s.group.Crash(id);
    s.RunFor(milliseconds(5));
    s.group.Start(id);
  }
  EXPECT_EQ(s.held.size(), 60U);
  EXPECT_TRUE(s.group.Converge());
  EXPECT_TRUE(s.is_clean()) << s.Report();
}

/// Every packet arrives twice, out of order by up to 90 ms, one entry in each.
TEST(RaftScenarios, DuplicatesAndReordering) {
  for (std::uint64_t seed = 50; seed < 70; ++seed) {
    MemberOptions options;
    options.tick = milliseconds(20);
    options.limits.inflight_messages_max = 1024;
    options.limits.message_bytes_max = 0;
    Scenario s(seed, options);
    s.world.network().faults() = NetworkFaults{.duplication = 1, .delay_max = milliseconds(90)};
    (void)s.Boot(3);
    for (int i = 0; i < 300; ++i) {
      if (const RaftId leader = s.group.Leader(); leader != RaftId()) s.group.Propose(leader, 3);
      s.RunFor(milliseconds(7));
    }
    EXPECT_GT(s.group.proposals().ok, 300U) << "seed " << seed;
    EXPECT_TRUE(s.group.Converge());
    EXPECT_TRUE(s.is_clean()) << "seed " << seed << "\n" << s.Report();
  }
}

/// A hand-over to a member that can't answer ends after an election timeout, and proposals are
/// taken again.
TEST(RaftScenarios, TransferDuringPartition) {
  Scenario s(7);
  const RaftId leader = s.Boot(3);
  const RaftId target = s.Other(leader);
  s.group.Isolate(target, true);
  s.group.Propose(leader, 3);
  s.RunFor(milliseconds(30));
  Status outcome;
  bool is_done = false;
  s.group.Transfer(leader, target, [&](const Status& status) {
    outcome = status;
    is_done = true;
  });
  const Instant begin = s.world.queue().now();
  const auto is_taken = [&] {
    const std::uint64_t before = s.group.proposals().failed.contains(ErrorCode::kUnavailable)
                                     ? s.group.proposals().failed.at(ErrorCode::kUnavailable)
                                     : 0;
    s.group.Propose(leader);
    return !s.group.proposals().failed.contains(ErrorCode::kUnavailable) ||
           s.group.proposals().failed.at(ErrorCode::kUnavailable) == before;
  };
  EXPECT_TRUE(s.group.WaitFor(is_taken, seconds(5)));
  EXPECT_GT(s.group.proposals().failed.at(ErrorCode::kUnavailable), 0U);
  EXPECT_LE(s.world.queue().now() - begin, milliseconds(400));
  EXPECT_TRUE(s.group.WaitFor([&] { return is_done; }, seconds(1)));
  ASSERT_FALSE(outcome);
  EXPECT_EQ(outcome.error().code, ErrorCode::kTimeout);

  s.group.Isolate(target, false);
  EXPECT_TRUE(s.group.Converge());
  const RaftId old = s.group.Leader();
  is_done = false;
  s.group.Transfer(old, RaftId(), [&](const Status& status) {
    outcome = status;
    is_done = true;
  });
  EXPECT_TRUE(s.group.WaitFor([&] { return is_done; }, milliseconds(200)));
  EXPECT_TRUE(outcome);
  EXPECT_NE(s.group.Leader(), old);
  EXPECT_TRUE(s.group.Converge());
  EXPECT_TRUE(s.is_clean()) << s.Report();
}

/// The engine sends nothing to a follower until it learns the outcome of the snapshot in flight.
TEST(RaftScenarios, LostSnapshotIsSentAgain) {
  MemberOptions options;
  options.trailing_entries = 0;
  Scenario s(9, options);
  const RaftId leader = s.Boot(3);
  const RaftId follower = s.Other(leader);
  s.group.Crash(follower);
  s.group.Propose(leader, 20);
  s.RunFor(milliseconds(200));
  s.group.member(leader).core().RequestSnapshot();
  s.RunFor(milliseconds(200));

  int sent = 0;
  s.Drop([&](const RaftMessage& m) { return m.type == RaftMessageType::kSnapshot && ++sent == 1; });
  s.group.Start(follower);
  const auto has_caught_up = [&] { return s.status(follower).applied == s.status(leader).applied; };
  EXPECT_TRUE(s.group.WaitFor(has_caught_up, seconds(5)));
  EXPECT_GE(sent, 2);
  EXPECT_EQ(s.group.Leader(), leader);
  EXPECT_TRUE(s.is_clean()) << s.Report();
}

/// A leader that is cut off answers no barrier; when it learns that it was deposed, it says so.
TEST(RaftScenarios, BarrierOnCutOffLeader) {
  Scenario s(8);
  const RaftId old = s.Boot(3);
  s.group.Propose(old, 2);
  s.RunFor(milliseconds(100));
  s.group.Isolate(old, true);
  const std::uint64_t ok_before = s.group.reads().ok;
  while (s.group.member(old).core().leadership().role == Role::kLeader) {
    s.group.Read(old);
    s.RunFor(milliseconds(5));
  }
  EXPECT_EQ(s.group.reads().ok, ok_before) << "a barrier completed without a quorum";
  EXPECT_GT(s.group.reads().failed.at(ErrorCode::kNotLeader), 0U);
  const RaftId leader = s.group.WaitForLeader();
  EXPECT_NE(leader, old);
  s.group.Propose(leader, 3);
  s.RunFor(milliseconds(200));
  s.group.Isolate(old, false);
  s.RunFor(seconds(1));
  s.group.Read(s.group.Leader());
  s.RunFor(milliseconds(50));
  EXPECT_EQ(s.group.reads().ok, ok_before + 1);
  EXPECT_TRUE(s.group.Converge());
  EXPECT_TRUE(s.is_clean()) << s.Report();
}

/// More proposed than may wait uncommitted: refused, certainly not done, and taken again when the
/// quorum is back.
TEST(RaftScenarios, UncommittedLimit) {
  MemberOptions options;
  options.limits.uncommitted_bytes_max = 5000;
  options.limits.message_bytes_max = 1000;
  Scenario s(21, options);
  const RaftId leader = s.Boot(3);
  s.group.Isolate(leader, true);
  for (int i = 0; i < 60; ++i) s.group.Propose(leader, 5);
  EXPECT_GT(s.group.proposals().failed.at(ErrorCode::kExhausted), 0U);
  s.group.Isolate(leader, false);
  EXPECT_TRUE(s.group.Converge());
  EXPECT_TRUE(s.is_clean()) << s.Report();
}

/// One that asks on a follower is told so, at once.
TEST(RaftScenarios, FollowerRefuses) {
  Scenario s(22);
  const RaftId follower = s.Other(s.Boot(3));
  s.group.Propose(follower);
  s.group.Read(follower);
  s.group.AddLearner(follower, RaftId(9));
  s.group.Transfer(follower, RaftId());
  EXPECT_EQ(s.group.proposals().failed.at(ErrorCode::kNotLeader), 1U);
  EXPECT_EQ(s.group.reads().failed.at(ErrorCode::kNotLeader), 1U);
  EXPECT_EQ(s.group.changes().failed.at(ErrorCode::kNotLeader), 1U);
  EXPECT_EQ(s.group.unanswered(), 0U);
}

/// A stop answers all that waits: what was proposed with an unknown outcome.
TEST(RaftScenarios, StopAnswersEverything) {
  Scenario s(23);
  const RaftId leader = s.Boot(3);
  s.group.Isolate(leader, true);
  s.group.Propose(leader, 3);
  s.group.Read(leader);
  s.group.AddLearner(leader, RaftId(9));
  s.group.Stop(leader);
  EXPECT_EQ(s.group.unanswered(), 0U);
  EXPECT_EQ(s.group.proposals().failed.at(ErrorCode::kUnknownOutcome), 3U);
  EXPECT_EQ(s.group.reads().failed.at(ErrorCode::kClosed), 1U);
  EXPECT_EQ(s.group.changes().failed.at(ErrorCode::kUnknownOutcome), 1U);
  s.group.Isolate(leader, false);
  EXPECT_TRUE(s.group.Converge());
  EXPECT_TRUE(s.is_clean()) << s.Report();
}

}  // namespace
}  // namespace almanac::testing::sim
