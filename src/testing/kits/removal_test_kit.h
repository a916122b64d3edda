// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// One member of a group, leader at a test's will, with the others played: for tests of removals.
//
// Layer: server/membership (test).
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "base/os/await.h"
#include "server/membership/cluster_members.h"
#include "server/membership/member.h"
#include "server/membership/membership_actions.h"
#include "server/membership/remove/removal.h"
#include "server/membership/remove/retirement.h"
#include "testing/faulty_file_system.h"
#include "testing/single_node_consensus.h"

namespace almanac::server {

/// Goes on by itself, so that waits for a condition end without real time. Thread-safe.
class HastyClock final : public Clock {
 public:
  [[nodiscard]] Instant Now() const override {
    return Instant(Duration(nanos_.fetch_add(std::chrono::nanoseconds(kStep).count())));
  }
  [[nodiscard]] WallTime WallNow() const override { return WallTime{wall_nanos_.load()}; }
  void AdvanceWall(Duration by) { wall_nanos_.fetch_add(by.count()); }

 private:
  static constexpr std::chrono::milliseconds kStep{1000};
  mutable std::atomic<std::int64_t> nanos_{1'000'000'000};
  std::atomic<std::int64_t> wall_nanos_{1'700'000'000'000'000'000};
};

/// Whether the leader falls before it has done what it was asked for, or after, without saying so.
enum class Fall { kBefore, kAfter };

/// Orders at once; falls where a test says. Thread-safe.
class FallibleConsensus final : public consensus::Consensus {
 public:
  FallibleConsensus(RaftId self, consensus::StateMachine& state_machine)
      : state_machine_(state_machine), inner_(self, state_machine) {}

  void Lead() {
    const std::lock_guard lock(mutex_);
    inner_.BecomeLeader();
  }
  /// At the `nth` call from now on (1: the next).
  void FallAt(int nth, Fall fall) {
    const std::lock_guard lock(mutex_);
    calls_left_ = nth;
    has_fallen_ = false;
    fall_ = fall;
  }
  [[nodiscard]] bool has_fallen() const {
    const std::lock_guard lock(mutex_);
    return has_fallen_;
  }
  /// Neither heard, nor in possession of what is new.
  void SetDown(RaftId id, bool is_down) {
    const std::lock_guard lock(mutex_);
    if (is_down) {
      down_.insert(id);
    } else {
      down_.erase(id);
    }
  }
  /// Heard a moment ago, but dead by now.
  void SetJustDied(RaftId id) {
    const std::lock_guard lock(mutex_);
    just_died_[id] = inner_.status().last_index;
  }
  /// Who leads after a hand-over; 0: it can't be handed over.
  void SetSuccessor(RaftId id) {
    const std::lock_guard lock(mutex_);
    successor_ = id;
  }

