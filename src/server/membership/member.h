// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// This node as a member of the group, or of none: its life cycle, and what it knows of the group.
//
// Layer: server/membership. new -> (bootstrap | enlisted: joining -> voter: member) -> removed ->
// enlisted again.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/os/thread.h"
#include "base/os/waiting.h"
#include "base/random.h"
#include "server/membership/call_watch.h"
#include "server/membership/catch_up.h"
#include "server/membership/errand.h"
#include "server/membership/group_roster.h"
#include "server/membership/peer/peer_api.h"
#include "server/membership/replica.h"
#include "store/meta_directory.h"
#include "store/node_file.h"
#include "store/store.h"

namespace almanac::server {

struct MemberOptions {
  std::string http_address;  ///< As others reach this node.
  std::string raft_address;
  bool single_server = false;
  /// The join list, HTTP addresses: whom this node asks to be added by, and where nobody else that
  /// is known is left.
  std::vector<std::string> join = {};
  /// How long a server with an empty directory waits for a cluster to call it.
  Duration bootstrap_delay = {};
};

inline constexpr std::string_view kCalledText =
    "an existing cluster expects a member at this server's address, so this server does not "
    "bootstrap a new one. That cluster's leader re-admits it if the cluster has a quorum and the "
    "secrets match; without a quorum, run `influxd-meta recover` on a server that has its state";
inline constexpr std::string_view kSupersededText =
    "this meta directory is superseded: the server was re-admitted with an empty directory under a "
    "new raft id. Nothing was deleted. Stop this server and start it on its current directory, or "
    "move this directory aside and start it on an empty one";

/// Everything around a member, borrowed for its life.
struct MemberEnvironment {
  store::Store& store;
  ReplicaFactory& replicas;
  store::MetaDirectory& directory;
  store::NodeFile& file;
  PeerApi& peers;
  WorkerPool& pool;
  const Clock& clock;
  Random& random;
};

using store::NodeIdentity;
using store::NodeState;

/// Why a peer's handshake is refused.
struct HandshakeRefusal {
  enum class Reason {
    kNotJoined,  ///< This node belongs to no group.
    kRemoved,    ///< That peer was a member, and is out.
  };
  Reason reason;
  std::string text;
};

/// Thread-safe. Life-cycle calls (Start, Bootstrap, Enlist, Retire, Stop) block and are serialized;
/// call them from worker threads. Nobody may act on a node that doesn't know yet what it is, or
/// that ends: before Start() has succeeded they answer kUnavailable, after Stop() kClosed. The
/// other calls never block.
class Member {
 public:
  Member(MemberOptions options, const MemberEnvironment& environment);
  ~Member();
  Member(const Member&) = delete;
  Member& operator=(const Member&) = delete;

  /// Reads what this node is from node.json: before anybody may ask. Start() does it where it was
  /// not done.
  [[nodiscard]] Status Load();
  /// Resumes from what is on disk: a member or a node that was joining starts its replica; a new
  /// single server without a bootstrap delay bootstraps. kPrecondition with the way back where the
  /// Raft state of a member is missing (contracts 14).
  [[nodiscard]] Status Start();
  /// A new single server bootstraps once no cluster expects it; any other node does nothing. Blocks
  /// until then, or until it is enlisted. `on_expected` runs, repeatedly, once the delay has shown
  /// that it must not bootstrap now. kClosed at once when this node stops.
  [[nodiscard]] Status BootstrapSingleServer(const std::function<void()>& on_expected);
  /// A single server names itself in the metadata, which waits for it to lead; any other node, and
  /// one that has got company meanwhile, does nothing. Blocks; kUnavailable at the deadline,
  /// kClosed at once when this node stops.
  [[nodiscard]] Status RegisterSingleServer(Deadline deadline);
  /// Founds a group with this node as its only voter. kPrecondition unless new or removed.
  [[nodiscard]] Status Bootstrap();
  /// Does what this step of a join asks of this node: see EnlistStep. kPrecondition, with the
  /// reason, where it can't be added now; a member never gives its place up by this. Repeatable.
  [[nodiscard]] Status Enlist(const EnlistRequest& request);
  /// Leaves for good: wipes Raft state, serves the empty state, and keeps a tombstone; a learner,
  /// never quite in, is new again. The caller has made sure that the group knows (contracts 19), or
  /// that there is none but this node. Nothing happens unless this node is `who` still: it may have
  /// retired, and have been enlisted again, or have founded another group, where raft ids start
  /// anew. May be repeated after an error; a wipe that failed is repeated by Tick().
  [[nodiscard]] Status Retire(const ReplicaIdentity& who);
  /// Ends the replica, leadership handed over first. From now on nothing starts another one.
  void Stop(Deadline deadline);
  [[nodiscard]] bool is_stopping() const { return is_stopping_.load(); }
  /// A few times a second: reports moved addresses, updates node.json, repeats what failed.
  void Tick();

