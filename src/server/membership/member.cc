// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/membership/member.h"

#include <utility>

#include "base/limits.h"
#include "base/log.h"
#include "base/os/await.h"
#include "base/planted.h"
#include "server/membership/cluster_members.h"

namespace almanac::server {
namespace {

constexpr std::chrono::seconds kRegistrationTimeout{30};

}  // namespace

Member::Member(MemberOptions options, const MemberEnvironment& environment)
    : options_(std::move(options)),
      store_(environment.store),
      replicas_(environment.replicas),
      directory_(environment.directory),
      file_(environment.file),
      peers_(environment.peers),
      pool_(environment.pool),
      clock_(environment.clock),
      random_(environment.random),
      roster_(environment.store),
      calls_(options_.bootstrap_delay),
      join_list_(options_.join.empty() || options_.bootstrap_delay == Duration::zero()
                     ? JoinList::kHasNoCluster
                     : JoinList::kUnasked) {}

Member::~Member() { Stop(clock_.Now()); }

Status Member::CheckReady() const {
  if (is_stopping()) return Fail(ErrorCode::kClosed, "this node is stopping");
  if (!has_started()) return Fail(ErrorCode::kUnavailable, "this node is starting; try again");
  return {};
}

Status Member::Load() {
  const std::lock_guard lifecycle(lifecycle_);
  return LoadLocked();
}

Status Member::LoadLocked() {
  {
    const std::lock_guard lock(mutex_);
    if (has_loaded_) return {};
  }
  auto stored = file_.Load();
  if (!stored) return std::unexpected(stored.error());
  const std::lock_guard lock(mutex_);
  identity_ = stored->value_or(NodeIdentity{});
  has_loaded_ = true;
  return {};
}

Status Member::Start() {
  const std::lock_guard lifecycle(lifecycle_);
  if (is_stopping()) return Fail(ErrorCode::kClosed, "this node is stopping");
  if (const Status loaded = LoadLocked(); !loaded) return loaded;
  if (const Status started = StartLocked(); !started) return started;
  const std::lock_guard lock(mutex_);
  calls_.Begin(clock_.Now());
  has_started_ = true;
  return {};
}

Status Member::StartLocked() {
  const NodeIdentity loaded = identity();
  if (const Status fit = directory_.CheckStart(loaded); !fit) return fit;
  if (loaded.state == NodeState::kJoining || loaded.state == NodeState::kMember ||
      (PLANTED(RemovedStartsAgain) && loaded.state == NodeState::kRemoved))
    return StartReplicaLocked(loaded, {});
  // It may have ended between tombstone and wipe. After that it waits to be added again: an empty
  // group of its own would be taken for the cluster's state by data nodes that knew it.
  if (loaded.state == NodeState::kRemoved) {
    if (options_.single_server && !loaded.is_new_once_wiped) {
      log::Warn(
          "Ignoring -single-server because this server was removed from a cluster. Add it to a "
          "cluster, or empty its meta directory and restart it");
    }
    return FinishLeavingLocked();
  }
  const bool is_due = options_.single_server && options_.bootstrap_delay == Duration::zero();
  return is_due ? BootstrapLocked() : Status{};
}

Status Member::Bootstrap() {
  const std::lock_guard lifecycle(lifecycle_);
  if (const Status ready = CheckReady(); !ready) return ready;
  return BootstrapLocked();
}

Status Member::BootstrapLocked() {
  const NodeIdentity before = identity();
  if (before.state == NodeState::kJoining || before.state == NodeState::kMember) {
    return Fail(ErrorCode::kPrecondition, "this node is already in a cluster");
  }
  // Left over from a bootstrap that did not get as far as node.json: nothing was acknowledged from
  // it.
  if (const Status wiped = WipeLocked(); !wiped) return wiped;
  NodeIdentity identity{NodeState::kMember,   NodeId(), RaftId(1), {}, options_.http_address,
                        options_.raft_address};
  random_.Fill(std::as_writable_bytes(std::span(identity.group)));
  const auto cluster =
      model::FoundedCluster(identity.group, options_.http_address, options_.raft_address);
  const ReplicaIdentity replica{identity.group, identity.raft_id};
  // Raft state first, node.json second: a crash in between leaves a node that is still new.
  if (const Status written = replicas_.Bootstrap(replica, *store_.Capture(cluster)); !written)
    return written;
  if (const Status saved = SaveLocked(identity); !saved) return saved;
  log::Info("Bootstrapped a new cluster",
            {{"raft_id", identity.raft_id.value()}, {"raft", options_.raft_address}});
  return StartReplicaLocked(identity, {});
}

Status Member::Retire(const ReplicaIdentity& who) {
  {
    const std::lock_guard lifecycle(lifecycle_);
    const NodeIdentity before = identity();
    if (const Status retired = RetireLocked(who); !retired) return retired;
    if (before == identity()) return {};
  }
  return RegisterSingleServer(clock_.Now() + kRegistrationTimeout);
}

Status Member::RetireLocked(const ReplicaIdentity& who) {
  if (const Status ready = CheckReady(); !ready) return ready;
  NodeIdentity identity = this->identity();
  if (identity.state == NodeState::kNew || identity.group != who.group ||
      identity.raft_id != who.self) {
    return {};
  }
  if (identity.state != NodeState::kRemoved) {
    identity.is_new_once_wiped = BeginsAnew(identity);
    // The tombstone first: a crash in between must not leave a member without Raft state, and who
    // can't write it is a member still.
    identity.state = NodeState::kRemoved;
    if (const Status saved = SaveLocked(identity); !saved) {
      // It may be there all the same, and only not be durable: then nothing more may be promised.
      const auto stored = file_.Load();
      if (!stored || (*stored && (*stored)->state == NodeState::kRemoved)) {
        StopReplicaLocked(clock_.Now());
      }
      return saved;
    }
    StopReplicaLocked(clock_.Now());
    log::Info("Left the cluster", {{"raft_id", identity.raft_id.value()}});
  }
  // Whether or not the files can be deleted: what the group had is not served any more.
  store_.LeaveGroup();
  const Status done = FinishLeavingLocked();
  {
    const std::lock_guard lock(mutex_);
    is_wipe_due_ = !done;
  }
  return done;
}

bool Member::BeginsAnew(const NodeIdentity& identity) const {
  const consensus::Configuration configuration = this->configuration();
  // Alone in its group: nobody else takes this node for a member, so it may begin another one. Not
  // alone, a single server has an earlier life, in which it was removed: else it would not have
  // waited to be added.
  if (options_.single_server) return configuration.IsExactly(identity.raft_id);
  // Who never voted may still get itself into a group (contracts 17): a learner, which may have
  // been told that it is a member, and then been taken out by the next leader.
  if (identity.state == NodeState::kJoining) return true;
  // The node id is recorded only for a voter, and before its join is reported as done.
  return !configuration.HasVoter(identity.raft_id) && identity.node_id == NodeId();
}

Status Member::FinishLeavingLocked() {
  if (!PLANTED(RemovedKeepsFiles)) {
    if (const Status wiped = WipeLocked(); !wiped) return wiped;
  }
  if (!identity().is_new_once_wiped) return {};
  if (options_.single_server) return BootstrapLocked();
  {
    // An interrupted re-admission ends here, and the cluster calls again.
    const std::lock_guard lock(mutex_);
    calls_.Forget();
    calls_.Begin(clock_.Now());
  }
  return SaveLocked(NodeIdentity{});
}

void Member::Stop(Deadline deadline) {
  is_stopping_.store(true);
  RunAfterListening();
  const std::lock_guard lifecycle(lifecycle_);
  // A voter must not be found as one that is still joining: such a node starts without its files.
  if (const NodeIdentity wanted = WantedIdentity(); !(wanted == identity())) {
    if (const Status saved = SaveLocked(wanted); !saved)
      log::Failure("Cannot update node.json", {{"error", saved.error().message}});
  }
  StopReplicaLocked(deadline);
  // Nobody waits for its end any more.
  const std::lock_guard lock(mutex_);
  reserved_until_ = {};
}

Status Member::StartReplicaLocked(const NodeIdentity& identity,
                                  std::map<RaftId, std::string> peers) {
  if (is_stopping()) return Fail(ErrorCode::kClosed, "this node is stopping");
  if (replica_ != nullptr)
    return Fail(ErrorCode::kPrecondition, "this node already runs a Raft replica");
  {
    const std::lock_guard lock(mutex_);
    replica_since_ = clock_.Now();
    catch_up_.Begin(replica_since_);
    reported_ = {};
    claimed_ = false;
    reserved_until_ = {};
    promised_to_.clear();
    is_wipe_due_ = false;  // Whatever was left is gone; what is here from now on is the replica's.
  }
  roster_.Begin(peers);
  auto replica =
      replicas_.Start(ReplicaIdentity{identity.group, identity.raft_id}, store_, std::move(peers));
  if (!replica) return std::unexpected(replica.error());
  replica_ = std::move(*replica);
  {
    // What is on disk may have taken its time.
    const std::lock_guard lock(mutex_);
    catch_up_.Begin(clock_.Now());
  }
  store_.Attach(replica_->consensus());
  roster_.Started();
  return {};
}

void Member::StopReplicaLocked(Deadline deadline) {
  if (replica_ == nullptr) return;
  replica_->Stop(deadline);
  store_.Detach();
  replica_.reset();
  roster_.End();
}

Status Member::SaveLocked(NodeIdentity identity) {
  if (const Status saved = file_.Save(identity); !saved) return saved;
  const std::lock_guard lock(mutex_);
  identity_ = std::move(identity);
  return {};
}

Status Member::WipeLocked() {
  const auto stored = file_.Load();
  if (!stored) return std::unexpected(stored.error());
  if (*stored && (*stored)->state == NodeState::kMember) {
    return Fail(ErrorCode::kInternal,
                "refusing to delete the Raft state: node.json says that this node is a member");
  }
  if (!*stored || (*stored)->state == NodeState::kNew) {
    const auto has_run = replicas_.HasRun();
    if (!has_run) return std::unexpected(has_run.error());
    if (*has_run) {
      return Fail(ErrorCode::kPrecondition,
                  "Raft state exists in " + directory_.raft_path() +
                      ", but node.json is gone: restore it together with node.json.sum, or empty "
                      "the meta directory if the state is no longer needed");
    }
  }
  return directory_.WipeRaftState();
}

Status Member::RegisterSingleServer(Deadline deadline) {
  if (!options_.single_server) return {};
  // As the reference: on every start, until it succeeds, and only while it is alone.
  const bool is_over = PollUntil(clock_, deadline, std::chrono::milliseconds(20), [&] {
    const RaftId self = identity().raft_id;
    const consensus::Configuration now = configuration();
    const bool has_company = now.Contains(self) && !now.IsExactly(self);
    if (is_stopping() || IsUnjoined() || has_company) return true;
    return leadership().is_serving && NameItself();
  });
  if (is_stopping()) return Fail(ErrorCode::kClosed, "this node is stopping");
  if (is_over) return {};
  return Fail(ErrorCode::kUnavailable, "the single server is not the leader yet; see /health");
}

bool Member::NameItself() {
  const auto executed = Await<store::Executed>(
      [&](store::ExecuteDone answered) {
        store_.ExecuteOwn(
            model::SetMetaNode{options_.http_address, options_.raft_address, random_.Next() >> 1},
            std::move(answered));
      },
      clock_.Now() + kRegistrationTimeout, "SetMetaNode");
  return executed.has_value();
}

bool Member::has_started() const {
  const std::lock_guard lock(mutex_);
  return has_started_;
}

NodeIdentity Member::identity() const {
  const std::lock_guard lock(mutex_);
  return identity_;
}

bool Member::IsUnjoined() const {
  const std::lock_guard lock(mutex_);
  return identity_.state == NodeState::kNew || identity_.state == NodeState::kRemoved;
}

std::optional<GroupId> Member::group() const {
  const std::lock_guard lock(mutex_);
  if (identity_.state == NodeState::kNew || identity_.state == NodeState::kRemoved) {
    return std::nullopt;
  }
  return identity_.group;
}

MemberAddress Member::LeaderAddress() const {
  RaftId self;
  {
    const std::lock_guard lock(mutex_);
    if (claimed_) return MemberAddress{RaftId(), options_.http_address, options_.raft_address};
    self = identity_.raft_id;
  }
  MemberAddress recorded = roster_.Leader();
  if (recorded.id == RaftId() || recorded.id != self) return recorded;
  // A server that restarts at new addresses can lead before its record has them.
  return MemberAddress{self, options_.http_address, options_.raft_address};
}

Member::Readability Member::readability() const {
  {
    const std::lock_guard lock(mutex_);
    // What it is isn't known, or what it holds isn't here yet: an empty state would be a lie.
    if (!has_started_ || is_superseded_) return Readability::kNotYet;
    if (identity_.state == NodeState::kNew || identity_.state == NodeState::kRemoved ||
        catch_up_.is_done()) {
      return Readability::kFresh;
    }
  }
  const auto consensus = store_.consensus();
  const auto status = consensus == nullptr ? consensus::MemberStatus() : consensus->status();
  const MetaIndex here = store_.view()->cluster->index();
  const Instant now = clock_.Now();
  const std::lock_guard lock(mutex_);
  if (catch_up_.IsDone(status, here, now)) return Readability::kFresh;
  // A node that joins holds nothing yet; an empty state must not be served as if it were the
  // group's.
  if (catch_up_.HasWaited(now) && identity_.state == NodeState::kMember) return Readability::kStale;
  return Readability::kNotYet;
}

std::optional<HandshakeRefusal> Member::CheckPeer(RaftId peer) const {
  if (IsUnjoined()) {
    return HandshakeRefusal{HandshakeRefusal::Reason::kNotJoined, "this node is not in a cluster"};
  }
  if (!roster_.WasRemoved(peer)) return std::nullopt;
  return HandshakeRefusal{
      HandshakeRefusal::Reason::kRemoved,
      "raft id " + std::to_string(peer.value()) + " was removed from this cluster"};
}

}  // namespace almanac::server
