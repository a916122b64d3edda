// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The stepped core in a simulated world, behind the same seam as the live node.
//
// Layer: tests/contract.
#include <map>
#include <utility>

#include "contract_group.h"
#include "testing/sim/group.h"
#include "testing/sim/world.h"

namespace almanac::contract {
namespace {

using consensus::ProposeDone;
using consensus::StatusDone;
using consensus::raft::RaftCore;
using testing::sim::MemberOptions;
using testing::sim::SimGroup;
using testing::sim::SimWorld;

/// What RaftNode is to a live core: calls are posted, and made from the loop.
class SimulatedMember final : public consensus::Consensus {
 public:
  SimulatedMember(SimWorld& world, SimGroup& group, RaftId id)
      : world_(world), group_(group), id_(id) {}

  void Propose(std::string payload, ProposeDone done) override {
    Post([payload = std::move(payload),
          done](RaftCore& core) mutable { core.Propose(std::move(payload), done); },
         [done](const Error& why) { done(std::unexpected(why)); });
  }
  void ReadBarrier(StatusDone done) override {
    PostCall([](RaftCore& core, StatusDone then) { core.ReadBarrier(std::move(then)); }, done);
  }
  void AddLearner(RaftId id, StatusDone done) override {
    PostCall([id](RaftCore& core, StatusDone then) { core.AddLearner(id, std::move(then)); }, done);
  }
  void Promote(RaftId id, StatusDone done) override {
    PostCall([id](RaftCore& core, StatusDone then) { core.Promote(id, std::move(then)); }, done);
  }
  void RemoveMember(RaftId id, StatusDone done) override {
    PostCall([id](RaftCore& core, StatusDone then) { core.RemoveMember(id, std::move(then)); },
             done);
  }
  void TransferLeadership(RaftId to, StatusDone done) override {
    PostCall(
        [to](RaftCore& core, StatusDone then) { core.TransferLeadership(to, std::move(then)); },
        done);
  }
  void SetPeerAddresses(std::map<RaftId, std::string>) override {}
  [[nodiscard]] consensus::Leadership leadership() const override { return status().leadership; }
  [[nodiscard]] consensus::MemberStatus status() const override {
    if (is_up()) last_ = group_.member(id_).status();
    return last_;
  }

  void Stop() {
    last_ = status();
    group_.Stop(id_);
    RunPosted();
  }

 private:
  struct Posted {
    std::function<void(RaftCore&)> run;
    std::function<void(const Error&)> fail;
  };

  [[nodiscard]] bool is_up() const { return group_.member(id_).is_up(); }

  void PostCall(std::function<void(RaftCore&, StatusDone)> call, const StatusDone& done) {
    Post([call = std::move(call), done](RaftCore& core) { call(core, done); },
         [done](const Error& why) { done(std::unexpected(why)); });
  }

  void Post(std::function<void(RaftCore&)> run, std::function<void(const Error&)> fail) {
    posted_.push_back({std::move(run), std::move(fail)});
    if (posted_.size() == 1) world_.queue().After(Duration(0), [this] { RunPosted(); });
  }

  void RunPosted() {
    for (const Posted& each : std::exchange(posted_, {})) {
      if (is_up()) {
        each.run(group_.member(id_).core());
      } else {
        each.fail({ErrorCode::kClosed, "the member has stopped"});
      }
    }
    if (is_up()) group_.member(id_).core().Pump();
  }

  SimWorld& world_;
  SimGroup& group_;
  const RaftId id_;
  std::vector<Posted> posted_;
  mutable consensus::MemberStatus last_;
};

class SimulatedGroup final : public ContractGroup {
 public:
  SimulatedGroup() {
    world_.network().faults().delay_max = std::chrono::milliseconds(3);
    for (const RaftId id : {RaftId(1), RaftId(2), RaftId(3)}) AddSeat(id);
    group_.Bootstrap(ids());
  }

  [[nodiscard]] std::vector<RaftId> ids() const override {
    std::vector<RaftId> out;
    for (const auto& [id, seat] : seats_) out.push_back(id);
    return out;
  }
  [[nodiscard]] consensus::Consensus& at(RaftId id) override { return seats_.at(id)->member; }
  [[nodiscard]] Journal& journal(RaftId id) override { return seats_.at(id)->journal; }
  [[nodiscard]] bool WaitFor(const std::function<bool()>& holds) override {
    return group_.WaitFor(holds, std::chrono::seconds(30));
  }
  void Isolate(RaftId id) override { group_.Isolate(id, true); }
  void Heal(RaftId id) override { group_.Isolate(id, false); }
  void Stop(RaftId id) override {
    if (group_.member(id).is_up()) seats_.at(id)->member.Stop();
  }
  void StartEmpty(RaftId id) override {
    AddSeat(id);
    group_.AddEmpty(id);
  }
  [[nodiscard]] std::map<RaftId, std::string> addresses() const override { return {}; }
  [[nodiscard]] bool shows_batches() const override { return false; }
  [[nodiscard]] std::string violations() const override {
    std::string out;
    for (const std::string& violation : world_.violations()) out += violation + "\n";
    return out;
  }

 private:
  struct Seat {
    Seat(SimWorld& world, SimGroup& group, RaftId id) : member(world, group, id) {}
    Journal journal;
    SimulatedMember member;
  };

  void AddSeat(RaftId id) { seats_.emplace(id, std::make_unique<Seat>(world_, group_, id)); }

  MemberOptions Options() {
    MemberOptions options;
    // No snapshots: a journal then begins with the group.
    options.snapshot_log_bytes = 1 << 30;
    // Members start once each, by ascending ids.
    options.make_machine = [this] {
      return std::make_unique<JournalMachine>(journal(RaftId(++started_)));
    };
    return options;
  }

  static constexpr std::uint64_t kSeed = 35;
  SimWorld world_{kSeed};
  SimGroup group_{world_, Options()};
  std::map<RaftId, std::unique_ptr<Seat>> seats_;
  std::uint64_t started_ = 0;
};

}  // namespace

std::unique_ptr<ContractGroup> MakeSimulatedGroup() { return std::make_unique<SimulatedGroup>(); }

}  // namespace almanac::contract
