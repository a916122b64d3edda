// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "consensus/raft/node/member_loop.h"

#include <algorithm>
#include <atomic>
#include <memory>
#include <utility>

#include "base/check.h"
#include "base/limits.h"
#include "base/log.h"
#include "consensus/raft/node/pulse.h"

namespace almanac::consensus::raft {

Result<std::unique_ptr<MemberLoop>> MemberLoop::Open(const RaftNodeOptions& options,
                                                     const RaftNodeEnvironment& environment,
                                                     std::shared_ptr<EventLoop> loop, Inbox& inbox,
                                                     PublishedStatus& published) {
  std::unique_ptr<MemberLoop> member(
      new MemberLoop(options, environment, std::move(loop), inbox, published));
  if (Status started = member->Start(); !started) return std::unexpected(started.error());
  return member;
}

MemberLoop::MemberLoop(const RaftNodeOptions& options, const RaftNodeEnvironment& environment,
                       std::shared_ptr<EventLoop> loop, Inbox& inbox, PublishedStatus& published)
    : options_(options),
      environment_(environment),
      loop_(std::move(loop)),
      inbox_(inbox),
      published_(published),
      measurements_(environment.measurements != nullptr ? *environment.measurements
                                                        : own_measurements_),
      background_(environment.workers, loop_),
      state_machine_(environment.state_machine,
                     [this](bool is_long) { SendBeforeApply(is_long); }) {}

MemberLoop::~MemberLoop() = default;

Status MemberLoop::Start() {
  Result<MemberFiles> files =
      OpenMemberFiles(environment_.files, options_.directory, FileOptions());
  if (!files) return std::unexpected(files.error());
  files_ = std::move(*files);
  TcpTransportOptions transport;
  transport.group = options_.group;
  transport.self = options_.self;
  transport.boot = environment_.random.Next();
  DialEnvironment dialling{loop_, environment_.listener.secret(), environment_.random,
                           environment_.names, environment_.listener.tls().client};
  dialling.redial_time =
      std::max<Duration>(options_.election_timeout, std::chrono::milliseconds(100));
  transport_ = std::make_unique<TcpTransport>(transport, dialling, *files_.snapshots, background_,
                                              static_cast<TransportEvents&>(*this));
  measured_log_ = std::make_unique<MeasuredLog>(*files_.log, loop_->clock(), measurements_,
                                                published_.stall_watch());
  log_ =
      std::make_unique<TurnLog>(*measured_log_, [this] { SendQueued(); }, LogOffload{&background_});
  RaftCoreEnvironment core{*log_,       *files_.snapshots,     *transport_,   state_machine_,
                           background_, environment_.on_fatal, &measurements_};
  core.run_with_pulse = [this](const auto& work, const auto& pulse) {
    const auto send = [this, &pulse] {
      pulse();
      SendQueued();
    };
    send();
    RunWithPulse(work, send, options_.election_timeout / kElectionTicks * kHeartbeatTicks);
  };
  auto created = RaftCore::Create(CoreOptions(), core, std::move(files_.recovered));
  if (!created) return std::unexpected(created.error());
  core_ = std::move(*created);
  transport_->SetPeerAddresses(options_.peers);
  Publish();
  ticks_.emplace(options_.election_timeout, loop_->clock().Now());
  WakeForTicks();
  loop_->SetTurnEnd([this] { OnTurnEnd(); });
  // A loop that a disk holds up takes none, and callers come again every few seconds.
  const auto waiting = std::make_shared<std::atomic<std::size_t>>(0);
  environment_.listener.Attach([this, waiting](std::shared_ptr<AuthenticatedLink> link) {
    if (waiting->load() >= limits::kMembersMax) return;
    ++*waiting;
    loop_->Post([this, waiting, link = std::move(link)] {
      --*waiting;
      if (!is_stopping_) transport_->OnAuthenticated(*link);
    });
  });
  return {};
}

MemberFileOptions MemberLoop::FileOptions() const {
  return {environment_.random.Next(),
          [&workers = environment_.workers](Task task) { return workers.Submit(std::move(task)); }};
}

RaftCoreOptions MemberLoop::CoreOptions() const {
  RaftCoreOptions options;
  options.self = options_.self;
  options.seed = environment_.random.Next();
  options.boot_nonce = environment_.random.Next();
  options.snapshot_log_bytes = options_.snapshot_log_bytes;
  options.trailing_entries = options_.trailing_entries;
  options.holds_commits_back = true;
  options.is_tie_breaker = options_.is_tie_breaker;
  return options;
}

void MemberLoop::Tick(std::uint32_t count) {
  if (count == 0) return;
  for (; count > 0; --count) core_->Tick();
  log_->Flush();
  measurements_.snapshot_bytes.Set(files_.snapshots->newest_bytes());
}

void MemberLoop::WakeForTicks() {
  const Instant when = ticks_->Defer(log_->wants_flush() ? 0 : core_->quiet_ticks());
  const Instant due = std::max(when, loop_->clock().Now());
  measurements_.next_turn.Set(static_cast<std::uint64_t>(due.time_since_epoch().count()));
  if (when == tick_timer_.first) return;
  loop_->Cancel(tick_timer_);
  tick_timer_ = loop_->RunAt(when, [] {});  // The end of its turn makes them.
}

void MemberLoop::OnTurnEnd() {
  if (is_stopping_) return;
  Tick(ticks_->TakeDue(loop_->clock().Now()));
  TakeInbox();
  if (is_stopping_) return;
  transport_->ReportDeferred();
  core_->Pump();
  SendQueued();
  TellCommitInTime();
  Publish();
  WakeForTicks();
  // Reported in the next turn, which must not wait for a tick.
  if (transport_->HasDeferred()) loop_->Wake();
}

void MemberLoop::Publish() {
  MemberStatus status = core_->status();
  const Instant now = loop_->clock().Now();
  status.lacks_room_for_snapshot = snapshot_room_.IsLacking(status.persisted, now);
  heard_peers_.Complete(status.peers, now, options_.election_timeout);
  published_.Set(std::move(status));
}

void MemberLoop::TakeInbox() {
  inbox_.Take(batch_);
  for (WaitingRequest& request : batch_.requests) {
    if (is_stopping_) {
      request.done(Fail(ErrorCode::kClosed, "the member is stopping"));
    } else {
      request.run(*this, std::move(request.done));
    }
  }
  for (WaitingProposal& proposal : batch_.proposals) {
    if (is_stopping_) {
      proposal.done(Fail(ErrorCode::kClosed, "the member is stopping"));
    } else {
      core_->Propose(std::move(proposal.payload), std::move(proposal.done));
    }
  }
  batch_.requests.clear();
  batch_.proposals.clear();
}

void MemberLoop::SendBeforeApply(bool is_long) {
  // A follower has just written: the leader waits for that word. What a leader has to say here may
  // leave together with what follows, unless it would wait for long.
  if (is_long || core_ == nullptr || core_->leadership().role != Role::kLeader) SendQueued();
}

void MemberLoop::TellCommitInTime() {
  if (commit_news_.IsDue(core_->has_untold_commit(), loop_->clock().Now())) {
    core_->TellCommit();
    SendQueued();
  } else if (commit_news_.due() && !std::exchange(is_telling_due_, true)) {
    // The turn that the timer makes looks again.
    loop_->RunAt(*commit_news_.due(), [this] { is_telling_due_ = false; });
  }
}

void MemberLoop::SendQueued() {
  if (transport_) transport_->SendQueued();
}

void MemberLoop::BeginStop() {
  if (std::exchange(is_stopping_, true)) return;
  measurements_.next_turn.Set(0);
  environment_.listener.Detach();
  core_->Stop();
  log_->Flush();
  // Peers see at once that nobody is here, even if the background takes its time.
  transport_.reset();
  for (Inbox::Batch rest = inbox_.Close(); !rest.empty(); rest = {}) {
    for (const WaitingProposal& each : rest.proposals) {
      each.done(Fail(ErrorCode::kClosed, "the member is stopping"));
    }
    for (const WaitingRequest& each : rest.requests) {
      each.done(Fail(ErrorCode::kClosed, "the member is stopping"));
    }
  }
  background_.Stop([this] { loop_->Stop(); });
}

std::optional<Refusal> MemberLoop::Admit(RaftId peer) { return environment_.policy(peer); }

FrameVerdict MemberLoop::OnFrame(RaftId from, std::string_view message, Burst burst) {
  if (is_stopping_) return FrameVerdict::kIgnored;
  Tick(ticks_->TakeDeferred(loop_->clock().Now()));
  return core_->OnFrame(from, message, burst);
}

void MemberLoop::OnFrameProgress(RaftId from) {
  if (is_stopping_) return;
  Tick(ticks_->TakeDeferred(loop_->clock().Now()));
  core_->OnFrameProgress(from);
}

FrameVerdict MemberLoop::OnSnapshotReceived(RaftId from, std::string_view message,
                                            const SnapshotMeta& meta) {
  measurements_.snapshots_received.Add();
  log::Info("snapshot received", {{"from", from.value()}, {"index", meta.index.value()}});
  if (is_stopping_) return FrameVerdict::kIgnored;
  Tick(ticks_->TakeDeferred(loop_->clock().Now()));
  return core_->OnSnapshotReceived(from, message, meta);
}

void MemberLoop::OnSnapshotNotKept(RaftId from, const Error& why) {
  if (why.code != ErrorCode::kExhausted) {
    log::Warn("Failed to store a snapshot from a peer",
              {{"from", from.value()}, {"error", why.message}});
    return;
  }
  // Once: the leader sends it again every second, and the log may lie on the same disk.
  if (!snapshot_room_.OnLacking(core_->status().persisted, loop_->clock().Now())) return;
  log::Failure("The disk is full: this member cannot receive a snapshot until space is freed",
               {{"from", from.value()}, {"error", why.message}});
}

void MemberLoop::OnPeerUnreachable(RaftId peer) { core_->OnPeerUnreachable(peer); }

void MemberLoop::OnPeerGone(RaftId peer) { core_->OnPeerGone(peer); }

void MemberLoop::OnSnapshotSent(RaftId peer, const Status& outcome) {
  (outcome ? measurements_.snapshots_sent : measurements_.snapshots_unsent).Add();
  if (outcome) return core_->OnSnapshotSent(peer, true);
  // Its content is here in memory: the next one is whole.
  if (outcome.error().code == ErrorCode::kInternal) core_->RequestSnapshot();
  // Once told, the engine begins anew, with all of the state: a peer whose disk is full would get
  // it many times a second.
  loop_->RunAt(loop_->clock().Now() + limits::kReconnectPauseMax, [this, peer] {
    if (!is_stopping_) core_->OnSnapshotSent(peer, false);
  });
}

void MemberLoop::OnRefused(RaftId peer, const Refusal& refusal) {
  // Once a reason: it is asked again every second.
  const auto [last, is_first] = refusals_.try_emplace(peer, refusal.code);
  if (is_first || last->second != refusal.code) {
    last->second = refusal.code;
    log::Debug("Raft peer refused the connection",
               {{"peer", peer.value()}, {"reason", Name(refusal.code)}, {"text", refusal.text}});
  }
  if (environment_.on_refused) environment_.on_refused(peer, refusal);
}

}  // namespace almanac::consensus::raft
