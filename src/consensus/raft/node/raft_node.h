// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A live member: the raft loop with its thread, behind the seam that the rest of the system knows.
//
// Layer: consensus/raft/node.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "base/clock.h"
#include "base/os/event_loop.h"
#include "base/os/file_system.h"
#include "base/os/thread.h"
#include "base/random.h"
#include "consensus/consensus.h"
#include "consensus/measurements.h"
#include "consensus/raft/transport/peer_identity.h"
#include "consensus/raft/transport/peer_listener.h"
#include "consensus/state_machine.h"

namespace almanac::consensus::raft {

class Inbox;
class MemberLoop;
class PublishedStatus;

struct RaftNodeOptions {
  RaftId self;
  GroupId group;
  /// Exists; what is below it is this class's (member_files.h).
  std::string directory;
  /// A tick is a twentieth of it (contracts 27).
  Duration election_timeout = std::chrono::seconds(1);
  std::uint64_t snapshot_log_bytes = 16 * 1024 * 1024;
  std::uint64_t trailing_entries = 10240;
  /// Where peers listen, as far as it is known at start.
  std::map<RaftId, std::string> peers;
  bool is_tie_breaker = false;
};

/// Borrowed for the node's lifetime. `random` is thread-safe.
struct RaftNodeEnvironment {
  const Clock& clock;
  Random& random;
  FileSystem& files;
  /// Snapshot and log files, and long applies.
  WorkerPool& workers;
  /// Look-ups of peers' names: where name servers are silent, each takes long, and files can't
  /// wait.
  WorkerPool& names;
  PeerListener& listener;
  StateMachine& state_machine;
  /// Who may connect, beyond knowing secret and group. On the raft loop.
  HandshakePolicy policy;
  /// The member can't go on: stop the process with this reason. On the raft loop, at most once.
  std::function<void(Error)> on_fatal;
  /// A peer refuses us; kRemovedMember, authenticated, is how a removed member learns that it is
  /// out. On the raft loop, again with each attempt. Optional.
  std::function<void(RaftId, const Refusal&)> on_refused;
  /// What is counted; null: nobody looks.
  Measurements* measurements = nullptr;
};

struct StopOptions {
  /// A leader first hands over (contracts 35), for at most until `deadline`.
  bool hands_over = false;
  Deadline deadline;
};

/// Thread-safe. A process may start and stop one node after the other with the same listener.
class RaftNode final : public Consensus {
 public:
  /// Returns when the files are read and the state machine is restored. kCorrupt, kPrecondition and
  /// the like with the reason where that fails.
  [[nodiscard]] static Result<std::unique_ptr<RaftNode>> Start(
      const RaftNodeOptions& options, const RaftNodeEnvironment& environment);
  /// Stops without handing over if nobody stopped it before. Not on the raft loop.
  ~RaftNode() override;
  RaftNode(const RaftNode&) = delete;
  RaftNode& operator=(const RaftNode&) = delete;

  /// Completes every callback, on the raft loop, and ends the thread. Later calls complete at once,
  /// on the caller's thread, with kClosed. Idempotent; not on the raft loop, and not from two
  /// threads at once.
  void Stop(const StopOptions& options);

  void Propose(std::string payload, ProposeDone done) override;
  void ReadBarrier(StatusDone done) override;
  void AddLearner(RaftId id, StatusDone done) override;
  void Promote(RaftId id, StatusDone done) override;
  void RemoveMember(RaftId id, StatusDone done) override;
  void TransferLeadership(RaftId target, StatusDone done) override;
  void SetPeerAddresses(std::map<RaftId, std::string> addresses) override;
  void SetTieBreakers(const std::set<RaftId>& members) override;
  [[nodiscard]] Leadership leadership() const override;
  [[nodiscard]] MemberStatus status() const override;

  /// Tries to become leader at once: the first member of a new group needn't wait for an election
  /// timeout.
  void Campaign();
  /// Takes a snapshot now, if none is being written.
  void RequestSnapshot();

  /// The raft loop, for work that must see the state machine between two entries.
  [[nodiscard]] Executor& executor() { return *loop_; }

 private:
  RaftNode(const RaftNodeOptions& options, const RaftNodeEnvironment& environment,
           std::shared_ptr<EventLoop> loop);
  void Run(const std::function<void(Status)>& started);
  void Request(std::function<void(MemberLoop&, StatusDone)> run, StatusDone done);
  /// `waiting` is a WaitingRequest or a WaitingProposal.
  template <typename Waiting>
  void Submit(Waiting waiting, Error (*too_many)());
  /// The same, but a loop that hangs in its disk gets nothing more to answer.
  template <typename Waiting>
  void SubmitUnlessStalled(Waiting waiting, Error (*too_many)());
  void HandOver(Deadline deadline);

  const RaftNodeOptions options_;
  const RaftNodeEnvironment environment_;
  const std::shared_ptr<EventLoop> loop_;
  const std::unique_ptr<Inbox> inbox_;
  const std::unique_ptr<PublishedStatus> published_;
  std::unique_ptr<Thread> thread_;  ///< Null once stopped.
};

}  // namespace almanac::consensus::raft
