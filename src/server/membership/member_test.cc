// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The life of a member: nothing is done to a node that doesn't know yet what it is, or that ends.
//
// Layer: server/membership (test).
#include "server/membership/member.h"

#include <future>
#include <set>

#include "consensus/state_files.h"
#include "testing/kits/removal_test_kit.h"
#include "wire/command_codec.h"
#include "wire/entry_codec.h"

namespace almanac::server {
namespace {

constexpr const char* kSegment = "/meta/raft/log-00000000000000000001.seg";
const std::string kSnapshot =
    "/meta/raft/snapshots/" + consensus::SnapshotName({LogIndex(1), Term(1)});

class MemberLife : public GroupOfThree {
 protected:
  /// This node after a restart of its process, not started yet.
  std::unique_ptr<Member> Restarted(bool single_server = false) {
    member->Stop(clock.Now());
    files.SetContents(kSegment, "entries");
    Must(files.MakeDirectory("/meta/raft/snapshots"));
    files.SetContents(kSnapshot, "state");
    return std::make_unique<Member>(
        MemberOptions{"n1:8091", "n1:8089", single_server},
        MemberEnvironment{again, replicas, *directory, *file, peers, pool, clock, random});
  }
  /// The disk fails later and later, until the tombstone is written, but no file deleted.
  void RetireWithoutWipe() {
    const NodeIdentity before = member->identity();
    files.SetContents(kSegment, "entries");
    for (std::uint64_t i = 1; i < 100 && member->identity().state == NodeState::kMember; ++i) {
      files.FailAt(files.operations() + i, testing::Fault::kBroken);
      EXPECT_FALSE(member->Retire({before.group, before.raft_id}));
    }
    ASSERT_EQ(member->identity().state, NodeState::kRemoved);
  }
  /// What this node finds that it is after a crash, for one at each call by which it leaves.
  std::set<NodeState> FindAfterCrashes(const NodeIdentity& before, bool single_server) {
    std::set<NodeState> found;
    const auto live = [&](const std::function<void(Member&)>& act) {
      files.SetContents(kSegment, "entries");
      files.SetContents(kSnapshot, "state");
      store::Store own{store::ProposerSettings{}, clock, random};
      Member started(
          MemberOptions{"n1:8091", "n1:8089", single_server},
          MemberEnvironment{own, replicas, *directory, *file, peers, pool, clock, random});
      Must(started.Start());
      act(started);
    };
    NodeIdentity left = before;
    for (std::uint64_t i = 1; left == before || left.state == NodeState::kRemoved; ++i) {
      Must(file->Save(before));
      live([&](Member& leaving) {
        files.FailAt(files.operations() + i, testing::Fault::kPowerCut);
        EXPECT_FALSE(leaving.Retire({before.group, before.raft_id})) << i;
      });
      files.Reboot(testing::Loss::kNothing);
      left = file->Load()->value();
      live([&](Member& restarted) { found.insert(restarted.identity().state); });
      if (HasFailure()) break;
    }
    return found;
  }
  [[nodiscard]] bool HasFiles() {
    const auto status = files.Stat(kSegment);
    return status && status->kind == FileKind::kFile;
  }
  static ErrorCode CodeOf(const Status& status) {
    return status ? ErrorCode::kInternal : status.error().code;
  }

