// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Joins: what is refused before anything changes, what is undone, and who founds a group.
//
// Layer: server/membership (test).
#include "server/membership/join/admission.h"

#include <future>

#include <gmock/gmock.h>

#include "base/limits.h"
#include "testing/kits/removal_test_kit.h"

namespace almanac::server {
namespace {

using ::testing::HasSubstr;

/// Names n1, n2, .. of a network; numeric addresses as they are; "localhost"; nothing else.
Result<std::vector<SocketAddress>> ResolveInTest(const HostPort& at) {
  HostPort numeric = at;
  if (at.host == "localhost") numeric.host = "127.0.0.1";
  if (at.host == "this-machine") numeric.host = "127.0.1.1";
  if (at.host.size() == 2 && at.host.front() == 'n') numeric.host = "192.0.2.1";
  const auto address = ParseNumeric(numeric);
  if (!address) return Fail(ErrorCode::kUnavailable, "no such host");
  return std::vector<SocketAddress>{*address};
}

std::string Refusal(const AdvertisedNode& self, const AdvertisedNode& other) {
  const Status status = CheckReachable(self, other, ResolveInTest);
  return status ? "" : status.error().message;
}

TEST(Reachability, AGroupIsOnLoopbackAsAWholeOrNotAtAll) {
  const AdvertisedNode local{"127.0.0.1:8091", "127.0.0.1:8089"};
  const AdvertisedNode named{"localhost:8091", "localhost:8089"};
  const AdvertisedNode remote{"n2:8091", "n2:8089"};
  EXPECT_EQ(Refusal(local, named), "");
  EXPECT_EQ(Refusal(remote, remote), "");
  EXPECT_THAT(Refusal(remote, named), HasSubstr("localhost:8091, which is a loopback address"));
  EXPECT_THAT(Refusal(remote, named), HasSubstr("set hostname in its configuration"));
  EXPECT_THAT(Refusal(local, remote), HasSubstr("this node advertises 127.0.0.1"));
}

/// /etc/hosts of a usual Debian.
TEST(Reachability, TheOwnNameMayBeOnLoopbackHere) {
  const AdvertisedNode self{"this-machine:8091", "this-machine:8089"};
  EXPECT_EQ(Refusal(self, {"n2:8091", "n2:8089"}), "");
  EXPECT_EQ(Refusal(self, {"this-machine:8092", "this-machine:8090"}), "");
  EXPECT_THAT(Refusal(self, {"localhost:8091", "localhost:8089"}), HasSubstr("loopback"));
  EXPECT_THAT(Refusal({"n2:8091", "n2:8089"}, self), HasSubstr("loopback"));
}

TEST(Reachability, WhatNobodyCanDialIsRefusedWithTheWayOut) {
  const AdvertisedNode self{"n1:8091", "n1:8089"};
  EXPECT_THAT(Refusal(self, {"n2:8091", "0.0.0.0:8089"}), HasSubstr("placeholder"));
  EXPECT_THAT(Refusal(self, {"n2:8091", "[::]:8089"}), HasSubstr("placeholder"));
  EXPECT_THAT(Refusal(self, {"n2:8091", ":8089"}), HasSubstr("not a valid host:port"));
  EXPECT_THAT(Refusal(self, {"n2:8091", "n2:0"}), HasSubstr("not a valid host:port"));
  EXPECT_THAT(Refusal(self, {"nowhere:8091", "n2:8089"}), HasSubstr("does not resolve here"));
}

class AdmissionTest : public GroupOfThree {
 protected:
  AdmissionTest() {
    peers.on_status = [this](const std::string& address) -> Result<RemoteStatus> {
      const std::string name = address.substr(0, address.find(':'));
      return RemoteStatus{"meta", FollowsUs(address) ? "n1:8089" : "", address, name + ":8089", {}};
    };
    peers.on_enlist = [this](const std::string&, const EnlistRequest& request) {
      steps.push_back(request.step);
      return enlisted;
    };
  }
  std::unique_ptr<Admission> NewAdmission() {
    return std::make_unique<Admission>(
        AdmissionEnvironment{*actions, store, *member, peers, clock, random, ResolveInTest,
                             [this](const SocketAddress&) { return probed; }});
  }
  [[nodiscard]] bool FollowsUs(const std::string& address) const {
    const auto view = store.view();
    return std::ranges::any_of(MembersOf(*view->cluster), [&](const model::Member& record) {
      return record.http_address == address && IsVoter(record.raft_id);
    });
  }
  [[nodiscard]] std::size_t Records() const { return MembersOf(*store.view()->cluster).size(); }