  /// While set, /status of an unjoined node names itself as leader, so that two nodes told to join
  /// each other at once notice (contracts 16). False if the node isn't unjoined, has claimed
  /// already, is reserved by another one that is about to add it, has not started, or stops.
  [[nodiscard]] bool ClaimLeadership();
  void UndoClaim();

  /// Start() has succeeded: the replica, if any, is there.
  [[nodiscard]] bool has_started() const;
  [[nodiscard]] NodeIdentity identity() const;
  [[nodiscard]] const MemberOptions& options() const { return options_; }
  [[nodiscard]] consensus::Leadership leadership() const { return roster_.leadership(); }
  [[nodiscard]] consensus::Configuration configuration() const { return roster_.configuration(); }
  [[nodiscard]] bool IsUnjoined() const;
  /// The group that this node belongs to; nothing while unjoined.
  [[nodiscard]] std::optional<GroupId> group() const;
  /// The leader's addresses from the member records; empty if there is no leader, or it has no
  /// record here yet. While this node leads, or a claim stands: this node's own.
  [[nodiscard]] MemberAddress LeaderAddress() const;
  [[nodiscard]] const GroupRoster& roster() const { return roster_; }
  /// Whether local reads may be answered: see contracts 34.
  enum class Readability { kFresh, kStale, kNotYet };
  [[nodiscard]] Readability readability() const;

  /// Whether this server may count as up. Anything but kSettled fails /ping.
  [[nodiscard]] Standing standing() const;
  /// Runs `task` once standing() is not kListening, or this node stops. `task` must not block.
  void AfterListening(std::function<void()> task);
  /// A member of some cluster dialled this server's Raft port while no replica ran.
  void OnCalled(bool has_proved_secret);
  /// A data node has asked this empty server for metadata, so it belongs to an existing cluster.
  void OnPolledByDataNode();
  /// The result of the latest survey of the join list.
  void SetJoinList(JoinList found);
  /// The leader reports that `who` was replaced by a re-admission. The files stay as they are.
  void MarkSuperseded(const ReplicaIdentity& who);
  /// kPrecondition while an existing cluster expects this empty server, or may be about to call it.
  [[nodiscard]] Status CheckMayBootstrap() const;

  /// Why the join list has not brought this node into a cluster yet; empty: no attempt has failed.
  [[nodiscard]] std::string join_problem() const;
  void SetJoinProblem(std::string problem);

  /// See GroupRoster.
  void HearAddress(const MemberAddress& member) { roster_.HearAddress(member); }

  /// Whether a peer may talk Raft to this node; nothing: it may. Called by the transport.
  [[nodiscard]] std::optional<HandshakeRefusal> CheckPeer(RaftId peer) const;

 private:
  /// The last report of this node's addresses that the cluster answered.
  struct Reported {
    Term term;
    model::Ref<model::MemberList> records;  ///< This node's, when it asked.
    std::string leader_address;             ///< The leader's Raft address in the answer.
  };