  store::Store again{store::ProposerSettings{}, clock, random};
};

TEST_F(MemberLife, BeforeItHasStartedNobodyFoundsEnlistsOrRetires) {
  const auto restarted = Restarted();
  const NodeIdentity before = file->Load()->value();
  const EnlistRequest anew{before.group, RaftId(9), {{RaftId(2), "n2:8091", "n2:1"}}};
  for (const bool is_loaded : {false, true}) {
    if (is_loaded) Must(restarted->Load());
    EXPECT_FALSE(restarted->ClaimLeadership());
    EXPECT_EQ(CodeOf(restarted->Bootstrap()), ErrorCode::kUnavailable);
    EXPECT_EQ(CodeOf(restarted->Enlist(anew)), ErrorCode::kUnavailable);
    EXPECT_EQ(CodeOf(restarted->Retire({before.group, before.raft_id})), ErrorCode::kUnavailable);
    EXPECT_EQ(restarted->readability(), Member::Readability::kNotYet);
  }
  EXPECT_TRUE(HasFiles());
  Must(restarted->Start());
  EXPECT_EQ(restarted->identity(), before);
}

TEST_F(MemberLife, OnceItStopsNobodyFoundsEnlistsOrRetires) {
  const NodeIdentity before = member->identity();
  Must(member->Retire({before.group, before.raft_id}));
  member->Stop(clock.Now());
  EXPECT_FALSE(member->ClaimLeadership());
  EXPECT_EQ(CodeOf(member->Bootstrap()), ErrorCode::kClosed);
  EXPECT_EQ(CodeOf(member->Start()), ErrorCode::kClosed);
  const EnlistRequest anew{before.group, RaftId(9), {{RaftId(2), "n2:8091", "n2:1"}}};
  EXPECT_EQ(CodeOf(member->Enlist(anew)), ErrorCode::kClosed);
}

TEST_F(MemberLife, RaftStateThatNodeJsonCallsAMembersIsNotDeleted) {
  const NodeIdentity before = member->identity();
  Must(member->Retire({before.group, before.raft_id}));
  files.SetContents(kSegment, "entries");
  Must(file->Save(before));
  EXPECT_FALSE(member->Bootstrap());
  EXPECT_TRUE(HasFiles());
}

TEST_F(MemberLife, RaftStateThatHasLostItsNodeJsonIsNotDeleted) {
  const auto restarted = Restarted(/*single_server=*/true);
  Must(files.RemoveFile("/meta/node.json"));
  Must(files.RemoveFile("/meta/node.json.sum"));
  replicas.has_run = true;
  EXPECT_EQ(CodeOf(restarted->Start()), ErrorCode::kPrecondition);
  EXPECT_TRUE(HasFiles());
  replicas.has_run = false;  // A founding that was cut off.
  Must(restarted->Start());
  EXPECT_EQ(restarted->identity().state, NodeState::kMember);
}

TEST_F(MemberLife, AMemberOfAnotherGroupWithTheSameIdIsNotRetired) {
  model::GroupId other = member->identity().group;
  other[0] = static_cast<decltype(other)::value_type>(other[0] ^ 1);
  EXPECT_TRUE(member->Retire({other, RaftId(1)}));
  EXPECT_EQ(member->identity().state, NodeState::kMember);
}

TEST_F(MemberLife, M22_AWipeThatFailsIsRepeatedAndNothingIsServedMeanwhile) {
  RetireWithoutWipe();
  EXPECT_TRUE(HasFiles());
  EXPECT_EQ(store.view()->cluster->index(), MetaIndex(1)) << "the former state";
  SystemClock real;
  EXPECT_TRUE(
      PollUntil(real, real.Now() + std::chrono::seconds(10), std::chrono::milliseconds(1), [&] {
        member->Tick();
        return !HasFiles();
      }));
}

TEST_F(MemberLife, ACrashWhileItLeavesDoesNotChangeWhatItIsToBe) {
  member->Stop(clock.Now());
  const NodeIdentity lone = file->Load()->value();
  EXPECT_EQ(FindAfterCrashes(lone, /*single_server=*/true), std::set{NodeState::kMember});
  NodeIdentity learner = lone;
  learner.state = NodeState::kJoining;
  EXPECT_EQ(FindAfterCrashes(learner, /*single_server=*/false),
            (std::set{NodeState::kNew, NodeState::kJoining}));
}

TEST_F(MemberLife, AGroupFoundedBehindAWipeThatFailedIsNotWiped) {
  RetireWithoutWipe();
  Must(member->Bootstrap());
  const NodeIdentity founded = member->identity();
  member->Tick();
  pool.Stop();  // With all that the tick has found to do.
  EXPECT_EQ(member->identity(), founded);
}

TEST_F(MemberLife, WhoCantWriteItsTombstoneGoesOnAsAMember) {
  const NodeIdentity before = member->identity();
  int served = 0;
  int ended = 0;
  for (std::uint64_t i = 1; i < 100 && member->identity().state == NodeState::kMember; ++i) {
    files.FailAt(files.operations() + i, testing::Fault::kBroken);
    EXPECT_FALSE(member->Retire({before.group, before.raft_id}));
    if (member->identity().state != NodeState::kMember) break;
    // What the next start would find decides whether anything more may be promised.
    const bool is_member = file->Load()->value().state == NodeState::kMember;
    const bool serves =
        static_cast<bool>(actions->Execute(model::CreateMetaNode{"n4:8091", "n4:8089", 7}));
    EXPECT_EQ(serves, is_member) << i;
    ++(serves ? served : ended);
  }
  EXPECT_GT(served, 0);
  EXPECT_GT(ended, 0);
  EXPECT_EQ(member->identity().state, NodeState::kRemoved);
}

TEST_F(MemberLife, ASingleServerWithoutALeaderStopsAtOnce) {
  // Real time: the test's own clock would end the wait by itself.
  SystemClock real;
  member->Stop(clock.Now());
  Member restarted(
      MemberOptions{"n1:8091", "n1:8089", true},
      MemberEnvironment{again, replicas, *directory, *file, peers, pool, real, random});
  files.SetContents(kSegment, "entries");
  Must(file->Save(NodeIdentity{}));
  Must(restarted.Start());
  auto registering = std::async(std::launch::async,
                                [&] { return restarted.RegisterSingleServer(Deadline::max()); });
  EXPECT_EQ(registering.wait_for(std::chrono::milliseconds(0)), std::future_status::timeout);
  restarted.Stop(real.Now());
  ASSERT_EQ(registering.wait_for(std::chrono::seconds(5)), std::future_status::ready);
  EXPECT_EQ(CodeOf(registering.get()), ErrorCode::kClosed);
}

class SingleServerWithCompany : public MemberLife {
 protected:
  SingleServerWithCompany() {
    Must(restarted->Start());
    raft().Lead();
    MembershipActions more(again, clock);
    const auto registered = more.Execute(model::RegisterMember{"n4:8091", "n4:8089", NodeId()});
    Must(registered);
    other = RaftId(registered->outcome.value);
    Must(more.AddLearner(other));
    Must(more.Promote(other));
  }