  Status enlisted;
  Status probed;
  std::vector<EnlistStep> steps;
};

TEST_F(AdmissionTest, AnUnreachableNodeIsRefusedBeforeAnythingChanges) {
  peers.on_status = [](const std::string&) -> Result<RemoteStatus> {
    return RemoteStatus{"meta", "", "localhost:8091", "localhost:8089", {}};
  };
  const LogIndex before = store.view()->applied;
  const auto joined = NewAdmission()->Join("n4:8091");
  ASSERT_FALSE(joined);
  EXPECT_THAT(joined.error().message, HasSubstr("meta node at \"n4:8091\""));
  EXPECT_EQ(store.view()->applied, before);
  EXPECT_TRUE(steps.empty());
}

TEST_F(AdmissionTest, IsAskedToHoldItsMembershipBeforeItIsPromoted) {
  const auto joined = NewAdmission()->Join("n4:8091");
  ASSERT_TRUE(joined) << joined.error().message;
  EXPECT_EQ(steps, (std::vector{EnlistStep::kLearner, EnlistStep::kMember, EnlistStep::kListed}));
  EXPECT_TRUE(IsVoter(RaftId(4)));
  EXPECT_TRUE(IsListed("n4"));
}

TEST_F(AdmissionTest, AMemberThatHasNotHeardOfTheLeaderIsNoStranger) {
  GroupId group = *member->group();
  peers.on_status = [&group](const std::string& address) -> Result<RemoteStatus> {
    return RemoteStatus{"meta", "n3:8089", address, "n2:8089", {}, group};
  };
  const auto again = NewAdmission()->Join("n2:8091");
  EXPECT_TRUE(again) << again.error().message;
  group = GroupId{7};
  const auto refused = NewAdmission()->Join("n2:8091");
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message, HasSubstr("is a member of another cluster"));
}

TEST_F(AdmissionTest, AFailureTakesTheLearnerOutAgainAndNamesTheStep) {
  const std::size_t before = Records();
  for (const auto& [failing, text] : {std::pair{EnlistStep::kLearner, "enlist"},
                                      std::pair{EnlistStep::kMember, "persist its membership"}}) {
    peers.on_enlist = [refused = failing](const std::string&, const EnlistRequest& request) {
      return request.step == refused ? Status(Fail(ErrorCode::kUnavailable, "refused")) : Status{};
    };
    const auto joined = NewAdmission()->Join("n4:8091");
    ASSERT_FALSE(joined);
    EXPECT_THAT(joined.error().message, HasSubstr(text));
    EXPECT_EQ(Records(), before);
    EXPECT_EQ(member->configuration().learners.size(), 0U);
    EXPECT_FALSE(IsListed("n4"));
  }
}

/// Whatever the leader was about to do when it fell, the next one leaves no learner behind, and the
/// same command works afterwards.
TEST_F(AdmissionTest, TheLeaderFallsAtEachStep) {
  int steps_fallen = 0;
  for (const Fall fall : {Fall::kBefore, Fall::kAfter}) {
    for (int nth = 1;; ++nth) {
      const std::string name = "n" + std::to_string(4 + nth % 5);
      raft().FallAt(nth, fall);
      const auto joined = NewAdmission()->Join(name + ":8091");
      const bool has_fallen = raft().has_fallen();
      raft().FallAt(0, fall);
      if (has_fallen) {
        ++steps_fallen;
        EXPECT_FALSE(joined);
        raft().Lead();
        removals = NewRemovals();
        SystemClock real;
        EXPECT_TRUE(PollUntil(real, real.Now() + std::chrono::seconds(10),
                              std::chrono::milliseconds(1), [&] {
                                removals->Tick();
                                return member->configuration().learners.empty() &&
                                       Records() == member->configuration().voters.size();
                              }));
      }
      const auto again = NewAdmission()->Join(name + ":8091");
      EXPECT_TRUE(again) << name << " " << nth << ": " << again.error().message;
      EXPECT_TRUE(IsListed(name));
      EXPECT_EQ(Records(), 4U);
      EXPECT_TRUE(removals->Remove({name + ":8091", true, ""}));
      if (!has_fallen) break;
    }
  }
  EXPECT_EQ(steps_fallen, 8) << "register, add, promote, list; before and after";
}

/// Leadership changes three times: while the node is enlisted another one leads for a moment and
/// clears up, and before the node votes the leader falls for good.
TEST_F(AdmissionTest, ALearnerThatIsOffTheRecordIsTakenOutByTheNextLeader) {
  peers.on_enlist = [&](const std::string&, const EnlistRequest& request) {
    if (request.step == EnlistStep::kLearner) return actions->TakeOut(request.raft_id);
    raft().FallAt(1, Fall::kBefore);
    return Status{};
  };
  EXPECT_FALSE(NewAdmission()->Join("n4:8091"));
  ASSERT_EQ(member->configuration().learners, std::vector{RaftId(4)});
  ASSERT_FALSE(IsOnRecord(RaftId(4)));
  raft().Lead();
  SystemClock real;
  EXPECT_TRUE(
      PollUntil(real, real.Now() + std::chrono::seconds(10), std::chrono::milliseconds(1), [&] {
        removals->Tick();
        return member->configuration().learners.empty();
      }));
  EXPECT_EQ(member->configuration().voters.size(), 3U);
}

TEST_F(AdmissionTest, NoMoreJoinsAtOnceThanWorkersCanSpare) {
  std::promise<void> release;
  std::shared_future<void> released(release.get_future());
  std::atomic<std::size_t> hanging{0};
  peers.on_status = [&](const std::string&) -> Result<RemoteStatus> {
    hanging.fetch_add(1);
    released.wait();
    return Fail(ErrorCode::kUnavailable, "nobody there");
  };
  const auto admission = NewAdmission();
  std::vector<std::unique_ptr<Thread>> threads;
  for (std::size_t i = 0; i < limits::kJoinsMax; ++i) {
    threads.push_back(
        std::make_unique<Thread>("join", [&] { EXPECT_FALSE(admission->Join("n4:8091")); }));
  }
  SystemClock real;
  ASSERT_TRUE(PollUntil(real, real.Now() + std::chrono::seconds(10), std::chrono::milliseconds(1),
                        [&] { return hanging.load() == limits::kJoinsMax; }));
  const auto refused = admission->Join("n5:8091");
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::kExhausted);
  release.set_value();
  threads.clear();
  EXPECT_NE(admission->Join("n5:8091").error().code, ErrorCode::kExhausted);
}