  /// The caller holds mutex_.
  [[nodiscard]] Status CheckMayBootstrapLocked() const;
  /// `self` votes, and the identity that it replaced, if any, is off the record.
  [[nodiscard]] bool HasPlace(RaftId self) const;
  void RunAfterListening();
  [[nodiscard]] Status AnswerRecall(const EnlistRequest& request);
  [[nodiscard]] Status NoteListedLocked(const EnlistRequest& request);
  [[nodiscard]] Status StartReplicaLocked(const NodeIdentity& identity,
                                          std::map<RaftId, std::string> peers);
  /// Whether the life cycle may move: Start() is over, and Stop() has not begun.
  [[nodiscard]] Status CheckReady() const;
  [[nodiscard]] Status LoadLocked();
  [[nodiscard]] Status StartLocked();
  [[nodiscard]] Status RetireLocked(const ReplicaIdentity& who);
  /// Whether this node, once out of its group, begins as one that was never in it.
  [[nodiscard]] bool BeginsAnew(const NodeIdentity& identity) const;
  /// What is left to do behind the tombstone, now or after a crash.
  [[nodiscard]] Status FinishLeavingLocked();
  [[nodiscard]] Status BootstrapLocked();
  [[nodiscard]] bool NameItself();
  [[nodiscard]] Status Reserve(const EnlistRequest& request);
  [[nodiscard]] Status Promise(const EnlistRequest& request);
  void Release(const std::string& caller);
  [[nodiscard]] Status BecomeLearnerLocked(const EnlistRequest& request);
  /// The caller has seen that everything is here; what start-up would miss is looked at once more.
  [[nodiscard]] Status BecomeMemberLocked(const EnlistRequest& request);
  [[nodiscard]] bool IsReservedLocked() const { return clock_.Now() < reserved_until_; }
  void StopReplicaLocked(Deadline deadline);
  [[nodiscard]] Status SaveLocked(NodeIdentity identity);
  /// Never the Raft state of a member: node.json, as it is on disk now, decides; without one, what
  /// the state itself says.
  [[nodiscard]] Status WipeLocked();
  /// On a worker.
  void Run(Errand& errand, std::function<void()> work);
  void RetryWipe(const ReplicaIdentity& who);
  [[nodiscard]] NodeIdentity WantedIdentity() const;
  void RefreshIdentity();
  [[nodiscard]] bool NeedsReport(Instant now) const;
  void ReportAddresses();
  void FinishReport(const Status& told, Reported reported, bool has_moved);
  /// `began`: which replica wants to know.
  void AskHowFar(Instant began);

  const MemberOptions options_;
  store::Store& store_;
  ReplicaFactory& replicas_;
  store::MetaDirectory& directory_;
  store::NodeFile& file_;
  PeerApi& peers_;
  WorkerPool& pool_;
  const Clock& clock_;
  Random& random_;

  GroupRoster roster_;

  WaitableMutex
      lifecycle_;  ///< Serializes life-cycle calls; held while they block. Never taken on a loop.
  std::unique_ptr<Replica> replica_;
  std::atomic<std::size_t> report_turn_{0};  ///< Each report begins with another member.

  std::atomic<bool> is_stopping_{false};  ///< Set before lifecycle_ is taken: ends what waits.

  std::string
      refresh_failure_;       ///< Why node.json could not be written last; of one task at a time.
  mutable std::mutex mutex_;  ///< Leaf: guards what follows; nothing is called under it.
  bool has_loaded_ = false;
  bool has_started_ = false;
  bool is_wipe_due_ = false;  ///< The tombstone is written; Raft state could not be deleted.
  Errand wipe_;
  NodeIdentity identity_;
  Instant replica_since_{};
  mutable CatchUp catch_up_;  ///< Of the replica that runs.
  Errand question_;           ///< To the leader, how far the group is.
  CallWatch calls_;
  Instant has_data_nodes_until_{};
  JoinList join_list_;
  std::vector<std::function<void()>> after_listening_;
  bool is_superseded_ = false;
  bool claimed_ = false;
  std::string reserved_by_;  ///< Raft address of a node that is about to add this one.
  Instant reserved_until_{};
  /// Raft address of the only one that this node helps to found a cluster by a join list.
  std::string promised_to_;
  std::string join_problem_;
  Errand refresh_;
  Errand report_;
  Reported reported_;
  std::string report_problem_;  ///< Why the last report failed; empty: it did not.
  Instant next_complaint_{};    ///< For the same problem.
  Instant leader_seen_{};       ///< When a leader was known last; replica start counts as seen.
};

}  // namespace almanac::server
