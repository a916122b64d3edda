// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// RaftCore's entrances, its start and its end.
//
// Layer: consensus/raft.
#include "consensus/raft/raft_core.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/log.h"
#include "base/planted.h"
#include "consensus/raft/raft_core_impl.h"

namespace almanac::consensus::raft {

RaftCore::Impl::Impl(const RaftCoreOptions& options, const RaftCoreEnvironment& environment)
    : options_(options),
      environment_(environment),
      writes_(
          environment.log,
          {.on_durable = [this](EngineReady& ready) { OnDurable(ready); },
           .on_written = [this] { Drive(); },
           .on_failed =
               [this](const Error& e) { Die({e.code, "the log can't be written: " + e.message}); },
           .may_reset = [this](const SnapshotMeta& meta) { return applied_ >= meta.index; }}),
      applies_(environment.state_machine, environment.background,
               {.on_batch = [this](auto batch, const auto& apply) { ApplyBatch(batch, apply); },
                .on_raft_entry = [this](const EntryView& entry) { ApplyRaftEntry(entry); },
                .on_restored = [this](const SnapshotMeta& meta,
                                      const Status& status) { OnInstalled(meta, status); },
                .on_computed = [this] { ApplyAndDrive(); }}),
      proposals_(options.proposals_pending_max, options.proposal_bytes_pending_max),
      reads_(options.self, options.boot_nonce, options.proposals_pending_max, options.guards),
      membership_(options.self, options.guards),
      transfer_(options.self),
      snapshotting_(options, environment,
                    [this](const Snapshotting::Durable& durable) { OnOwnSnapshot(durable); }) {}

namespace {

// What became durable before the hard state of the same write may be ahead of it: a received
// snapshot whose log was not reset yet (see Install), or the first entries of a write that a crash
// tore. This member never took part in such a term, since term and vote are durable before anybody
// hears of them: so it has no vote in it. That the snapshot is committed, everybody knows.
HardState HardStateAtStart(const RecoveredLog& recovered, const SnapshotMeta& newest) {
  HardState hard_state = recovered.hard_state;
  const Term held = recovered.entries.empty() ? newest.term : recovered.entries.back().term;
  if (hard_state.term < held) hard_state = {held, RaftId(), hard_state.commit};
  hard_state.commit = std::max(hard_state.commit, newest.index);
  return hard_state;
}

}  // namespace

Status RaftCore::Impl::Start(RecoveredLog recovered) {
  SnapshotMeta newest;
  if (const std::optional<SnapshotMeta> found = environment_.snapshots.newest()) {
    newest = *found;
    if (const Status restored = Restore(newest); !restored) return restored;
  }
  const HardState hard_state = HardStateAtStart(recovered, newest);
  Result<std::unique_ptr<EngineHandle>> engine =
      EngineHandle::Create(options_, hard_state, newest, recovered.entries);
  if (!engine) return std::unexpected(engine.error());
  engine_ = *std::move(engine);
  writes_.Start(hard_state);
  durable_term_ = recovered.hard_state.term;
  for (const StoredEntry& entry : recovered.entries) {
    snapshotting_.OnAppended(entry.index, entry.data.size() + entry.context.size());
    applies_.SetRecovered(entry.index, entry.term);
  }
  leadership_ = engine_->GetStatus().leadership;
  return {};
}

Result<std::unique_ptr<SnapshotReader>> RaftCore::Impl::OpenSnapshot(const SnapshotMeta& meta) {
  Result<std::unique_ptr<SnapshotReader>> opened =
      environment_.snapshots.Open(meta.index, meta.term);
  if (!opened) return opened;
  if ((*opened)->meta() != meta) {
    return Fail(ErrorCode::kCorrupt, "the stored snapshot's header is not what was announced");
  }
  snapshotting_.SetNewest(meta);
  return opened;
}

Status RaftCore::Impl::Restore(const SnapshotMeta& meta) {
  const Result<std::unique_ptr<SnapshotReader>> reader = OpenSnapshot(meta);
  if (!reader) return std::unexpected(reader.error());
  Status restored = environment_.state_machine.RestoreSnapshot(
      meta.index, meta.term, [&reader] { return (*reader)->Next(); });
  if (restored) OnRestored(meta);
  return restored;
}

void RaftCore::Impl::OnRestored(const SnapshotMeta& meta) {
  applied_ = meta.index;
  applied_term_ = meta.term;
  if (!PLANTED(ConfigurationNotRestored)) configuration_ = meta.configuration;
  environment_.state_machine.OnConfiguration(configuration_, meta.index);
}

void RaftCore::Impl::Tick() {
  if (!is_running()) return;
  writes_.OnTick();
  transfer_.OnTick();
  snapshotting_.OnTick();
  echo_.OnTick();
  repeats_.OnTick();
  if (!is_running()) return;
  if (++ticks_ % kElectionTicks == 0) {
    earlier_commit_ = std::exchange(sampled_commit_, engine_->GetStatus().commit);
  }
  engine_->Tick();
  LeaveJointConfiguration();
  Drive();
}

// Whoever does something in Tick() is asked here.
std::uint32_t RaftCore::Impl::quiet_ticks() const {
  const bool is_each_needed = writes_.wants_ticks() || transfer_.wants_ticks() ||
                              snapshotting_.wants_ticks() || configuration_.is_joint();
  return is_each_needed ? 0 : engine_->GetStatus().quiet_ticks;
}

// Trap 15: the engine leaves a joint configuration by itself only sometimes.
void RaftCore::Impl::LeaveJointConfiguration() {
  if (!configuration_.is_joint() || !engine_->IsLeader() || !guards().propose_leaving_joint) return;
  // Refused while a change is pending: the next tick asks again.
  (void)engine_->ProposeLeavingJoint();
}

FrameVerdict RaftCore::Impl::OnFrame(RaftId from, std::string_view message, Burst burst) {
  burst_ = burst;
  const FrameVerdict verdict = Step(from, message, nullptr);
  burst_ = Burst::kEnds;
  if (verdict == FrameVerdict::kAccepted && from == leadership_.leader)
    echo_.OnMessage(from, message);
  return verdict;
}

void RaftCore::Impl::OnFrameProgress(RaftId from) {
  if (const std::string message = echo_.Take(from); !message.empty()) Step(from, message, nullptr);
}

FrameVerdict RaftCore::Impl::OnSnapshotReceived(RaftId from, std::string_view message,
                                                const SnapshotMeta& meta) {
  return Step(from, message, &meta);
}

FrameVerdict RaftCore::Impl::Step(RaftId from, std::string_view message,
                                  const SnapshotMeta* snapshot) {
  if (!is_running() || is_isolated()) return FrameVerdict::kIgnored;
  // A snapshot message without the snapshot behind it, or the other way round, would install what
  // isn't there.
  if (guards().check_frame_sender && !engine_->IsWhatItClaims(from, message, snapshot)) {
    return FrameVerdict::kDropConnection;
  }
  StepOutcome outcome = StepOutcome::kIgnored;
  const auto step = [&] { outcome = engine_->Step(message); };
  message.size() < kLargeMessageBytes ? step() : RunLarge(step);
  if (outcome == StepOutcome::kLogLost) {
    Die({ErrorCode::kCorrupt,
         "this member has lost log entries that it acknowledged to the leader; remove this member, "
         "empty its directory and add it again"});
    return FrameVerdict::kIgnored;
  }
  Drive();
  switch (outcome) {
    case StepOutcome::kTaken:
      return FrameVerdict::kAccepted;
    case StepOutcome::kBadMessage:
      return FrameVerdict::kDropConnection;
    case StepOutcome::kIgnored:
    case StepOutcome::kLogLost:
      break;
  }
  return FrameVerdict::kIgnored;
}

void RaftCore::Impl::OnPeerUnreachable(RaftId peer) {
  if (!is_running()) return;
  repeats_.Forget(peer);
  engine_->ReportUnreachable(peer);
  Drive();
}

void RaftCore::Impl::OnPeerGone(RaftId peer) {
  if (!is_running() || peer != leadership_.leader) return;
  log::Info("The leader closed its connections and refuses new ones", {{"leader", peer.value()}});
  engine_->ReportGone(peer, options_.is_tie_breaker ? kTieBreakerDelayTicks / 2 : 0);
  Drive();
}

void RaftCore::Impl::OnSnapshotSent(RaftId peer, bool ok) {
  if (!is_running() || PLANTED(SnapshotFateUntold)) return;
  engine_->ReportSnapshot(peer, ok);
  Drive();
}

void RaftCore::Impl::Propose(std::string payload, ProposeDone done) {
  if (!is_running()) {
    done(Fail(ErrorCode::kClosed, "the member has stopped"));
    return;
  }
  proposals_.Collect(std::move(payload), std::move(done));
}

void RaftCore::Impl::Pump() {
  if (is_running()) writes_.Drive();
  if (!is_running()) return;
  if (is_isolated()) {
    proposals_.FailCollected(WhyIsolated());
  } else {
    proposals_.ProposeCollected(*engine_, [this](const std::function<void()>& propose) {
      RunLarge(propose);
      has_large_proposal_ = true;
    });
  }
  Drive();
}

void RaftCore::Impl::TellCommit() {
  if (!is_running() || !std::exchange(has_untold_commit_, false)) return;
  engine_->TellCommit();
  Drive();
}

void RaftCore::Impl::ReadBarrier(StatusDone done) {
  if (!is_running()) {
    done(Fail(ErrorCode::kClosed, "the member has stopped"));
    return;
  }
  if (!engine_->IsLeader()) {
    done(Fail(ErrorCode::kNotLeader, "this member is not the leader"));
    return;
  }
  reads_.Add(std::move(done));
  Drive();
}

void RaftCore::Impl::Change(ChangeKind kind, RaftId id, StatusDone done) {
  if (!is_running()) {
    done(Fail(ErrorCode::kClosed, "the member has stopped"));
    return;
  }
  if (is_isolated()) {
    done(std::unexpected(WhyIsolated()));
    return;
  }
  membership_.Start(kind, id, configuration_, *engine_, std::move(done));
  Drive();
}

void RaftCore::Impl::TransferLeadership(RaftId target, StatusDone done) {
  if (!is_running()) {
    done(Fail(ErrorCode::kClosed, "the member has stopped"));
    return;
  }
  transfer_.Start(target, *engine_, std::move(done));
  Drive();
}

void RaftCore::Impl::Campaign() {
  if (!is_running()) return;
  engine_->Campaign();
  Drive();
}

void RaftCore::Impl::RequestSnapshot() {
  if (!is_running()) return;
  snapshotting_.Request();
  Drive();
}

void RaftCore::Impl::Stop() {
  has_ended_ = true;
  proposals_.FailCollected({ErrorCode::kClosed, "the member is stopping"});
  FailPending({ErrorCode::kUnknownOutcome, "the member stopped while the command waited"},
              {ErrorCode::kClosed, "the member is stopping"});
  transfer_.Fail({ErrorCode::kClosed, "the member is stopping"});
}

void RaftCore::Impl::FailPending(const Error& proposed, const Error& rest) {
  proposals_.FailProposed(proposed);
  membership_.FailPending(proposed);
  reads_.FailAll(rest);
}

void RaftCore::Impl::Die(Error why) {
  if (has_ended_) return;
  has_ended_ = true;
  environment_.on_fatal(std::move(why));
}

bool RaftCore::Impl::is_isolated() const {
  return writes_.is_full() ||
         (guards().isolate_when_disk_hangs && writes_.ticks_waiting() > kElectionTicks);
}

Error RaftCore::Impl::WhyIsolated() const {
  if (writes_.is_full()) return {ErrorCode::kExhausted, "the disk of this member is full"};
  return {ErrorCode::kUnavailable, "the disk of this member is not responding"};
}

MemberStatus RaftCore::Impl::status() const {
  const EngineStatus engine = engine_->GetStatus();
  MemberStatus status;
  status.self = options_.self;
  status.leadership = leadership_;
  status.commit = engine.commit;
  status.earlier_commit = earlier_commit_;
  status.applied = applied_;
  status.persisted = engine.persisted;
  status.first_index = engine.first_index;
  status.last_index = engine.last_index;
  status.snapshot_index = snapshotting_.newest_index();
  status.log_bytes = environment_.log.bytes();
  status.is_disk_stalled = is_isolated();
  status.is_disk_full = writes_.is_full();
  status.configuration = configuration_;
  if (leadership_.role == Role::kLeader) status.peers = engine_->Peers();
  return status;
}

Result<std::unique_ptr<RaftCore>> RaftCore::Create(const RaftCoreOptions& options,
                                                   const RaftCoreEnvironment& environment,
                                                   RecoveredLog recovered) {
  auto impl = std::make_unique<Impl>(options, environment);
  if (Status started = impl->Start(std::move(recovered)); !started) {
    return std::unexpected(started.error());
  }
  return std::unique_ptr<RaftCore>(new RaftCore(std::move(impl)));
}

RaftCore::RaftCore(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
RaftCore::~RaftCore() = default;
void RaftCore::Tick() { impl_->Tick(); }
std::uint32_t RaftCore::quiet_ticks() const { return impl_->quiet_ticks(); }
FrameVerdict RaftCore::OnFrame(RaftId from, std::string_view message, Burst burst) {
  return impl_->OnFrame(from, message, burst);
}
void RaftCore::OnFrameProgress(RaftId from) { impl_->OnFrameProgress(from); }
FrameVerdict RaftCore::OnSnapshotReceived(RaftId from, std::string_view message,
                                          const SnapshotMeta& meta) {
  return impl_->OnSnapshotReceived(from, message, meta);
}
void RaftCore::OnPeerUnreachable(RaftId peer) { impl_->OnPeerUnreachable(peer); }
void RaftCore::OnPeerGone(RaftId peer) { impl_->OnPeerGone(peer); }
void RaftCore::OnSnapshotSent(RaftId peer, bool ok) { impl_->OnSnapshotSent(peer, ok); }
void RaftCore::Propose(std::string payload, ProposeDone done) {
  impl_->Propose(std::move(payload), std::move(done));
}
void RaftCore::Pump() { impl_->Pump(); }
bool RaftCore::has_untold_commit() const { return impl_->has_untold_commit(); }
void RaftCore::TellCommit() { impl_->TellCommit(); }
void RaftCore::ReadBarrier(StatusDone done) { impl_->ReadBarrier(std::move(done)); }
void RaftCore::AddLearner(RaftId id, StatusDone done) {
  impl_->Change(ChangeKind::kAddLearner, id, std::move(done));
}
void RaftCore::Promote(RaftId id, StatusDone done) {
  impl_->Change(ChangeKind::kPromote, id, std::move(done));
}
void RaftCore::RemoveMember(RaftId id, StatusDone done) {
  impl_->Change(ChangeKind::kRemove, id, std::move(done));
}
void RaftCore::TransferLeadership(RaftId target, StatusDone done) {
  impl_->TransferLeadership(target, std::move(done));
}
void RaftCore::SetTieBreakers(const std::set<RaftId>& members) { impl_->SetTieBreakers(members); }
void RaftCore::Campaign() { impl_->Campaign(); }
void RaftCore::RequestSnapshot() { impl_->RequestSnapshot(); }
void RaftCore::Stop() { impl_->Stop(); }
Leadership RaftCore::leadership() const { return impl_->leadership(); }
MemberStatus RaftCore::status() const { return impl_->status(); }

}  // namespace almanac::consensus::raft