  void Propose(std::string payload, consensus::ProposeDone done) override {
    const std::lock_guard lock(mutex_);
    switch (NextTurn()) {
      case Turn::kGoOn:
        inner_.Propose(std::move(payload), std::move(done));
        inner_.Run();
        return;
      case Turn::kFallBefore:
        inner_.Propose(std::move(payload), std::move(done));
        inner_.LoseLeadership();
        return;
      case Turn::kFallAfter:
        inner_.Propose(std::move(payload), [](const auto&) {});
        inner_.Run();
        inner_.LoseLeadership();
        done(Fail(ErrorCode::kUnknownOutcome, "leadership was lost"));
        return;
    }
  }
  void ReadBarrier(consensus::StatusDone done) override {
    const std::lock_guard lock(mutex_);
    inner_.ReadBarrier(std::move(done));
    inner_.Run();
  }
  void AddLearner(RaftId id, consensus::StatusDone done) override {
    Change(&SingleNode::AddLearner, id, std::move(done));
  }
  void Promote(RaftId id, consensus::StatusDone done) override {
    Change(&SingleNode::Promote, id, std::move(done));
  }
  void RemoveMember(RaftId id, consensus::StatusDone done) override {
    Change(&SingleNode::RemoveMember, id, std::move(done));
  }
  /// Whom leadership was to be handed to at last.
  [[nodiscard]] RaftId handed_to() const {
    const std::lock_guard lock(mutex_);
    return handed_to_;
  }
  void TransferLeadership(RaftId target, consensus::StatusDone done) override {
    const std::lock_guard lock(mutex_);
    handed_to_ = target;
    if (successor_ == RaftId())
      return done(Fail(ErrorCode::kTimeout, "nobody took leadership over"));
    inner_.LoseLeadership();
    const Term term = inner_.status().leadership.term;
    state_machine_.OnLeadership({consensus::Role::kFollower, term, successor_, false});
    done({});
  }
  void SetPeerAddresses(std::map<RaftId, std::string> addresses) override {
    const std::lock_guard lock(mutex_);
    told_.push_back(std::move(addresses));
  }
  /// Where peers listen, as this consensus was told: the newest last.
  [[nodiscard]] std::vector<std::map<RaftId, std::string>> told() const {
    const std::lock_guard lock(mutex_);
    return told_;
  }
  [[nodiscard]] consensus::Leadership leadership() const override { return status().leadership; }
  [[nodiscard]] consensus::MemberStatus status() const override {
    const std::lock_guard lock(mutex_);
    consensus::MemberStatus status = inner_.status();
    for (const RaftId id : status.configuration.voters) {
      if (id == status.self) continue;
      const auto died = just_died_.find(id);
      const LogIndex matched = died == just_died_.end() ? status.last_index : died->second;
      status.peers.push_back({id, matched, false, !down_.contains(id), false});
    }
    for (const RaftId id : status.configuration.learners)
      status.peers.push_back({id, status.last_index, true, !down_.contains(id), false});
    return status;
  }

 private:
  using SingleNode = testing::SingleNodeConsensus;
  enum class Turn { kGoOn, kFallBefore, kFallAfter };

  Turn NextTurn() {
    if (calls_left_ == 0 || --calls_left_ > 0) return Turn::kGoOn;
    has_fallen_ = true;
    return fall_ == Fall::kBefore ? Turn::kFallBefore : Turn::kFallAfter;
  }
  void Change(void (SingleNode::*change)(RaftId, consensus::StatusDone), RaftId id,
              consensus::StatusDone done) {
    const std::lock_guard lock(mutex_);
    switch (NextTurn()) {
      case Turn::kGoOn:
        (inner_.*change)(id, std::move(done));
        inner_.Run();
        return;
      case Turn::kFallBefore:
        inner_.LoseLeadership();
        done(Fail(ErrorCode::kUnknownOutcome, "leadership was lost"));
        return;
      case Turn::kFallAfter:
        (inner_.*change)(id, [](const Status&) {});
        inner_.Run();
        inner_.LoseLeadership();
        done(Fail(ErrorCode::kUnknownOutcome, "leadership was lost"));
        return;
    }
  }

  mutable std::recursive_mutex mutex_;  ///< Callbacks come back.
  consensus::StateMachine& state_machine_;
  SingleNode inner_;
  int calls_left_ = 0;
  bool has_fallen_ = false;
  Fall fall_ = Fall::kBefore;
  std::set<RaftId> down_;
  std::map<RaftId, LogIndex> just_died_;
  RaftId successor_;
  std::vector<std::map<RaftId, std::string>> told_;
  RaftId handed_to_;
};

/// The other nodes' answers, as a test sets them. Thread-safe.
class PlayedPeers final : public PeerApi {
 public:
  std::function<Result<RemoteStatus>(const std::string&)> on_status;
  std::function<Status(const std::string&, const EnlistRequest&)> on_enlist;
  std::function<Status(const std::string&)> on_join;
  std::function<Status(const std::string&, const RemovalRequest&)> on_remove;
  std::function<Status(const std::string&, const ConfirmRemovalRequest&)> on_confirm;
  std::function<Result<MetaIndex>(const std::string&)> on_barrier;
  std::function<Result<RaftId>(const std::string&)> on_who;
  std::function<Result<std::vector<MemberAddress>>(const std::string&)> on_readdress;

