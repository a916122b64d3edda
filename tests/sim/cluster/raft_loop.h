// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// One simulated raft loop: what RaftNode is in a process, with turns that are events and a disk
// that takes virtual time.
//
// Layer: tests/sim.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "consensus/consensus.h"
#include "consensus/raft/node/commit_news.h"
#include "consensus/raft/node/member_files.h"
#include "consensus/raft/node/tick_schedule.h"
#include "consensus/raft/node/turn_log.h"
#include "consensus/raft/peer_transport.h"
#include "consensus/raft/raft_core.h"
#include "sim_replica.h"

namespace almanac::testing::sim {

/// Confined to the world's thread. As in a process, what is asked of it happens in its next turn,
/// and a turn that writes holds up the next one.
class RaftLoop final : public consensus::Consensus, public std::enable_shared_from_this<RaftLoop> {
 public:
  RaftLoop(SimReplicas& owner, const server::ReplicaIdentity& identity,
           consensus::StateMachine& state_machine, std::map<RaftId, std::string> peers);
  ~RaftLoop() override;

  [[nodiscard]] Status Open();
  /// Completes what waits. Idempotent.
  void Stop();
  /// The connections with the peer at `address` have closed, and a new one was refused.
  void OnPortClosed(const std::string& address);

  // consensus::Consensus.
  void Propose(std::string payload, consensus::ProposeDone done) override;
  void ReadBarrier(consensus::StatusDone done) override;
  void AddLearner(RaftId id, consensus::StatusDone done) override;
  void Promote(RaftId id, consensus::StatusDone done) override;
  void RemoveMember(RaftId id, consensus::StatusDone done) override;
  void TransferLeadership(RaftId target, consensus::StatusDone done) override;
  void SetPeerAddresses(std::map<RaftId, std::string> addresses) override;
  void SetTieBreakers(const std::set<RaftId>& members) override;
  [[nodiscard]] consensus::Leadership leadership() const override { return status_.leadership; }
  [[nodiscard]] consensus::MemberStatus status() const override { return status_; }

 private:
  class Transport;
  class Background;
  class Observed;
  struct SentSnapshot;
  using Call = std::function<void(consensus::raft::RaftCore&)>;
  using Refuse = std::function<void(Error)>;
  struct Asked {
    Call call;
    Refuse refuse;  ///< Where there is no turn any more; may be empty.
  };

  /// Runs in the next turn.
  void Post(Call call, Refuse refuse = {});
  void ScheduleTurn();
  void Turn();
  void Tick(std::uint32_t count);
  void WakeForTicks();
  void TellCommitInTime();
  void BeforeBlocking();
  void SendQueued();
  void SendFrame(RaftId to, const std::string& message);
  void SendSnapshot(RaftId to, const std::string& message,
                    const consensus::raft::SnapshotMeta& meta);
  /// A frame has come; the answer tells why it was refused.
  void OnFrame(const PeerFrame& frame, SimReplicas& sender);
  [[nodiscard]] bool Admit(const PeerFrame& frame, SimReplicas& sender);
  void OnSnapshot(const PeerFrame& frame, const consensus::raft::SnapshotMeta& meta,
                  const std::string& state, const std::shared_ptr<SentSnapshot>& sent);
  void OnRefused(RaftId peer, const server::HandshakeRefusal& refusal);
  void Unreachable(RaftId peer);
  void CheckVerdict(consensus::raft::FrameVerdict verdict, RaftId from);
  [[nodiscard]] SimWorld& world() const { return owner_.world_.world; }
  [[nodiscard]] bool is_over() const { return is_stopped_ || owner_.is_dead_; }
  /// `task`, unless this loop is over by then.
  [[nodiscard]] Task WhileAlive(std::function<void(RaftLoop&)> task);

  SimReplicas& owner_;
  const server::ReplicaIdentity identity_;
  consensus::StateMachine& state_machine_;
  std::map<RaftId, std::string> peers_;
  consensus::raft::MemberFiles files_;
  std::unique_ptr<consensus::raft::TurnLog> log_;
  std::unique_ptr<Transport> transport_;
  std::unique_ptr<consensus::raft::BackgroundRunner> background_;
  std::unique_ptr<Observed> observed_;
  std::unique_ptr<consensus::raft::RaftCore> core_;
  consensus::MemberStatus status_;
  std::vector<Asked> waiting_;
  std::vector<std::pair<RaftId, std::string>> outgoing_;
  std::map<RaftId, Instant> refused_;  ///< When each peer last did.
  Instant busy_until_{};
  consensus::raft::TickSchedule ticks_;
  Instant wakes_at_{};  ///< For ticks; an event for another time was cancelled.
  consensus::raft::CommitNews commit_news_;
  consensus::raft::Burst burst_{};  ///< Whether this turn has more behind the call that runs.
  bool is_turn_due_ = false;
  bool is_stopped_ = false;
};

}  // namespace almanac::testing::sim
