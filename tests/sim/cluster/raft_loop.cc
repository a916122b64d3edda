// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A simulated raft loop: turns, disk, and what is asked of it.
//
// Layer: tests/sim.
#include "raft_loop.h"

#include <algorithm>
#include <utility>

#include "base/os/await.h"
#include "store/store.h"

namespace almanac::testing::sim {
namespace {

using consensus::Role;
using consensus::raft::Burst;
using consensus::raft::RaftCore;
using std::chrono::milliseconds;

/// A write of a few commands counts as large here.
constexpr std::uint64_t kOffloadedWriteBytes = 400;

void Close(const std::function<void(Error)>& refuse) {
  if (refuse) refuse(Error{ErrorCode::kClosed, "the member has stopped"});
}

}  // namespace

class RaftLoop::Transport final : public consensus::raft::PeerTransport {
 public:
  explicit Transport(RaftLoop& loop) : loop_(loop) {}
  void Send(RaftId to, std::string_view message) override {
    loop_.outgoing_.emplace_back(to, message);
  }
  void Flush() override {}
  void SendSnapshot(RaftId to, std::string_view message,
                    const consensus::raft::SnapshotMeta& meta) override {
    loop_.SendSnapshot(to, std::string(message), meta);
  }

 private:
  RaftLoop& loop_;
};

class RaftLoop::Background final : public consensus::raft::BackgroundRunner {
 public:
  explicit Background(RaftLoop& loop) : loop_(loop) {}
  [[nodiscard]] bool Run(std::function<Status()> work, std::function<void(Status)> then) override {
    const auto delay = milliseconds(1 + loop_.world().random().Below(30));
    loop_.world().queue().After(
        delay, loop_.WhileAlive([work = std::move(work), then = std::move(then)](RaftLoop& loop) {
          loop.Post([then, status = work()](RaftCore&) { then(status); });
        }));
    return true;
  }

 private:
  RaftLoop& loop_;
};

/// The server's store, and a word to the history about what it is given and becomes.
class RaftLoop::Observed final : public consensus::StateMachine {
 public:
  explicit Observed(RaftLoop& loop) : loop_(loop) {}
  void OnCommitted(std::span<const consensus::CommittedEntry> batch) override {
    History& history = loop_.owner_.world_.history;
    history.OnCommitted(loop_.owner_.options_.name, loop_.identity_.group, batch);
    loop_.state_machine_.OnCommitted(batch);
    Compare(batch.back().index);
  }
  [[nodiscard]] std::unique_ptr<consensus::StateCapture> TakeSnapshot() override {
    return loop_.state_machine_.TakeSnapshot();
  }
  [[nodiscard]] Status RestoreSnapshot(LogIndex index, Term term,
                                       const consensus::ByteSource& source) override {
    Status restored = loop_.state_machine_.RestoreSnapshot(index, term, source);
    if (restored) Compare(index);
    return restored;
  }
  [[nodiscard]] std::optional<consensus::DeferredChange> DeferBatch(
      std::span<const consensus::CommittedEntry> batch) override {
    auto change = loop_.state_machine_.DeferBatch(batch);
    if (!change) return change;
    change->commit = [this, batch, commit = std::move(change->commit)] {
      History& history = loop_.owner_.world_.history;
      history.OnCommitted(loop_.owner_.options_.name, loop_.identity_.group, batch);
      commit();
      Compare(batch.back().index);
    };
    return change;
  }
  [[nodiscard]] std::optional<consensus::DeferredChange> DeferRestore(
      LogIndex index, Term term, const consensus::ByteSource& source) override {
    auto change = loop_.state_machine_.DeferRestore(index, term, source);
    if (!change) return change;
    change->commit = [this, index, commit = std::move(change->commit)] {
      commit();
      Compare(index);
    };
    return change;
  }
  void OnLeadership(const consensus::Leadership& leadership) override {
    loop_.state_machine_.OnLeadership(leadership);
  }
  void OnConfiguration(const consensus::Configuration& configuration, LogIndex index) override {
    loop_.state_machine_.OnConfiguration(configuration, index);
  }

 private:
  void Compare(LogIndex index) {
    const auto& store = dynamic_cast<const store::Store&>(loop_.state_machine_);
    loop_.owner_.world_.history.OnState(loop_.owner_.options_.name, loop_.identity_.group, index,
                                        store.view()->cluster);
    loop_.owner_.world_.on_state();
  }

