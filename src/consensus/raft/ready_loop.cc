// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The loop around the engine: send, apply, write, until it is quiet.
//
// Layer: consensus/raft.
#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "base/planted.h"
#include "consensus/raft/raft_core_impl.h"

namespace almanac::consensus::raft {

void RaftCore::Impl::Drive() {
  if (is_driving_) return;
  is_driving_ = true;
  while (is_running()) {
    membership_.Advance(*engine_);
    // A full disk keeps nobody from reading: a sole voter proves to itself that it leads, and one
    // of several steps down, which ends what waits.
    if (leadership_.is_serving || (is_isolated() && engine_->GetStatus().leadership.is_serving)) {
      reads_.Ask(*engine_);
    }
    std::optional<EngineReady> ready = TakeReady();
    const bool has_ready = ready.has_value();
    if (has_ready) Handle(*std::move(ready));
    // Not every change of role or readiness makes a Ready of its own; and who hears of one may ask
    // for more.
    const bool has_changed = is_running() && FollowLeadership();
    if (!has_ready && !has_changed) break;
  }
  if (is_running()) MaybeSnapshot();
  is_driving_ = false;
}

// The engine copies a large entry when it takes it and for each follower, which can last for an
// election timeout on a busy machine. Meanwhile the loop repeats its last heartbeats; it touches
// neither the engine nor anything else, and to Raft these are duplicated messages.
void RaftCore::Impl::RunLarge(const std::function<void()>& engine_call) {
  if (!environment_.run_with_pulse) return engine_call();
  environment_.run_with_pulse(engine_call, [this] {
    if (is_isolated()) return;
    for (const auto& [peer, beat] : last_beats_) environment_.transport.Send(peer, beat);
    environment_.transport.Flush();
  });
}

std::optional<EngineReady> RaftCore::Impl::TakeReady() {
  if (!std::exchange(has_large_proposal_, false)) return engine_->TakeReady();
  std::optional<EngineReady> ready;
  RunLarge([&] { ready = engine_->TakeReady(); });
  return ready;
}

void RaftCore::Impl::Handle(EngineReady ready) {
  // A leader sends before its own write: the followers' writes and its own then run side by side.
  // The engine puts into `now` only what promises nothing that is not durable yet (trap 1).
  Send(ready.now, ready.handle);
  if (!guards().hold_messages_until_durable) {
    Send(ready.after, ready.handle);
    ready.after.clear();
  }
  SendHeartbeatResponses(ready);
  NoteUntoldCommit(ready);
  if (ready.snapshot) Install(*ready.snapshot);
  if (!is_running()) return;
  applies_.Add(ready.committed, ready.handle);
  for (const ProvedRead& read : ready.reads) reads_.OnProved(read.context, read.index);
  // What is committed here is durable already. A leader applies it first: proposers needn't wait
  // for the write of the next entries. A follower writes first: the leader waits for its answer.
  if (leadership_.role == Role::kLeader) {
    ApplyQueued();
    if (is_running()) Write(std::move(ready));
  } else {
    Write(std::move(ready));
    ApplyQueued();
  }
}

// The engine holds a follower's messages until all before them is durable. A heartbeat response
// acknowledges no entry, so with its term on disk it may overtake a long write or a restore. The
// leader would otherwise take this member for dead. A disk that hangs still ends in isolation.
void RaftCore::Impl::SendHeartbeatResponses(EngineReady& ready) {
  if (ready.after.empty() || !writes_.is_blocked()) return;
  if (engine_->GetStatus().leadership.term != durable_term_) return;
  const auto early = std::ranges::stable_partition(
      ready.after, [](const OutgoingMessage& message) { return !message.is_heartbeat_response; });
  Send({early.begin(), early.end()}, ready.handle);
  ready.after.erase(early.begin(), early.end());
}

// New entries go out with the commit index as it was before them, so a commit behind them is news.
void RaftCore::Impl::NoteUntoldCommit(const EngineReady& ready) {
  if (!options_.holds_commits_back) return;
  const bool has_committed = !ready.committed.empty();
  if (leadership_.role != Role::kLeader) {
    has_untold_commit_ = false;
  } else if (has_committed || !ready.entries.empty()) {
    has_untold_commit_ = has_committed;
  }
}

void RaftCore::Impl::ApplyQueued() {
  while (is_running() && applies_.Step()) {
  }
  if (is_running()) reads_.OnApplied(applied_);
}

// The continuation of a deferred change. It is an entrance like the others: the engine has no Ready
// left, and the callbacks of proposers must not start a second loop.
void RaftCore::Impl::ApplyAndDrive() {
  CHECK(!is_driving_, "a background continuation ran inside the loop");
  is_driving_ = true;
  ApplyQueued();
  is_driving_ = false;
  Drive();
}

void RaftCore::Impl::Write(EngineReady ready) {
  std::uint64_t bytes = 0;
  for (const EntryView& entry : ready.entries) bytes += entry.data.size() + entry.context.size();
  if (!ready.entries.empty()) snapshotting_.OnAppended(ready.entries.back().index, bytes);
  // The engine asks for no sync where only the commit index moves. While a removal waits for its
  // proof, the commit index is what must not be forgotten (trap 4).
  if (ready.hard_state && membership_.is_proving()) ready.must_sync = true;
  if (burst_ == Burst::kGoesOn) return writes_.Add(std::move(ready));
  writes_.Push(std::move(ready));
}

void RaftCore::Impl::Send(std::span<const OutgoingMessage> messages,
                          const std::shared_ptr<void>& owner) {
  if (messages.empty()) return;
  for (const OutgoingMessage& message : messages) {
    if (message.is_snapshot) {
      SendSnapshot(message);
    } else if (is_isolated()) {
      continue;
    } else if (message.bytes.size() < kLargeMessageBytes) {
      if (message.is_heartbeat || message.is_heartbeat_response)
        last_beats_[message.to] = message.bytes;
      environment_.transport.Send(message.to, message.bytes);
    } else if (repeats_.Admit(message.to, message.bytes)) {
      environment_.transport.SendBorrowed(message.to, message.bytes, owner);
    }
  }
  environment_.transport.Flush();
}

// The engine waits for a report on every snapshot message, also on one that never left.
void RaftCore::Impl::SendSnapshot(const OutgoingMessage& message) {
  const std::optional<SnapshotMeta> meta = snapshotting_.Find(message.snapshot_index);
  if (!meta || is_isolated()) {
    engine_->ReportSnapshot(message.to, false);
    return;
  }
  environment_.transport.SendSnapshot(message.to, message.bytes, *meta);
}

// A received snapshot. Its file was durable in the snapshot store before the engine heard of it;
// then, in this order:
//  1. the state machine takes it (memory only, perhaps in the background). First, since a file
//  that can't be restored must not have cost us the log;
//  2. the log is reset to start behind it, durably (WriteQueue);
//  3. only then the engine hears that it is durable, and the leader that we have it.
// A crash before 2 leaves an old log beside a newer snapshot: at start the snapshot is restored,
// the log drops what the snapshot covers or contradicts (RecoveredLog), and term and vote are the
// old ones, which no promise has gone beyond. A crash after 2 leaves exactly the snapshot.
void RaftCore::Impl::Install(const SnapshotMeta& received) {
  // Opened at once: the file may be pruned before its turn comes.
  Result<std::unique_ptr<SnapshotReader>> reader = OpenSnapshot(received);
  if (!reader) return OnInstalled(received, std::unexpected(reader.error()));
  applies_.AddSnapshot(*std::move(reader));
}

void RaftCore::Impl::OnInstalled(const SnapshotMeta& meta, const Status& status) {
  if (!status) {
    return Die({status.error().code, "snapshot at index " + std::to_string(meta.index.value()) +
                                         " can't be restored: " + status.error().message});
  }
  OnRestored(meta);
  writes_.Drive();
}

void RaftCore::Impl::ApplyRaftEntry(const EntryView& entry) {
  CHECK(entry.index == applied_.Next(), "committed entries with a gap");
  applied_ = entry.index;
  applied_term_ = entry.term;
  if (entry.type != EntryType::kNormal) return ApplyConfiguration(entry);
  TellApplied(applied_);
  membership_.OnEmptyApplied(entry.index, entry.term);
}

void RaftCore::Impl::TellApplied(LogIndex index) {
  CHECK(engine_->AdvanceApply(index), "applied beyond what is committed and durable");
}

void RaftCore::Impl::ApplyBatch(std::span<const CommittedEntry> batch,
                                const std::function<void()>& apply) {
  for (const CommittedEntry& entry : batch) {
    CHECK(entry.index == applied_.Next(), "committed entries with a gap");
    applied_ = entry.index;
    applied_term_ = entry.term;
  }
  const auto answer = [&] {
    for (const CommittedEntry& entry : batch) proposals_.OnApplied(entry.index, entry.term);
  };
  if (PLANTED(AnsweredBeforeApplied)) answer();
  apply();
  TellApplied(applied_);
  answer();
}

// A configuration entry that can't be applied (trap 11) changes nothing, the same on every member.
// If it removes this leader, the engine steps down right here (trap 3).
void RaftCore::Impl::ApplyConfiguration(const EntryView& entry) {
  const std::optional<Configuration> changed = engine_->ApplyConfiguration(entry.type, entry.data);
  TellApplied(applied_);
  if (changed) {
    configuration_ = *changed;
    environment_.state_machine.OnConfiguration(configuration_, entry.index);
  } else {
    log::Warn("configuration entry without effect", {{"index", entry.index.value()}});
  }
  membership_.OnConfigurationApplied(entry.index, entry.term, changed.has_value());
}

void RaftCore::Impl::OnDurable(EngineReady& ready) {
  if (!is_running()) return;
  if (ready.hard_state) durable_term_ = ready.hard_state->term;
  Send(ready.after, ready.handle);
  CHECK(engine_->OnPersisted(ready.number), "the engine does not know the Ready that is durable");
  if (!ready.snapshot) return;
  TellApplied(ready.snapshot->index);
  snapshotting_.OnCompacted();
  snapshotting_.Prune();
}

// A change of role or term ends what waits under the old one: the engine forgets reads and
// proposals without a word (trap 14). Compared by term as well, so that losing and regaining
// leadership within one step is seen.
bool RaftCore::Impl::FollowLeadership() {
  Leadership now = engine_->GetStatus().leadership;
  // What was committed earlier may come in several turns: the store takes cluster time from it.
  now.is_serving = now.is_serving && applied_term_ == now.term && !is_isolated();
  if (now == leadership_) return false;
  const bool has_lost = leadership_.role == Role::kLeader &&
                        (now.role != Role::kLeader || now.term != leadership_.term);
  if (now.term != leadership_.term || has_lost) last_beats_.clear();
  leadership_ = now;
  if (has_lost && guards().fail_pending_on_role_change && !PLANTED(PendingForgottenOnStepDown)) {
    FailPending({ErrorCode::kUnknownOutcome, "leadership was lost while the command waited"},
                {ErrorCode::kNotLeader, "leadership was lost; retry on the new leader"});
  }
  transfer_.OnLeadership(now);
  environment_.state_machine.OnLeadership(now);
  return true;
}

void RaftCore::Impl::MaybeSnapshot() {
  if (writes_.has_reset())
    return;  // The state machine is ahead of the engine until the received one is durable.
  const bool is_wanted =
      guards().take_wanted_snapshot && engine_->GetStatus().snapshot_wanted_by != RaftId();
  if (snapshotting_.IsDue(applied_, is_wanted)) {
    snapshotting_.Start({applied_, applied_term_, configuration_});
  }
}

void RaftCore::Impl::OnOwnSnapshot(const Snapshotting::Durable& durable) {
  if (!is_running()) return;
  engine_->Compact(durable.meta, durable.compact_to);
  if (durable.compact_to > LogIndex()) environment_.log.Compact(durable.compact_to);
  snapshotting_.OnCompacted();
  Drive();
}

}  // namespace almanac::consensus::raft