class MovedMember : public AdmissionTest {
 protected:
  /// Member 2 has left its address.
  MovedMember() {
    peers.on_who = [usual = peers.on_who](const std::string& address) -> Result<RaftId> {
      if (address == "n2:8091") return Fail(ErrorCode::kUnavailable, "nobody there");
      return usual(address);
    };
  }
  Result<std::vector<MemberAddress>> Move(RaftId id, const std::string& http,
                                          const std::string& raft) {
    return NewAdmission()->Readdress({member->identity().group, {id, http, raft}});
  }
  [[nodiscard]] std::string RecordOf(RaftId id) const {
    const auto view = store.view();
    const auto& members = MembersOf(*view->cluster);
    const auto record = std::ranges::find(members, id, &model::Member::raft_id);
    return record == members.end() ? "" : record->http_address + " " + record->raft_address;
  }
  void ExpectRefused(RaftId id, const std::string& http, const std::string& raft,
                     const std::string& reason) {
    const std::string before = RecordOf(id);
    const auto moved = Move(id, http, raft);
    ASSERT_FALSE(moved) << http << " " << raft;
    EXPECT_EQ(moved.error().code, ErrorCode::kPrecondition);
    EXPECT_THAT(moved.error().message, HasSubstr(reason));
    EXPECT_EQ(RecordOf(id), before);
  }
};

