// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The adapter over the engine, stepped from outside: no threads, clocks, sockets or files of its
// own, so that the simulator and the live node run the same code.
//
// Layer: consensus/raft; the only folder that knows the engine.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>

#include "base/error.h"
#include "consensus/consensus.h"
#include "consensus/measurements.h"
#include "consensus/raft/guard_switches.h"
#include "consensus/raft/log_storage.h"
#include "consensus/raft/peer_transport.h"
#include "consensus/raft/snapshot_store.h"
#include "consensus/state_machine.h"

namespace almanac::consensus::raft {

/// Contracts 27: a tick is a twentieth of the election timeout.
inline constexpr std::uint32_t kElectionTicks = 20;
inline constexpr std::uint32_t kHeartbeatTicks = 2;
/// A tie-breaker campaigns this much later than other voters after an election timeout, and half as
/// much later after OnPeerGone(). It grants its vote as early as they do.
inline constexpr std::uint32_t kTieBreakerDelayTicks = kElectionTicks;

/// How much the engine puts into one message, one Ready and its pipelines.
struct EngineLimits {
  std::uint64_t message_bytes_max = 1024 * 1024;
  std::uint64_t committed_bytes_per_ready_max = 16 * 1024 * 1024;
  /// Proposed, but not committed; more is kExhausted.
  std::uint64_t uncommitted_bytes_max = 64 * 1024 * 1024;
  /// Appends to one peer that are not acknowledged yet.
  std::uint32_t inflight_messages_max = 256;
};

struct RaftCoreOptions {
  RaftId self;
  /// Seeds the engine's election timeouts; drawn once per start from the injected randomness.
  std::uint64_t seed = 0;
  /// Makes ReadIndex contexts unique over restarts (engine trap 2): random, fresh at each start.
  std::uint64_t boot_nonce = 0;
  /// A snapshot is taken when the log exceeds max(this, 2 x the last snapshot) bytes.
  std::uint64_t snapshot_log_bytes = 16 * 1024 * 1024;
  /// Entries kept behind a snapshot, so that a slow follower needs no snapshot.
  std::uint64_t trailing_entries = 10240;
  std::size_t proposals_pending_max = 65536;
  std::size_t proposal_bytes_pending_max = 64 * 1024 * 1024;
  EngineLimits limits;
  /// A leader tells the others of a commit with the next entries, or when the loop calls
  /// TellCommit(): one message and its answer less for each command of who sends one at a time.
  bool holds_commits_back = false;
  bool is_tie_breaker = false;
  /// Constants, except in the build that tests them.
  [[no_unique_address]] GuardSwitches guards;
};

/// Before trying again to give work to a BackgroundRunner that could not take it.
inline constexpr std::chrono::milliseconds kBackgroundBusyPause{20};

/// Runs blocking work (writing a snapshot, a long apply) somewhere, and the continuation back on
/// the raft loop.
class BackgroundRunner {
 public:
  virtual ~BackgroundRunner() = default;
  /// `work` runs off the loop; `then` on the loop, with its result. False if it can't be taken now.
  [[nodiscard]] virtual bool Run(std::function<Status()> work,
                                 std::function<void(Status)> then) = 0;
};

/// Everything outside, borrowed for the core's lifetime.
struct RaftCoreEnvironment {
  LogStorage& log;
  SnapshotStore& snapshots;
  PeerTransport& transport;
  StateMachine& state_machine;
  BackgroundRunner& background;
  /// The member can't go on (log lost, a failed write, a snapshot that can't be restored): the
  /// owner stops the process with this reason. Called at most once; the core does nothing any more
  /// afterwards.
  std::function<void(Error)> on_fatal;
  /// Null: nobody counts.
  Measurements* measurements = nullptr;
  /// Runs `work` on another thread and returns when it has ended. Until then it calls `pulse` about
  /// once per heartbeat interval, and sends what that has queued. Null: `work` runs on the loop.
  std::function<void(const std::function<void()>& work, const std::function<void()>& pulse)>
      run_with_pulse = nullptr;
};

/// What a frame from a peer made of the connection that brought it.
enum class FrameVerdict { kAccepted, kIgnored, kDropConnection };

/// Whether more has arrived behind a frame. Appends that have piled up are one write to the disk
/// (group commit); with one for each, a slow follower would never catch up.
enum class Burst { kEnds, kGoesOn };

/// Confined to the raft loop. Every entrance pumps the engine until it has nothing more to do
/// before it returns (except Propose and a burst of frames, which only collect: see Pump).
class RaftCore {
 public:
  /// Starts from what was recovered: the newest snapshot is restored into the state machine first
  /// (every member has one: bootstrap is a snapshot at index 1, engine trap 6), then the log.
  /// kCorrupt or kPrecondition with the reason where the pieces do not fit together. A member that
  /// joins has no snapshot and no entries, an empty configuration.
  [[nodiscard]] static Result<std::unique_ptr<RaftCore>> Create(
      const RaftCoreOptions& options, const RaftCoreEnvironment& environment,
      RecoveredLog recovered);
  ~RaftCore();
  RaftCore(const RaftCore&) = delete;
  RaftCore& operator=(const RaftCore&) = delete;