  [[nodiscard]] Result<std::string> Ping(const std::string&, Deadline) override { return Away(); }
  [[nodiscard]] Result<RemoteStatus> GetStatus(const std::string& address, Deadline) override {
    if (on_status) return on_status(address);
    return Away();
  }
  [[nodiscard]] Status Enlist(const std::string& address, const EnlistRequest& request,
                              Deadline) override {
    if (on_enlist) return on_enlist(address, request);
    return Away();
  }
  [[nodiscard]] Status Join(const std::string& address, const std::string&, Deadline) override {
    if (on_join) return on_join(address);
    return Away();
  }
  [[nodiscard]] Status Remove(const std::string& address, const RemovalRequest& request,
                              Deadline) override {
    if (on_remove) return on_remove(address, request);
    return Away();
  }
  [[nodiscard]] Status ConfirmRemoval(const std::string& address,
                                      const ConfirmRemovalRequest& request, Deadline) override {
    if (on_confirm) return on_confirm(address, request);
    return Away();
  }
  [[nodiscard]] Result<std::vector<MemberAddress>> Readdress(const std::string& address,
                                                             const ReaddressRequest&,
                                                             Deadline) override {
    if (on_readdress) return on_readdress(address);
    return Away();
  }
  [[nodiscard]] Result<RaftId> WhoIsAt(const std::string& address, Deadline) override {
    if (on_who) return on_who(address);
    return Away();
  }
  [[nodiscard]] Result<MetaIndex> BarrierIndex(const std::string& address, Deadline) override {
    if (on_barrier) return on_barrier(address);
    return Away();
  }

 private:
  static std::unexpected<Error> Away() { return Fail(ErrorCode::kUnavailable, "nobody there"); }
};

/// Replicas of FallibleConsensus; the state of a bootstrap is kept in memory.
class PlayedReplicas final : public ReplicaFactory {
 public:
  [[nodiscard]] Result<bool> HasRun() override { return has_run; }
  [[nodiscard]] Status Bootstrap(const ReplicaIdentity&,
                                 const consensus::StateCapture& state) override {
    state_.clear();
    return state.WriteTo([this](std::string_view chunk) -> Status {
      state_ += chunk;
      return {};
    });
  }
  [[nodiscard]] Result<std::unique_ptr<Replica>> Start(const ReplicaIdentity& identity,
                                                       consensus::StateMachine& state_machine,
                                                       std::map<RaftId, std::string>) override {
    bool given = state_.empty();  // Nothing is here yet of a group that somebody else founded.
    const Status restored = given ? Status()
                                  : state_machine.RestoreSnapshot(
                                        LogIndex(1), Term(1), [&]() -> Result<std::string_view> {
                                          return std::exchange(given, true)
                                                     ? std::string_view()
                                                     : std::string_view(state_);
                                        });
    if (!restored) return std::unexpected(restored.error());
    current = std::make_shared<FallibleConsensus>(identity.self, state_machine);
    return std::unique_ptr<Replica>(std::make_unique<PlayedReplica>(current));
  }

  std::shared_ptr<FallibleConsensus> current;
  bool has_run = false;  ///< Whether entries are on the disk.

 private:
  class PlayedReplica final : public Replica {
   public:
    explicit PlayedReplica(std::shared_ptr<FallibleConsensus> consensus)
        : consensus_(std::move(consensus)) {}
    [[nodiscard]] std::shared_ptr<consensus::Consensus> consensus() override { return consensus_; }
    void Stop(Deadline) override {}

   private:
    std::shared_ptr<FallibleConsensus> consensus_;
  };

