// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What RaftCore is made of. The loop itself is in ready_loop.cc, the entrances are in raft_core.cc.
//
// Layer: consensus/raft; private to RaftCore.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"
#include "consensus/raft/apply_queue.h"
#include "consensus/raft/engine_handle.h"
#include "consensus/raft/large_appends.h"
#include "consensus/raft/membership.h"
#include "consensus/raft/proposals.h"
#include "consensus/raft/raft_core.h"
#include "consensus/raft/reads.h"
#include "consensus/raft/snapshotting.h"
#include "consensus/raft/transfer.h"
#include "consensus/raft/write_queue.h"

namespace almanac::consensus::raft {

/// Entrances call one of the pieces or the engine, then Drive(). Drive() does not nest: a callback
/// that comes back in, or a log that completes inside the call, leaves its work to the loop that
/// runs already.
class RaftCore::Impl {
 public:
  Impl(const RaftCoreOptions& options, const RaftCoreEnvironment& environment);

  /// Restores the newest snapshot, then gives the engine what the log holds.
  [[nodiscard]] Status Start(RecoveredLog recovered);

  void Tick();
  [[nodiscard]] std::uint32_t quiet_ticks() const;
  FrameVerdict OnFrame(RaftId from, std::string_view message, Burst burst);
  void OnFrameProgress(RaftId from);
  FrameVerdict OnSnapshotReceived(RaftId from, std::string_view message, const SnapshotMeta& meta);
  void OnPeerUnreachable(RaftId peer);
  void OnPeerGone(RaftId peer);
  void OnSnapshotSent(RaftId peer, bool ok);
  void Propose(std::string payload, ProposeDone done);
  void Pump();
  [[nodiscard]] bool has_untold_commit() const { return has_untold_commit_; }
  void TellCommit();
  void ReadBarrier(StatusDone done);
  void Change(ChangeKind kind, RaftId id, StatusDone done);
  void TransferLeadership(RaftId target, StatusDone done);
  void SetTieBreakers(const std::set<RaftId>& members) { engine_->SetTieBreakers(members); }
  void Campaign();
  void RequestSnapshot();
  void Stop();
  [[nodiscard]] Leadership leadership() const { return leadership_; }
  [[nodiscard]] MemberStatus status() const;

 private:
  // ready_loop.cc
  void Drive();
  void RunLarge(const std::function<void()>& engine_call);
  [[nodiscard]] std::optional<EngineReady> TakeReady();
  void Handle(EngineReady ready);
  /// `owner` is the handle of their Ready.
  void Send(std::span<const OutgoingMessage> messages, const std::shared_ptr<void>& owner);
  void SendSnapshot(const OutgoingMessage& message);
  void SendHeartbeatResponses(EngineReady& ready);
  void Install(const SnapshotMeta& received);
  void OnInstalled(const SnapshotMeta& meta, const Status& status);
  void NoteUntoldCommit(const EngineReady& ready);
  void Write(EngineReady ready);
  /// Applies what needs no waiting, and completes the reads that it satisfies.
  void ApplyQueued();
  void ApplyAndDrive();
  void ApplyRaftEntry(const EntryView& entry);
  void TellApplied(LogIndex index);
  void ApplyBatch(std::span<const CommittedEntry> batch, const std::function<void()>& apply);
  void ApplyConfiguration(const EntryView& entry);
  void OnDurable(EngineReady& ready);
  /// True if something changed.
  bool FollowLeadership();
  void MaybeSnapshot();
  void OnOwnSnapshot(const Snapshotting::Durable& durable);

  // raft_core.cc
  [[nodiscard]] Result<std::unique_ptr<SnapshotReader>> OpenSnapshot(const SnapshotMeta& meta);
  [[nodiscard]] Status Restore(const SnapshotMeta& meta);
  void OnRestored(const SnapshotMeta& meta);
  FrameVerdict Step(RaftId from, std::string_view message, const SnapshotMeta* snapshot);
  [[nodiscard]] Error WhyIsolated() const;
  void LeaveJointConfiguration();
  void FailPending(const Error& proposed, const Error& rest);
  void Die(Error why);
  /// Neither stopped nor dead.
  [[nodiscard]] bool is_running() const { return !has_ended_; }
  /// The disk is full or hangs: this member neither sends nor hears until its writes go through
  /// (trap 12).
  [[nodiscard]] bool is_isolated() const;
  [[nodiscard]] const GuardSwitches& guards() const { return options_.guards; }

  const RaftCoreOptions options_;
  const RaftCoreEnvironment environment_;
  std::unique_ptr<EngineHandle> engine_;
  WriteQueue writes_;
  ApplyQueue applies_;
  Proposals proposals_;
  ReadBarriers reads_;
  Membership membership_;
  LeadershipTransfer transfer_;
  Snapshotting snapshotting_;
  LeaderEcho echo_;
  RepeatFilter repeats_;
  /// The last heartbeat, or response to one, that each peer was sent under this leadership.
  std::map<RaftId, std::string> last_beats_;
  bool has_large_proposal_ = false;  ///< The next Ready encodes it for each follower.

  /// What the state machine has; runs ahead of the engine's applied index only while a received
  /// snapshot becomes durable.
  LogIndex applied_;
  Term applied_term_;
  Term durable_term_;  ///< Of the last hard state that is on disk.
  Configuration configuration_;
  Leadership leadership_;
  std::uint64_t ticks_ = 0;
  /// The commit index is sampled once in each election timeout. These are the last two samples.
  std::optional<LogIndex> sampled_commit_;
  std::optional<LogIndex> earlier_commit_;
  /// Committed under this leader, and in no message to the others so far.
  bool has_untold_commit_ = false;
  Burst burst_ = Burst::kEnds;  ///< Of the frame that is being handled.
  bool is_driving_ = false;
  bool has_ended_ = false;
};

}  // namespace almanac::consensus::raft
