// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A simulated member: its lives.
//
// Layer: testing/sim.
#include "testing/sim/member.h"

#include <utility>

#include "base/check.h"

namespace almanac::testing::sim {
namespace {

using consensus::CommittedEntry;
using consensus::Configuration;
using consensus::Leadership;
using consensus::Role;
using consensus::raft::BackgroundRunner;
using consensus::raft::PeerTransport;
using consensus::raft::RaftCore;
using consensus::raft::RaftCoreEnvironment;
using consensus::raft::RaftCoreOptions;
using consensus::raft::SnapshotMeta;

class Transport final : public PeerTransport {
 public:
  Transport(MemberLinks& links, RaftId self) : links_(links), self_(self) {}
  void Send(RaftId to, std::string_view message) override {
    ++frames_;
    links_.SendFrame(self_, to, message);
  }
  void Flush() override {}
  void SendSnapshot(RaftId to, std::string_view message, const SnapshotMeta& meta) override {
    links_.SendSnapshot(self_, to, message, meta);
  }
  [[nodiscard]] std::uint64_t frames() const { return frames_; }

 private:
  MemberLinks& links_;
  const RaftId self_;
  std::uint64_t frames_ = 0;
};

/// A worker thread: the work takes a while, its result comes back a little later, a crash may come
/// between.
class Background final : public BackgroundRunner {
 public:
  Background(SimWorld& world, const bool& is_busy) : world_(world), is_busy_(is_busy) {}
  [[nodiscard]] bool Run(std::function<Status()> work, std::function<void(Status)> then) override {
    const auto delay = std::chrono::milliseconds(1 + world_.random().Below(30));
    world_.queue().After(delay, [this, work = std::move(work), then = std::move(then),
                                 alive = std::weak_ptr<bool>(alive_)] {
      if (alive.expired()) return;
      if (is_busy_) return static_cast<void>(Run(work, then));
      world_.queue().After(std::chrono::milliseconds(1), [then, alive, status = work()] {
        if (!alive.expired()) then(status);
      });
    });
    return true;
  }

 private:
  SimWorld& world_;
  const bool& is_busy_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace

/// All that a crash takes away.
class SimMember::Life {
 public:
  explicit Life(SimMember& member)
      : member_(member),
        log_(member.disk_, member.world_, member),
        snapshots_(member.disk_),
        transport_(member.links_, member.id_),
        background_(member.world_, member.is_busy_),
        machine_(MakeMachine(member.options_), MachineEvents()) {}

  [[nodiscard]] Status Start() {
    RaftCoreOptions options;
    options.self = member_.id_;
    options.seed = member_.world_.random().Next();
    options.boot_nonce = member_.world_.random().Next();
    options.snapshot_log_bytes = member_.options_.snapshot_log_bytes;
    options.trailing_entries = member_.options_.trailing_entries;
    options.limits = member_.options_.limits;
    options.guards = member_.options_.guards;
    options.is_tie_breaker = member_.options_.tie_breakers.contains(member_.id_);
    const RaftCoreEnvironment environment{
        .log = log_,
        .snapshots = snapshots_,
        .transport = transport_,
        .state_machine = machine_,
        .background = background_,
        .on_fatal = [this](const Error& why) { member_.links_.OnFatal(member_.id_, why); },
        .run_with_pulse =
            [](const auto& work, const auto& pulse) {
              pulse();
              work();
            }};
    Result<std::unique_ptr<RaftCore>> core =
        RaftCore::Create(options, environment, member_.disk_.Recover());
    if (!core) return std::unexpected(core.error());
    core_ = *std::move(core);
    core_->SetTieBreakers(member_.options_.tie_breakers);
    core_->Pump();
    const Duration tick = member_.options_.tick;
    ScheduleTick(Duration(static_cast<std::int64_t>(
        1 + member_.world_.random().Below(static_cast<std::uint64_t>(tick.count())))));
    return {};
  }