TEST_F(MovedMember, IsRecordedWhereItAnswers) {
  const auto moved = Move(RaftId(2), "n7:8091", "n7:8089");
  ASSERT_TRUE(moved) << moved.error().message;
  EXPECT_EQ(RecordOf(RaftId(2)), "n7:8091 n7:8089");
}

/// A server that was moved with rsync, and the old machine is started again.
TEST_F(MovedMember, IsNotWhoRunsOnACopyOfItsDirectory) {
  peers.on_who = [](const std::string&) -> Result<RaftId> { return RaftId(2); };
  ExpectRefused(RaftId(2), "n7:8091", "n7:8089", "raft id 2 still runs at n2:8091");
  // The same server under its old name: it says where it is now.
  const auto usual = peers.on_status;
  peers.on_status = [](const std::string&) -> Result<RemoteStatus> {
    return RemoteStatus{"meta", "n1:8089", "n7:8091", "n7:8089", {}};
  };
  EXPECT_TRUE(Move(RaftId(2), "n7:8091", "n7:8089"));
  peers.on_status = usual;
}

TEST_F(MovedMember, KeepsItsRecordWhereItCantBeReached) {
  ExpectRefused(RaftId(2), "nowhere:8091", "nowhere:8089", "does not resolve here");
  ExpectRefused(RaftId(2), "n7:8091", "0.0.0.0:8089", "placeholder");
  ExpectRefused(RaftId(2), "localhost:8091", "localhost:8089", "loopback");
  probed = Fail(ErrorCode::kTimeout, "no answer");
  ExpectRefused(RaftId(2), "n7:8091", "n7:8089", "no answer from n7:8089");
  EXPECT_TRUE(Move(RaftId(2), "n2:8091", "n2:8089")) << "on record already: nothing to try";
  probed = {};
  peers.on_status = nullptr;
  ExpectRefused(RaftId(2), "n7:8091", "n7:8089", "no answer from n7:8091");
}

TEST_F(MovedMember, TakesNoOtherMembersPlace) {
  ExpectRefused(RaftId(2), "n3:8091", "n3:8089", "raft id 3 already has that address");
  ExpectRefused(RaftId(2), "n1:8091", "n1:8089", "raft id 1 already has that address");
}

