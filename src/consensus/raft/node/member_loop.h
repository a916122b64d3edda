// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Everything of a live member that belongs to the raft loop: the stepped core, its ticks, its peers
// and its files.
//
// Layer: consensus/raft/node; private to RaftNode.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "base/os/event_loop.h"
#include "consensus/measurements.h"
#include "consensus/raft/node/commit_news.h"
#include "consensus/raft/node/forwarding_state_machine.h"
#include "consensus/raft/node/heard_peers.h"
#include "consensus/raft/node/inbox.h"
#include "consensus/raft/node/measured_log.h"
#include "consensus/raft/node/member_files.h"
#include "consensus/raft/node/raft_node.h"
#include "consensus/raft/node/snapshot_room.h"
#include "consensus/raft/node/stall_watch.h"
#include "consensus/raft/node/tick_schedule.h"
#include "consensus/raft/node/turn_log.h"
#include "consensus/raft/raft_core.h"
#include "consensus/raft/transport/pool_runner.h"
#include "consensus/raft/transport/tcp_transport.h"

namespace almanac::consensus::raft {

/// What other threads may look at; renewed at the end of each turn, which a hung disk keeps from
/// coming. Thread-safe.
class PublishedStatus {
 public:
  [[nodiscard]] StallWatch& stall_watch() { return stall_watch_; }
  void Set(MemberStatus status) {
    const std::lock_guard lock(mutex_);
    status_ = std::move(status);
  }
  [[nodiscard]] MemberStatus status(Instant now) const {
    const bool is_stalled = stall_watch_.IsStalled(now);
    const std::lock_guard lock(mutex_);
    MemberStatus status = status_;
    status.is_disk_stalled |= is_stalled;
    status.leadership.is_serving &= !is_stalled;
    return status;
  }
  [[nodiscard]] Leadership leadership(Instant now) const {
    const bool is_stalled = stall_watch_.IsStalled(now);
    const std::lock_guard lock(mutex_);
    Leadership leadership = status_.leadership;
    leadership.is_serving &= !is_stalled;
    return leadership;
  }

 private:
  StallWatch stall_watch_;
  mutable std::mutex mutex_;
  MemberStatus status_;  ///< Guarded by mutex_.
};

/// Confined to the raft loop, its making and its end included.
class MemberLoop final : private TransportEvents {
 public:
  /// Opens the files, starts the core and takes over the listener's connections. `inbox` and
  /// `published` outlive it.
  [[nodiscard]] static Result<std::unique_ptr<MemberLoop>> Open(
      const RaftNodeOptions& options, const RaftNodeEnvironment& environment,
      std::shared_ptr<EventLoop> loop, Inbox& inbox, PublishedStatus& published);
  ~MemberLoop() override;
  MemberLoop(const MemberLoop&) = delete;
  MemberLoop& operator=(const MemberLoop&) = delete;

  [[nodiscard]] RaftCore& core() { return *core_; }
  void SetPeerAddresses(const std::map<RaftId, std::string>& addresses) {
    transport_->SetPeerAddresses(addresses);
  }

  /// Completes everything that waits and ends the loop once the background has nothing of this
  /// member's any more.
  void BeginStop();

 private:
  MemberLoop(const RaftNodeOptions& options, const RaftNodeEnvironment& environment,
             std::shared_ptr<EventLoop> loop, Inbox& inbox, PublishedStatus& published);
  [[nodiscard]] Status Start();
  [[nodiscard]] MemberFileOptions FileOptions() const;
  [[nodiscard]] RaftCoreOptions CoreOptions() const;
  void Tick(std::uint32_t count);
  void WakeForTicks();
  void OnTurnEnd();
  void Publish();
  void TakeInbox();
  void SendBeforeApply(bool is_long);
  void TellCommitInTime();
  void SendQueued();

  // TransportEvents.
  [[nodiscard]] std::optional<Refusal> Admit(RaftId peer) override;
  [[nodiscard]] FrameVerdict OnFrame(RaftId from, std::string_view message, Burst burst) override;
  void OnFrameProgress(RaftId from) override;
  [[nodiscard]] FrameVerdict OnSnapshotReceived(RaftId from, std::string_view message,
                                                const SnapshotMeta& meta) override;
  void OnSnapshotNotKept(RaftId from, const Error& why) override;
  void OnPeerUnreachable(RaftId peer) override;
  void OnPeerGone(RaftId peer) override;
  void OnSnapshotSent(RaftId peer, const Status& outcome) override;
  void OnRefused(RaftId peer, const Refusal& refusal) override;

  const RaftNodeOptions options_;
  const RaftNodeEnvironment environment_;
  const std::shared_ptr<EventLoop> loop_;
  Inbox& inbox_;
  PublishedStatus& published_;
  Measurements own_measurements_;  ///< Where the environment has none.
  Measurements& measurements_;
  MemberFiles files_;
  PoolRunner background_;
  std::unique_ptr<TcpTransport> transport_;
  std::unique_ptr<MeasuredLog> measured_log_;  ///< Over the one of files_.
  std::unique_ptr<TurnLog> log_;               ///< Over that one.
  ForwardingStateMachine state_machine_;
  std::unique_ptr<RaftCore> core_;
  Inbox::Batch batch_;                 ///< Kept for its capacity.
  std::optional<TickSchedule> ticks_;  ///< From when the core is there.
  EventLoop::TimerId tick_timer_;
  SnapshotRoom snapshot_room_;
  HeardPeers heard_peers_;
  CommitNews commit_news_;
  bool is_telling_due_ = false;             ///< A timer runs for commit_news_.
  std::map<RaftId, RefusalCode> refusals_;  ///< The last that each peer gave, as it was logged.
  bool is_stopping_ = false;
};

}  // namespace almanac::consensus::raft
