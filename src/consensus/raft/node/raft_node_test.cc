// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a live member promises: three of them in one process, stopped, restarted, added, removed.
#include "consensus/raft/node/raft_node.h"
#include "consensus/state_files.h"

#include <filesystem>
#include <set>

#include "base/limits.h"
#include "testing/kits/raft_node_test_kit.h"

namespace almanac::consensus::raft {
namespace {

TEST_F(RaftNodeTest, ThreeAgreeOnTenThousandCommandsInOneOrder) {
  FoundThree();
  TestNode& leader = *Leader();
  EXPECT_EQ(Propose(leader, "c", 10'000), 10'000U);
  ASSERT_TRUE(AllAgreeOn(10'000));
  ExpectEqualStates();
  const std::vector<std::string> applied = leader.state_machine->applied();
  for (std::size_t i = 0; i < applied.size(); ++i) EXPECT_EQ(applied[i], "c" + std::to_string(i));
}

TEST_F(RaftNodeTest, OnlyTheLeaderOrdersAndProvesReads) {
  FoundThree();
  TestNode& leader = *Leader();
  TestNode& follower = Follower();
  EXPECT_EQ(Propose(follower, "f", 5), 0U);
  EXPECT_TRUE(Ask([&](StatusDone done) { leader.node->ReadBarrier(std::move(done)); }).has_value());
  const Status refused = Ask([&](StatusDone done) { follower.node->ReadBarrier(std::move(done)); });
  ASSERT_FALSE(refused.has_value());
  EXPECT_EQ(refused.error().code, ErrorCode::kNotLeader);
}

TEST_F(RaftNodeTest, AMemberThatWasAwayCatchesUpFromTheLog) {
  FoundThree();
  TestNode& away = Follower();
  StopNode(away);
  EXPECT_EQ(Propose(*Leader(), "while-away-", 500), 500U);
  StartNode(away);
  ASSERT_TRUE(AllAgreeOn(500));
  EXPECT_EQ(away.state_machine->restores(), 1) << "only its own snapshot, at the start";
  ExpectEqualStates();
}

TEST_F(RaftNodeTest, AMemberThatWasAwayForLongCatchesUpFromAStreamedSnapshot) {
  options_.snapshot_log_bytes = 256 * 1024;
  options_.trailing_entries = 10;
  FoundThree();
  EXPECT_EQ(Propose(*Leader(), "before-", 100), 100U);
  // Several chunks of snapshot.
  TestNode& away = StopOneAndOutgrowIt(1500);
  TestNode& leader = *Leader();
  StartNode(away);
  // Commands go on beside the stream.
  EXPECT_EQ(Propose(leader, "beside-", 200), 200U);
  ASSERT_TRUE(AllAgreeOn(1800));
  EXPECT_GE(away.state_machine->restores(), 2);
  ExpectEqualStates();
  // What was received is what it starts from.
  StopNode(away);
  StartNode(away);
  ASSERT_TRUE(AllAgreeOn(1800));
  ExpectEqualStates();
}

TEST_F(RaftNodeTest, ASnapshotThatHasGoneFromTheLeadersDiskIsMadeAnew) {
  options_.snapshot_log_bytes = 256 * 1024;
  options_.trailing_entries = 10;
  FoundThree();
  TestNode& away = StopOneAndOutgrowIt(200);
  int gone = 0;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(Leader()->directory)) {
    if (!ParseSnapshotName(entry.path().filename().string())) continue;
    std::filesystem::remove(entry.path());
    ++gone;
  }
  ASSERT_GT(gone, 0);
  StartNode(away);
  ASSERT_TRUE(AllAgreeOn(200)) << "though nobody writes";
  ExpectEqualStates();
}

TEST_F(RaftNodeTest, AfterAllWereStoppedTheyComeBackWithEverything) {
  FoundThree();
  EXPECT_EQ(Propose(*Leader(), "x", 300), 300U);
  for (auto& each : nodes_) StopNode(*each);
  for (auto& each : nodes_) StartNode(*each);
  ASSERT_NE(Leader(), nullptr);
  ASSERT_TRUE(AllAgreeOn(300));
  EXPECT_EQ(Propose(*Leader(), "y", 10), 10U);
  ASSERT_TRUE(AllAgreeOn(310));
  ExpectEqualStates();
}

TEST_F(RaftNodeTest, AnotherLeadsWhenTheLeaderGoesWithoutAWord) {
  FoundThree();
  TestNode& old = *Leader();
  EXPECT_EQ(Propose(old, "x", 50), 50U);
  StopNode(old);
  TestNode* next = Leader();
  ASSERT_NE(next, nullptr);
  EXPECT_EQ(Propose(*next, "y", 50), 50U);
  StartNode(old);
  ASSERT_TRUE(AllAgreeOn(100));
  ExpectEqualStates();
}

TEST_F(RaftNodeTest, LeadershipIsHandedOverOnRequest) {
  FoundThree();
  TestNode& old = *Leader();
  TestNode& target = Follower();
  const Status moved =
      Ask([&](StatusDone done) { old.node->TransferLeadership(target.id, std::move(done)); });
  ASSERT_TRUE(moved.has_value()) << moved.error().message;
  ASSERT_TRUE(Eventually([&] { return target.node->leadership().is_serving; }));
}

TEST_F(RaftNodeTest, APlannedStopOfTheLeaderCostsNoElectionTimeout) {
  options_.election_timeout = std::chrono::seconds(6);
  FoundThree();
  TestNode& old = *Leader();
  const Instant start = clock_.Now();
  old.node->Stop({true, start + std::chrono::seconds(20)});
  TestNode* next = Leader(&old);
  ASSERT_NE(next, nullptr);
  EXPECT_EQ(Propose(*next, "y", 5), 5U);
  EXPECT_LT(clock_.Now() - start, options_.election_timeout);
}

TEST_F(RaftNodeTest, AStopDuringALongApplyAnswersAtOnceAndTheNextStartAppliesTheEntry) {
  TestNode& alone = Found();
  std::promise<Result<Ordered>> answered;
  alone.node->Propose("slow",
                      [&](Result<Ordered> ordered) { answered.set_value(std::move(ordered)); });
  ASSERT_TRUE(Eventually([&] { return alone.state_machine->is_computing(); }));
  // The loop still commits.
  const LogIndex last = alone.node->status().last_index;
  alone.node->Propose("behind", [](const Result<Ordered>&) {});
  EXPECT_TRUE(Eventually([&] { return alone.node->status().commit > last; }));
  auto stopped = std::async(std::launch::async, [&] { alone.node->Stop({}); });
  const Result<Ordered> outcome = answered.get_future().get();
  alone.state_machine->Release();
  stopped.get();
  ASSERT_FALSE(outcome.has_value());
  EXPECT_EQ(outcome.error().code, ErrorCode::kUnknownOutcome);
  EXPECT_EQ(alone.state_machine->count(), 0U);
  StopNode(alone);
  StartNode(alone);
  alone.state_machine->Release();
  EXPECT_TRUE(AllAgreeOn(2));
}

TEST_F(RaftNodeTest, EntriesThatAreWrittenInTheBackgroundSurviveARestart) {
  // Under a sanitizer, replicating these entries can outlast the usual election timeout.
  const RaftNodeOptions usual = options_;
  if (kSlownessOfBuild > 1) options_.election_timeout = std::chrono::seconds(20);
  FoundThree();
  options_ = usual;
  EXPECT_EQ(Propose(*Leader(), "large", 2, 5 * limits::kMiB), 2U);
  EXPECT_EQ(Propose(*Leader(), "small", 3), 3U);
  for (auto& each : nodes_) StopNode(*each);
  for (auto& each : nodes_) StartNode(*each);
  ASSERT_TRUE(AllAgreeOn(5));
  ExpectEqualStates();
}

TEST_F(RaftNodeTest, AStopAnswersEverythingThatWaits) {
  FoundThree();
  TestNode& leader = *Leader();
  for (auto& each : nodes_) {
    if (each.get() != &leader) StopNode(*each);
  }
  std::atomic<int> answered{0};
  std::atomic<int> succeeded{0};
  constexpr int kProposals = 500;
  for (int i = 0; i < kProposals; ++i) {
    leader.node->Propose("stuck", [&](const Result<Ordered>& ordered) {
      ++answered;
      if (ordered) ++succeeded;
    });
  }
  leader.node->ReadBarrier([&](const Status& status) {
    ++answered;
    if (status) ++succeeded;
  });
  leader.node->Stop({});
  EXPECT_EQ(answered, kProposals + 1);
  EXPECT_EQ(succeeded, 0);
  Status late;
  leader.node->ReadBarrier([&](Status status) { late = std::move(status); });
  ASSERT_FALSE(late.has_value());
  EXPECT_EQ(late.error().code, ErrorCode::kClosed);
}

TEST_F(RaftNodeTest, AMemberIsRemovedLearnsItAndComesBackAsAnother) {
  FoundThree();
  TestNode& leader = *Leader();
  TestNode& gone = Follower();
  EXPECT_EQ(Propose(leader, "x", 20), 20U);
  const Status removed =
      Ask([&](StatusDone done) { leader.node->RemoveMember(gone.id, std::move(done)); });
  ASSERT_TRUE(removed.has_value()) << removed.error().message;
  // A status is no older than the last pass of the loop, which may be the one that answered.
  EXPECT_TRUE(Eventually([&] { return !leader.node->status().configuration.Contains(gone.id); }));
  {
    const std::lock_guard lock(removed_mutex_);
    removed_.push_back(gone.id);
  }
  // A connection that is open stays; a new one is refused, which tells the member that it is out.
  StopNode(gone);
  StartNode(gone);
  ASSERT_TRUE(Eventually([&] {
    const std::lock_guard lock(gone.mutex);
    return std::ranges::any_of(gone.refusals, [](const Refusal& refusal) {
      return refusal.code == RefusalCode::kRemovedMember && refusal.is_authenticated;
    });
  }));
  StopNode(gone);
  addresses_.erase(gone.id);
  GiveDirectory(gone, RaftId(4));
  Enlist(leader, gone);
  EXPECT_EQ(Propose(leader, "y", 20), 20U);
  ASSERT_TRUE(AllAgreeOn(40));
  ExpectEqualStates();
}

TEST_F(RaftNodeTest, ANodeComesAndGoesManyTimesWithOneListener) {
  TestNode& first = Found();
  for (std::size_t round = 0; round < 10; ++round) {
    EXPECT_EQ(Propose(first, "r", 10), 10U);
    StopNode(first);
    StartNode(first);
    ASSERT_TRUE(Eventually([&] { return first.node->leadership().is_serving; }));
    EXPECT_EQ(first.state_machine->count(), 10 * (round + 1));
  }
}

TEST_F(RaftNodeTest, BootstrapIsOnceOnlyAndMayBeCutOff) {
  TestNode& first = AddNode();
  GiveDirectory(first, RaftId(1));
  const RecordingStateMachine::Capture state({"seed"});
  ASSERT_TRUE(BootstrapMemberFiles(files_, first.directory, first.id, state, 1).has_value());
  // Nothing has run: as if the first attempt had been cut off behind its last step.
  ASSERT_TRUE(BootstrapMemberFiles(files_, first.directory, first.id, state, 2).has_value());
  // Behind its first step: the log is not there.
  const std::string log = JoinPath(first.directory, kLogDirectoryName);
  const std::vector<DirectoryEntry> entries = files_.List(log).value();
  for (const DirectoryEntry& entry : entries) {
    ASSERT_TRUE(files_.RemoveFile(JoinPath(log, entry.name)).has_value());
  }
  ASSERT_TRUE(BootstrapMemberFiles(files_, first.directory, first.id, state, 3).has_value());
  StartNode(first);
  ASSERT_TRUE(Eventually([&] { return first.node->leadership().is_serving; }));
  EXPECT_EQ(first.state_machine->applied(), std::vector<std::string>{"seed"});
  StopNode(first);
  const Status again = BootstrapMemberFiles(files_, first.directory, first.id, state, 4);
  ASSERT_FALSE(again.has_value());
  EXPECT_EQ(again.error().code, ErrorCode::kExists);
}

TEST_F(RaftNodeTest, AStartThatFailsLeavesTheListenerFree) {
  TestNode& first = AddNode();
  GiveDirectory(first, RaftId(1));
  const std::string good = std::exchange(first.directory, "/nonexistent/directory");
  RecordingStateMachine unused;
  RaftNodeOptions options = options_;
  options.self = first.id;
  options.directory = first.directory;
  const RaftNodeEnvironment environment{clock_,
                                        random_,
                                        files_,
                                        workers_,
                                        workers_,
                                        *first.listener,
                                        unused,
                                        [](RaftId) { return std::nullopt; },
                                        [](const Error&) {},
                                        {}};
  EXPECT_FALSE(RaftNode::Start(options, environment).has_value());
  first.directory = good;
  StartNode(first);
}

}  // namespace
}  // namespace almanac::consensus::raft