/// As a machine gets the address of one that died, or two get each other's.
TEST_F(MovedMember, TakesThePlaceOfOneThatIsGoneFromThere) {
  std::map<std::string, RaftId> at = {{"n2:8091", RaftId(2)}, {"n3:8091", RaftId(3)}};
  peers.on_who = [&](const std::string& address) -> Result<RaftId> {
    if (at.contains(address)) return at[address];
    return Fail(ErrorCode::kUnavailable, "nobody there");
  };
  const auto node_at = [&](const std::string& http) {
    const auto view = store.view();
    const auto& nodes = MetaNodesOf(*view->cluster);
    const auto node = std::ranges::find(nodes, http, &model::Node::http_address);
    return node == nodes.end() ? NodeId() : node->id;
  };
  const std::pair nodes(node_at("n2:8091"), node_at("n3:8091"));
  ExpectRefused(RaftId(2), "n3:8091", "n3:8089", "raft id 3 already has that address");
  at = {{"n2:8191", RaftId(2)}, {"n3:8091", RaftId(3)}};
  const auto usual = peers.on_status;
  peers.on_status = [](const std::string& address) -> Result<RemoteStatus> {
    return RemoteStatus{"meta", "n1:8089", address, "n3:8089", {}};
  };
  ExpectRefused(RaftId(2), "n2:8191", "n3:8089",
                "raft id 3 already has that address");  // One port.
  peers.on_status = usual;
  at = {{"n2:8091", RaftId(3)}, {"n3:8091", RaftId(2)}};
  ASSERT_TRUE(Move(RaftId(2), "n3:8091", "n3:8089"));
  EXPECT_EQ(RecordOf(RaftId(2)), "n3:8091 n3:8089");
  EXPECT_EQ(RecordOf(RaftId(3)), "n2:8091 n2:8089");
  EXPECT_EQ(std::pair(node_at("n3:8091"), node_at("n2:8091")), nodes) << "their ids go with them";
  ASSERT_TRUE(Move(RaftId(2), "n2:8091", "n2:8089").error().code == ErrorCode::kPrecondition);
  at = {{"n2:8091", RaftId(2)}, {"n3:8091", RaftId(3)}};
  ASSERT_TRUE(Move(RaftId(3), "n3:8091", "n3:8089"));
  EXPECT_EQ(std::pair(node_at("n2:8091"), node_at("n3:8091")), nodes);
  // Without a leader it is heard as well: the two may be all that is left of a majority.
  at = {{"n1:8091", RaftId(2)}};
  raft().FallAt(1, Fall::kBefore);
  EXPECT_FALSE(actions->Execute(model::CreateMetaNode{"n9:8091", "n9:8089", 9}));
  EXPECT_EQ(Move(RaftId(2), "n1:8091", "n1:8089").error().code, ErrorCode::kNotLeader);
  EXPECT_EQ(raft().told().back()[RaftId(2)], "n1:8089");
}

/// Whoever joins must be able to answer it.
TEST_F(MovedMember, ALeaderIsRecordedBeforeItAddsOthers) {
  const std::string here = RecordOf(RaftId(1));
  ASSERT_TRUE(actions->Execute(model::UpdateMember{RaftId(1), "n1:8091", "n1:7089"}));
  std::vector<MemberAddress> told;
  peers.on_enlist = [&](const std::string&, const EnlistRequest& request) {
    if (request.step == EnlistStep::kLearner) told = request.members;
    return Status{};
  };
  const auto joined = NewAdmission()->Join("n4:8091");
  ASSERT_TRUE(joined) << joined.error().message;
  EXPECT_EQ(RecordOf(RaftId(1)), here);
  ASSERT_FALSE(told.empty());
  EXPECT_EQ(told.front().http + " " + told.front().raft, here);
}

/// It may be what the newcomer lacks to catch up.
TEST_F(MovedMember, IsRecordedWhileANewcomerCatchesUp) {
  Status moved = Fail(ErrorCode::kInternal, "not tried");
  peers.on_enlist = [&](const std::string&, const EnlistRequest& request) {
    if (request.step != EnlistStep::kMember) return Status{};
    const auto members = Move(RaftId(2), "n7:8091", "n7:8089");
    moved = members ? Status{} : Status(std::unexpected(members.error()));
    return Status{};
  };
  ASSERT_TRUE(NewAdmission()->Join("n4:8091"));
  EXPECT_TRUE(moved) << moved.error().message;
  EXPECT_EQ(RecordOf(RaftId(2)), "n7:8091 n7:8089");
  EXPECT_TRUE(IsListed("n4"));
}

TEST_F(MovedMember, IsTriedByOneWithoutALeaderAsWell) {
  raft().FallAt(1, Fall::kBefore);
  EXPECT_FALSE(actions->Execute(model::CreateMetaNode{"n9:8091", "n9:8089", 9}));
  ASSERT_FALSE(member->leadership().is_serving);
  ExpectRefused(RaftId(2), "nowhere:8091", "nowhere:8089", "does not resolve here");
  EXPECT_EQ(Move(RaftId(2), "n7:8091", "n7:8089").error().code, ErrorCode::kNotLeader);
  EXPECT_EQ(raft().told().back()[RaftId(2)], "n7:8089");
  // One that joined while this one was away: the two may be all that is left of a majority.
  const RaftId newcomer = store.view()->cluster->private_state().next_raft_id;
  EXPECT_EQ(Move(newcomer, "n8:8091", "n8:8089").error().code, ErrorCode::kNotLeader);
  EXPECT_EQ(raft().told().back()[newcomer], "n8:8089");
}