  [[nodiscard]] RaftCore& core() { return *core_; }
  [[nodiscard]] SimLog& log() { return log_; }
  [[nodiscard]] SimSnapshots& snapshots() { return snapshots_; }

 private:
  static std::unique_ptr<ComparableMachine> MakeMachine(const MemberOptions& options) {
    if (options.make_machine) return options.make_machine();
    return std::make_unique<RecordingMachine>();
  }

  ObservedMachine::Events MachineEvents() {
    SimMember& m = member_;
    return {.on_applied = [&m](const CommittedEntry& entry,
                               Digest state) { m.checker_.OnApplied(m.id_, entry, state); },
            .on_restored = [&m](LogIndex index,
                                Digest state) { m.checker_.OnRestored(m.id_, index, state); },
            .on_leadership =
                [&m](const Leadership& now) {
                  if (now.role == Role::kLeader) m.checker_.OnLeader(m.id_, m.life_, now.term);
                },
            .on_configuration =
                [&m](const Configuration& configuration, LogIndex index) {
                  m.checker_.OnConfiguration(m.id_, index, configuration);
                },
            .is_long =
                [&m](LogIndex index) {
                  const std::uint64_t every = m.options_.long_apply_every;
                  return m.is_busy_ || (every != 0 && index.value() % every == 0);
                }};
  }

  /// Each on time. A live loop sleeps through those that are called quiet: nothing may come of
  /// them.
  void Tick() {
    if (core_->quiet_ticks() == 0) return core_->Tick();
    const auto before = std::pair(transport_.frames(), core_->leadership());
    core_->Tick();
    if (before == std::pair(transport_.frames(), core_->leadership())) return;
    member_.world_.Violation("member " + std::to_string(member_.id_.value()) +
                             " acted at a tick that it had called quiet");
  }

  void ScheduleTick(Duration delay) {
    member_.world_.queue().After(delay, [this, alive = std::weak_ptr<bool>(alive_)] {
      if (alive.expired()) return;
      Tick();
      if (!alive.expired()) ScheduleTick(member_.options_.tick);
    });
  }

  SimMember& member_;
  SimLog log_;
  SimSnapshots snapshots_;
  Transport transport_;
  Background background_;
  ObservedMachine machine_;
  std::unique_ptr<RaftCore> core_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

SimMember::SimMember(SimWorld& world, GroupChecker& checker, MemberLinks& links, RaftId id,
                     MemberOptions options)
    : world_(world), checker_(checker), links_(links), id_(id), options_(std::move(options)) {}

SimMember::~SimMember() = default;

Status SimMember::Start() {
  CHECK(!is_up(), "started twice");
  ++life_;
  world_.trace().Add("start", {id_.value(), life_});
  auto life = std::make_unique<Life>(*this);
  if (Status started = life->Start(); !started) return started;
  life_state_ = std::move(life);
  return {};
}

void SimMember::Crash() {
  CHECK(is_up(), "crashed while down");
  world_.trace().Add("crash", {id_.value(), life_});
  life_state_->log().Crash();
  life_state_.reset();
}

void SimMember::Stop() {
  CHECK(is_up(), "stopped while down");
  core().Stop();
  Crash();
}

consensus::raft::RaftCore& SimMember::core() {
  CHECK(is_up(), "the member is down");
  return life_state_->core();
}

SimSnapshots& SimMember::snapshots() {
  CHECK(is_up(), "the member is down");
  return life_state_->snapshots();
}

void SimMember::SetStuck(bool is_stuck) {
  disk_.faults.is_stuck = is_stuck;
  if (!is_stuck && is_up()) life_state_->log().Unstick();
}

void SimMember::OnEntryWritten(const consensus::raft::StoredEntry& entry) {
  checker_.OnEntry(id_, entry);
}

void SimMember::OnEntryCommitted(const consensus::raft::StoredEntry& entry) {
  checker_.OnCommitted(id_, entry);
}

void SimMember::OnLogViolation(std::string what) {
  world_.Violation("log of member " + std::to_string(id_.value()) + ": " + std::move(what));
}

}  // namespace almanac::testing::sim