  std::unique_ptr<Member> restarted = Restarted(true);
  RaftId other;
};

/// It may be started as a follower, and the others may be down: neither is a reason to end.
TEST_F(SingleServerWithCompany, NeedsNotLead) {
  raft().SetSuccessor(other);
  raft().TransferLeadership(other, [](const Status&) {});
  ASSERT_FALSE(restarted->leadership().is_serving);
  Must(restarted->RegisterSingleServer(clock.Now() + std::chrono::seconds(1)));
}

/// Data nodes that still know it would take an empty group for their cluster.
TEST_F(SingleServerWithCompany, FoundsNothingOnceItWasRemoved) {
  const NodeIdentity before = restarted->identity();
  Must(restarted->Retire({before.group, before.raft_id}));
  EXPECT_EQ(restarted->identity().state, NodeState::kRemoved);
  restarted->Stop(clock.Now());
  store::Store third{store::ProposerSettings{}, clock, random};
  Member later(MemberOptions{"n1:8091", "n1:8089", true},
               MemberEnvironment{third, replicas, *directory, *file, peers, pool, clock, random});
  Must(later.Start());
  EXPECT_EQ(later.identity().state, NodeState::kRemoved);
  Must(later.RegisterSingleServer(clock.Now() + std::chrono::seconds(1)));
}

// Otherwise it would redirect callers to its former address, and give that address to data nodes.
TEST_F(MemberLife, ALeaderThatHasMovedNamesItsNewAddressesBeforeTheyAreRecorded) {
  const RaftId self = member->identity().raft_id;
  Must(actions->Execute(model::UpdateMember{self, "former:8091", "former:8089"}));
  const MemberAddress leader = member->LeaderAddress();
  EXPECT_EQ(leader.id, self);
  EXPECT_EQ(leader.http, "n1:8091");
  EXPECT_EQ(leader.raft, "n1:8089");

  raft().SetSuccessor(RaftId(2));
  raft().TransferLeadership(RaftId(2), [](const Status&) {});
  EXPECT_EQ(member->LeaderAddress().http, "n2:8091");
}

TEST_F(MemberLife, APeerIsReachedWhereItSaysThatItIsUntilItsRecordMoves) {
  const auto address_of = [&](RaftId id) { return raft().told().back()[id]; };
  member->HearAddress({RaftId(2), "n2:8091", "moved:1"});
  EXPECT_EQ(address_of(RaftId(2)), "moved:1");
  EXPECT_EQ(address_of(RaftId(3)), "n3:8089");
  // Other changes leave it there.
  Must(actions->Execute(model::CreateDatabase{"db", {}}));
  EXPECT_EQ(address_of(RaftId(2)), "moved:1");
  Must(actions->Execute(model::UpdateMember{RaftId(2), "n2:8091", "recorded:1"}));
  EXPECT_EQ(address_of(RaftId(2)), "recorded:1");
}

// Who joined while this node was away may lead now, and its record come only to who answers it.
TEST_F(MemberLife, WhoJoinedMeanwhileIsReachedBeforeItsRecordComes) {
  const auto is_known = [&](RaftId id) { return raft().told().back().contains(id); };
  const RaftId gone = Learn("n4");
  Must(actions->Execute(model::ForgetMember{gone}));
  const RaftId next(gone.value() + 1);
  member->HearAddress({gone, "n4:8091", "n4:1"});
  member->HearAddress({next, "n5:8091", "n5:1"});
  EXPECT_FALSE(is_known(gone));
  ASSERT_TRUE(is_known(next));
  EXPECT_EQ(raft().told().back()[next], "n5:1");
  EXPECT_EQ(Learn("n5"), next);
  EXPECT_EQ(raft().told().back()[next], "n5:8089") << "by the record";
}

// Since the last report it may have moved, and the record of that come only to who answers it.
TEST_F(MemberLife, ALeaderThatComesBackIsAskedAgainWhereItListens) {
  std::atomic<int> port{1};
  peers.on_readdress = [&](const std::string&) -> Result<std::vector<MemberAddress>> {
    return std::vector{MemberAddress{RaftId(2), "n2:8091", "n2:" + std::to_string(port.load())}};
  };
  const SystemClock real;
  const auto is_reached_at = [&](const std::string& address) {
    return PollUntil(real, real.Now() + std::chrono::seconds(10), std::chrono::milliseconds(1),
                     [&] {
                       member->Tick();
                       return raft().told().back()[RaftId(2)] == address;
                     });
  };
  raft().SetSuccessor(RaftId(2));
  for (const char* address : {"n2:1", "n2:2"}) {
    raft().TransferLeadership(RaftId(2), [](const Status&) {});
    EXPECT_TRUE(is_reached_at(address));
    raft().Lead();
    ++port;
  }
}

// A restarted member replays its log after it has asked, so older records replace the answer.
TEST_F(MemberLife, TheLeaderIsAskedAgainWhenAnOlderRecordOfItIsApplied) {
  std::atomic<int> reports{0};
  peers.on_readdress = [&](const std::string&) -> Result<std::vector<MemberAddress>> {
    ++reports;
    return std::vector{MemberAddress{RaftId(2), "n2:8091", "newest:1"}};
  };
  const SystemClock real;
  const auto reaches_leader = [&] {
    return PollUntil(real, real.Now() + std::chrono::seconds(10), std::chrono::milliseconds(1),
                     [&] {
                       member->Tick();
                       return raft().told().back()[RaftId(2)] == "newest:1";
                     });
  };
  raft().SetSuccessor(RaftId(2));
  raft().TransferLeadership(RaftId(2), [](const Status&) {});
  ASSERT_TRUE(reaches_leader());
  const consensus::MemberStatus status = raft().status();
  const std::string older = wire::EncodeEntry(
      wire::EncodeCommand(model::UpdateMember{RaftId(2), "n2:8091", "older:1"}), {});
  store.OnCommitted(std::vector{
      consensus::CommittedEntry{status.last_index.Next(), status.leadership.term, older}});
  ASSERT_EQ(AddressOf(*store.view()->cluster, RaftId(2)).raft, "older:1");
  EXPECT_TRUE(reaches_leader());
  EXPECT_EQ(reports, 2);
}

TEST_F(MemberLife, ConsensusIsNeverToldOlderAddressesAfterNewerOnes) {
  // Two say at once where they are, again and again: neither may be overtaken by an older set.
  constexpr int kRounds = 2000;
  const auto say = [&](RaftId id) {
    for (int i = 0; i < kRounds; ++i)
      member->HearAddress({id, "moving:8091", std::to_string(10000 + i)});
  };
  auto other = std::async(std::launch::async, [&] { say(RaftId(2)); });
  say(RaftId(3));
  other.get();
  const auto told = raft().told();
  for (const RaftId id : {RaftId(2), RaftId(3)}) {
    std::string last = "1";
    for (auto addresses : told) {
      if (addresses[id].empty() || addresses[id].starts_with("n")) continue;  // Not moved yet.
      ASSERT_LE(last, addresses[id]);
      last = addresses[id];
    }
    EXPECT_EQ(last, std::to_string(10000 + kRounds - 1));
  }
}

}  // namespace
}  // namespace almanac::server