/// A node of its own that belongs to no group yet.
class UnjoinedNode : public AdmissionTest {
 protected:
  UnjoinedNode() { Must(member->Retire({member->identity().group, RaftId(1)})); }
  EnlistRequest Reservation(const std::string& raft) {
    return {{}, RaftId(), {{RaftId(1), "n9:8091", raft}}, EnlistStep::kReserve};
  }
};

TEST_F(UnjoinedNode, WhoIsReservedFoundsNothing) {
  ASSERT_TRUE(member->Enlist(Reservation("n9:8089")));
  EXPECT_FALSE(member->ClaimLeadership());
  EXPECT_FALSE(member->Enlist(Reservation("n8:8089")));
  EXPECT_TRUE(member->Enlist(Reservation("n9:8089"))) << "the same one may ask again";
}

TEST_F(UnjoinedNode, WhoFoundsIsNotReserved) {
  ASSERT_TRUE(member->ClaimLeadership());
  EXPECT_FALSE(member->Enlist(Reservation("n9:8089")));
  member->UndoClaim();
  EXPECT_TRUE(member->Enlist(Reservation("n9:8089")));
}

TEST_F(UnjoinedNode, OnceRemovedItHelpsNobodyToFoundAClusterByAList) {
  EnlistRequest promise = Reservation("n9:8089");
  promise.step = EnlistStep::kPromise;
  const Status promised = member->Enlist(promise);
  ASSERT_FALSE(promised);
  EXPECT_THAT(promised.error().message, HasSubstr("removed from a cluster"));
}

/// A node that never was in a cluster.
class NewNode : public AdmissionTest {
 protected:
  NewNode() {
    member->Stop(clock.Now());
    Must(file->Save(NodeIdentity{}));
    member.emplace(
        MemberOptions{"n1:8091", "n1:8089", false},
        MemberEnvironment{again, replicas, *directory, *file, peers, pool, clock, random});
    Must(member->Start());
  }
  ~NewNode() override { member.reset(); }  // Before the store that it borrows.
  Status Ask(EnlistStep step, const std::string& raft) {
    return member->Enlist({{}, RaftId(), {{RaftId(1), "n9:8091", raft}}, step});
  }
  store::Store again{store::ProposerSettings{}, clock, random};
};

TEST_F(NewNode, PromisesItsHelpToOneUntilThatOneReleasesIt) {
  ASSERT_TRUE(Ask(EnlistStep::kPromise, "n9:8089"));
  for (int i = 0; i < 20; ++i) static_cast<void>(clock.Now());  // The reservation is over.
  const Status other = Ask(EnlistStep::kPromise, "n8:8089");
  ASSERT_FALSE(other);
  EXPECT_THAT(other.error().message, HasSubstr("n9:8089 was about to bootstrap the cluster"));
  EXPECT_TRUE(Ask(EnlistStep::kRelease, "n8:8089")) << "it has nothing to release";
  EXPECT_FALSE(Ask(EnlistStep::kPromise, "n8:8089"));
  EXPECT_TRUE(Ask(EnlistStep::kPromise, "n9:8089")) << "the same one may ask again";
  EXPECT_TRUE(Ask(EnlistStep::kRelease, "n9:8089"));
  EXPECT_TRUE(Ask(EnlistStep::kPromise, "n8:8089"));
}

TEST_F(UnjoinedNode, FoundsNothingWhereTheOtherIsBusy) {
  enlisted = Fail(ErrorCode::kExists, "this node is adding another node; try again");
  const auto joined = NewAdmission()->Join("n4:8091");
  ASSERT_FALSE(joined);
  EXPECT_EQ(joined.error().code, ErrorCode::kExists);
  EXPECT_TRUE(member->IsUnjoined());
  EXPECT_EQ(member->LeaderAddress().http, "") << "the claim is undone";
}

}  // namespace
}  // namespace almanac::server