  std::string state_;
};

/// Members 1 (this node, leading), 2 and 3; all listed in the metadata.
class GroupOfThree : public ::testing::Test {
 protected:
  GroupOfThree() {
    auto opened = store::MetaDirectory::Open(files, "/meta");
    EXPECT_TRUE(opened) << opened.error().message;
    directory = std::move(*opened);
    file.emplace(files, directory->path());
    member.emplace(
        MemberOptions{"n1:8091", "n1:8089", false},
        MemberEnvironment{store, replicas, *directory, *file, peers, pool, clock, random});
    actions.emplace(store, clock);
    removals = NewRemovals();
    retirement.emplace(RetirementEnvironment{store, *member, peers, pool, clock});
    peers.on_status = [](const std::string& address) -> Result<RemoteStatus> {
      return RemoteStatus{
          "meta", "n1:8089", address, address.substr(0, address.find(':')) + ":8089", {}};
    };
    peers.on_who = [this](const std::string& address) -> Result<RaftId> {
      const auto view = store.view();
      const auto& members = MembersOf(*view->cluster);
      const auto there = std::ranges::find(members, address, &model::Member::http_address);
      if (there != members.end()) return there->raft_id;
      return Fail(ErrorCode::kUnavailable, "nobody answers");
    };
    Must(member->Start());
    Must(member->Bootstrap());
    raft().Lead();
    Must(actions->Execute(model::CreateMetaNode{"n1:8091", "n1:8089", 7}));
    for (const char* name : {"n2", "n3"}) Join(name);
  }
  ~GroupOfThree() override { pool.Stop(); }

  template <typename T>
  static void Must(const Result<T>& result) {
    ASSERT_TRUE(result) << result.error().message;
  }
  std::unique_ptr<Removals> NewRemovals() {
    return std::make_unique<Removals>(
        RemovalEnvironment{*actions, store, *member, peers, pool, clock, random});
  }
  void Join(const std::string& name) {
    const auto id = Learn(name);
    Must(actions->Promote(id));
    Must(actions->Execute(model::CreateMetaNode{name + ":8091", name + ":8089", 7}));
  }
  RaftId Learn(const std::string& name) {
    const auto registered =
        actions->Execute(model::RegisterMember{name + ":8091", name + ":8089", NodeId()});
    Must(registered);
    const RaftId id(registered->outcome.value);
    Must(actions->AddLearner(id));
    return id;
  }
  FallibleConsensus& raft() { return *replicas.current; }

  [[nodiscard]] bool IsVoter(RaftId id) const { return member->configuration().HasVoter(id); }
  [[nodiscard]] bool IsOnRecord(RaftId id) const {
    const auto view = store.view();
    const auto& members = MembersOf(*view->cluster);
    return std::ranges::find(members, id, &model::Member::raft_id) != members.end();
  }
  [[nodiscard]] bool IsListed(const std::string& name) const {
    const auto view = store.view();
    const auto& nodes = MetaNodesOf(*view->cluster);
    return std::ranges::find(nodes, name + ":8091", &model::Node::http_address) != nodes.end();
  }
  [[nodiscard]] bool IsAnythingUnderWay() const {
    const auto view = store.view();
    return std::ranges::any_of(RemovalsOf(*view->cluster), IsUnderWay);
  }
  /// As the main thread does it, until nothing is under way.
  void Settle() {
    SystemClock real;
    EXPECT_TRUE(
        PollUntil(real, real.Now() + std::chrono::seconds(10), std::chrono::milliseconds(1), [&] {
          removals->Tick();
          return !IsAnythingUnderWay();
        }));
  }

  HastyClock clock;
  SystemRandom random;
  testing::FaultyFileSystem files;
  WorkerPool pool{"test", 2, 16};
  PlayedPeers peers;
  PlayedReplicas replicas;
  store::Store store{store::ProposerSettings{}, clock, random};
  std::unique_ptr<store::MetaDirectory> directory;
  std::optional<store::NodeFile> file;
  std::optional<Member> member;
  std::optional<MembershipActions> actions;
  std::unique_ptr<Removals> removals;
  std::vector<std::unique_ptr<Removals>>
      former_removals;  ///< Workers may be at the end of their work.
  std::optional<Retirement> retirement;
};

}  // namespace almanac::server