  /// One tick of the logical clock.
  void Tick();
  /// So many of the next ticks only count, unless another call comes first: nothing is sent, tried
  /// again or given up by them. A loop need not wake for those.
  [[nodiscard]] std::uint32_t quiet_ticks() const;
  /// A message from `from`, whose connection has proved to be that member's. While a burst goes on,
  /// what it brings is not written yet: with the burst's last frame, or by Pump() at the latest.
  FrameVerdict OnFrame(RaftId from, std::string_view message, Burst burst = Burst::kEnds);
  /// Bytes of a frame from `from` have arrived, and the frame is not complete yet.
  void OnFrameProgress(RaftId from);
  /// A snapshot from `from` is complete and durable in the snapshot store; `message` is what came
  /// behind it.
  FrameVerdict OnSnapshotReceived(RaftId from, std::string_view message, const SnapshotMeta& meta);
  void OnPeerUnreachable(RaftId peer);
  /// The connections with `peer` have closed, and its port refuses a new one. If it is this
  /// member's leader, the election starts early (decision 0054). It is safe if the peer is in fact
  /// alive.
  void OnPeerGone(RaftId peer);
  void OnSnapshotSent(RaftId peer, bool ok);

  /// Collects proposals; Pump() proposes all of them as one batch. Completion as Consensus::Propose
  /// says.
  void Propose(std::string payload, ProposeDone done);
  /// Writes and proposes what was collected, and drives the engine until it is quiet.
  void Pump();

  /// Whether the others still have to hear of a commit; false unless holds_commits_back.
  [[nodiscard]] bool has_untold_commit() const;
  /// Tells them now. To be called soon after a commit behind which no entries came: watchers of the
  /// other members wait for it.
  void TellCommit();

  void ReadBarrier(StatusDone done);
  void AddLearner(RaftId id, StatusDone done);
  void Promote(RaftId id, StatusDone done);
  void RemoveMember(RaftId id, StatusDone done);
  void TransferLeadership(RaftId target, StatusDone done);
  void SetTieBreakers(const std::set<RaftId>& members);
  /// Tries to become leader at once (a fresh bootstrap, tests). Ignored where that is not possible.
  void Campaign();
  /// Takes a snapshot now if none is being written.
  void RequestSnapshot();

  /// Fails everything that waits (kUnknownOutcome for what was proposed, kClosed for the rest); no
  /// calls afterwards.
  void Stop();

  [[nodiscard]] Leadership leadership() const;
  [[nodiscard]] MemberStatus status() const;

 private:
  class Impl;
  explicit RaftCore(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace almanac::consensus::raft