  RaftLoop& loop_;
};

RaftLoop::RaftLoop(SimReplicas& owner, const server::ReplicaIdentity& identity,
                   consensus::StateMachine& state_machine, std::map<RaftId, std::string> peers)
    : owner_(owner),
      identity_(identity),
      state_machine_(state_machine),
      peers_(std::move(peers)),
      transport_(std::make_unique<Transport>(*this)),
      background_(std::make_unique<Background>(*this)),
      observed_(std::make_unique<Observed>(*this)),
      ticks_(owner.options_.election_timeout, world().queue().now()) {}

RaftLoop::~RaftLoop() = default;

Status RaftLoop::Open() {
  const ReplicaWorld& env = owner_.world_;
  consensus::raft::MemberFileOptions files;
  files.nonce = env.random.Next();
  files.segment_bytes = owner_.options_.segment_bytes;
  auto opened = consensus::raft::OpenMemberFiles(env.files, owner_.options_.raft_path, files);
  if (!opened) return std::unexpected(opened.error());
  files_ = std::move(*opened);
  log_ = std::make_unique<consensus::raft::TurnLog>(
      *files_.log, [this] { BeforeBlocking(); },
      consensus::raft::LogOffload{background_.get(), kOffloadedWriteBytes});
  consensus::raft::RaftCoreOptions options;
  options.self = identity_.self;
  options.seed = env.random.Next();
  options.boot_nonce = env.random.Next();
  options.snapshot_log_bytes = owner_.options_.snapshot_log_bytes;
  options.trailing_entries = owner_.options_.trailing_entries;
  options.holds_commits_back = true;
  options.is_tie_breaker = owner_.options_.is_tie_breaker;
  const consensus::raft::RaftCoreEnvironment core{
      *log_,
      *files_.snapshots,
      *transport_,
      *observed_,
      *background_,
      [this](const Error& why) { owner_.world_.on_fatal(why); },
      &env.measurements};
  auto created = RaftCore::Create(options, core, std::move(files_.recovered));
  if (!created) return std::unexpected(created.error());
  core_ = std::move(*created);
  status_ = core_->status();
  if (status_.configuration.IsExactly(identity_.self)) {
    Post([](RaftCore& raft) { raft.Campaign(); });
  }
  ScheduleTurn();
  return {};
}

void RaftLoop::Stop() {
  if (std::exchange(is_stopped_, true)) return;
  core_->Stop();
  log_->Flush();
  for (const Asked& asked : std::exchange(waiting_, {})) Close(asked.refuse);
}

Task RaftLoop::WhileAlive(std::function<void(RaftLoop&)> task) {
  return [weak = weak_from_this(), task = std::move(task)] {
    const auto self = weak.lock();
    if (self != nullptr && !self->is_over()) task(*self);
  };
}

void RaftLoop::Tick(std::uint32_t count) {
  if (count == 0) return;
  for (; count > 0 && !is_over(); --count) core_->Tick();
  if (!is_over()) log_->Flush();
}

void RaftLoop::WakeForTicks() {
  const Instant when = ticks_.Defer(log_->wants_flush() ? 0 : core_->quiet_ticks());
  if (std::exchange(wakes_at_, when) == when) return;
  world().queue().At(when, WhileAlive([when](RaftLoop& self) {
                       if (self.wakes_at_ == when) self.ScheduleTurn();
                     }));
}

void RaftLoop::ScheduleTurn() {
  if (is_over() || std::exchange(is_turn_due_, true)) return;
  world().queue().At(std::max(world().queue().now(), busy_until_),
                     WhileAlive([](RaftLoop& self) { self.Turn(); }));
}

void RaftLoop::Turn() {
  is_turn_due_ = false;
  Tick(ticks_.TakeDeferred(world().queue().now()));
  const std::vector<Asked> turn = std::exchange(waiting_, {});
  for (const Asked& asked : turn) {
    burst_ = &asked == &turn.back() ? Burst::kEnds : Burst::kGoesOn;
    if (is_over()) {
      Close(asked.refuse);
    } else {
      asked.call(*core_);
    }
  }
  Tick(ticks_.TakeDue(world().queue().now()));
  if (is_over()) return;
  core_->Pump();
  TellCommitInTime();
  SendQueued();
  if (is_over()) return;
  status_ = core_->status();
  WakeForTicks();
}

void RaftLoop::TellCommitInTime() {
  if (is_over()) return;
  if (commit_news_.IsDue(core_->has_untold_commit(), world().queue().now())) {
    core_->TellCommit();
  } else if (commit_news_.due()) {
    world().queue().At(*commit_news_.due(),
                       WhileAlive([](RaftLoop& self) { self.ScheduleTurn(); }));
  }
}

void RaftLoop::BeforeBlocking() {
  if (core_ != nullptr && core_->leadership().role == Role::kLeader) SendQueued();
  DiskSpeed& disk = owner_.world_.disk;
  const Instant now = world().queue().now();
  const auto most = static_cast<std::uint64_t>(disk.write_max.count());
  const auto takes = Duration(static_cast<std::int64_t>(world().random().Below(most + 1)));
  if (disk.hangs_until > std::max(busy_until_, now)) ++world().coverage()["hung write"];
  if (takes > Duration()) ++world().coverage()["slow write"];
  busy_until_ = std::max({busy_until_, now, disk.hangs_until}) + takes;
}

void RaftLoop::Post(Call call, Refuse refuse) {
  if (is_over()) return Close(refuse);
  waiting_.push_back({std::move(call), std::move(refuse)});
  ScheduleTurn();
}

void RaftLoop::Propose(std::string payload, consensus::ProposeDone done) {
  Post([payload = std::move(payload),
        done](RaftCore& core) mutable { core.Propose(std::move(payload), std::move(done)); },
       [done](Error error) { done(std::unexpected(std::move(error))); });
}

void RaftLoop::ReadBarrier(consensus::StatusDone done) {
  Post([done](RaftCore& core) { core.ReadBarrier(done); },
       [done](Error error) { done(std::unexpected(std::move(error))); });
}

void RaftLoop::AddLearner(RaftId id, consensus::StatusDone done) {
  Post([id, done](RaftCore& core) { core.AddLearner(id, done); },
       [done](Error error) { done(std::unexpected(std::move(error))); });
}

void RaftLoop::Promote(RaftId id, consensus::StatusDone done) {
  Post([id, done](RaftCore& core) { core.Promote(id, done); },
       [done](Error error) { done(std::unexpected(std::move(error))); });
}

void RaftLoop::RemoveMember(RaftId id, consensus::StatusDone done) {
  Post([id, done](RaftCore& core) { core.RemoveMember(id, done); },
       [done](Error error) { done(std::unexpected(std::move(error))); });
}

void RaftLoop::TransferLeadership(RaftId target, consensus::StatusDone done) {
  Post([target, done](RaftCore& core) { core.TransferLeadership(target, done); },
       [done](Error error) { done(std::unexpected(std::move(error))); });
}

void RaftLoop::SetPeerAddresses(std::map<RaftId, std::string> addresses) {
  peers_ = std::move(addresses);
}

void RaftLoop::SetTieBreakers(const std::set<RaftId>& members) {
  Post([members](RaftCore& core) { core.SetTieBreakers(members); });
}

/// One incarnation of a server as a member.
class SimReplica final : public server::Replica {
 public:
  SimReplica(std::shared_ptr<RaftLoop> loop, SimWorld& world, const bool& is_dead)
      : loop_(std::move(loop)), world_(world), is_dead_(is_dead) {}
  ~SimReplica() override { loop_->Stop(); }
  [[nodiscard]] std::shared_ptr<consensus::Consensus> consensus() override { return loop_; }
  void Stop(Deadline deadline) override {
    const bool hands_over =
        deadline > world_.queue().now() && !is_dead_ && loop_->leadership().role == Role::kLeader;
    if (hands_over) {
      (void)Await<void>(
          [&](consensus::StatusDone done) { loop_->TransferLeadership(RaftId(), std::move(done)); },
          deadline, "handover");
    }
    loop_->Stop();
  }

 private:
  const std::shared_ptr<RaftLoop> loop_;
  SimWorld& world_;
  const bool& is_dead_;
};

Result<bool> SimReplicas::HasRun() {
  return consensus::raft::HasMemberRun(world_.files, options_.raft_path);
}

Status SimReplicas::Bootstrap(const server::ReplicaIdentity& identity,
                              const consensus::StateCapture& state) {
  return consensus::raft::BootstrapMemberFiles(world_.files, options_.raft_path, identity.self,
                                               state, world_.random.Next(), options_.segment_bytes);
}

Result<std::unique_ptr<server::Replica>> SimReplicas::Start(const server::ReplicaIdentity& identity,
                                                            consensus::StateMachine& state_machine,
                                                            std::map<RaftId, std::string> peers) {
  auto loop = std::make_shared<RaftLoop>(*this, identity, state_machine, std::move(peers));
  world_.world.trace().Add("start", {world_.endpoint, identity.self.value()});
  if (Status opened = loop->Open(); !opened) return std::unexpected(opened.error());
  running_ = loop;
  return std::unique_ptr<server::Replica>(
      std::make_unique<SimReplica>(std::move(loop), world_.world, is_dead_));
}

void SimReplicas::Kill() { is_dead_ = true; }

}  // namespace almanac::testing::sim
