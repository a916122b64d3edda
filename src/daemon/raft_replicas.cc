// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "daemon/raft_replicas.h"

#include <algorithm>
#include <utility>

#include "consensus/raft/node/member_files.h"
#include "consensus/raft/node/raft_node.h"

namespace almanac::apps {
namespace {

namespace raft = consensus::raft;

class RaftReplica final : public server::Replica {
 public:
  RaftReplica(std::unique_ptr<raft::RaftNode> node, const Clock& clock)
      : node_(std::move(node)), clock_(clock) {}
  [[nodiscard]] std::shared_ptr<consensus::Consensus> consensus() override { return node_; }
  void Stop(Deadline deadline) override { node_->Stop({deadline > clock_.Now(), deadline}); }

 private:
  std::shared_ptr<raft::RaftNode> node_;
  const Clock& clock_;
};

raft::GroupId ToRaft(const server::GroupId& group) {
  raft::GroupId out;
  std::ranges::transform(group, out.bytes.begin(),
                         [](std::uint8_t byte) { return static_cast<char>(byte); });
  return out;
}

raft::RefusalCode CodeOf(server::HandshakeRefusal::Reason reason) {
  return reason == server::HandshakeRefusal::Reason::kRemoved ? raft::RefusalCode::kRemovedMember
                                                              : raft::RefusalCode::kNotJoined;
}

}  // namespace

Result<bool> RaftReplicas::HasRun() {
  return raft::HasMemberRun(environment_.files, options_.directory);
}

Status RaftReplicas::Bootstrap(const server::ReplicaIdentity& identity,
                               const consensus::StateCapture& state) {
  return raft::BootstrapMemberFiles(environment_.files, options_.directory, identity.self, state,
                                    environment_.random.Next());
}

Result<std::unique_ptr<server::Replica>> RaftReplicas::Start(
    const server::ReplicaIdentity& identity, consensus::StateMachine& state_machine,
    std::map<RaftId, std::string> peers) {
  raft::RaftNodeOptions options;
  options.self = identity.self;
  options.group = ToRaft(identity.group);
  options.directory = options_.directory;
  options.election_timeout = options_.election_timeout;
  options.snapshot_log_bytes = options_.snapshot_log_bytes;
  options.is_tie_breaker = options_.is_tie_breaker;
  options.peers = std::move(peers);
  raft::HandshakePolicy policy = [check = check_](RaftId peer) -> std::optional<raft::Refusal> {
    auto refusal = check(peer);
    if (!refusal) return std::nullopt;
    return raft::Refusal{CodeOf(refusal->reason), std::move(refusal->text), true};
  };
  const raft::RaftNodeEnvironment environment{
      environment_.clock,
      environment_.random,
      environment_.files,
      environment_.workers,
      environment_.names,
      environment_.listener,
      state_machine,
      std::move(policy),
      [fatal = environment_.on_fatal](const Error& error) { fatal(error); },
      [on_refused = on_refused_, on_unjoined = on_unjoined_](RaftId peer,
                                                             const raft::Refusal& refusal) {
        if (refusal.is_authenticated && refusal.code == raft::RefusalCode::kNotJoined) {
          on_unjoined(peer);
        }
        const bool as_removed =
            refusal.is_authenticated && refusal.code == raft::RefusalCode::kRemovedMember;
        on_refused(peer, as_removed, std::string(raft::Name(refusal.code)) + ": " + refusal.text);
      },
      environment_.measurements};
  auto node = raft::RaftNode::Start(options, environment);
  if (!node) return std::unexpected(node.error());
  // Alone, there is nobody to wait for.
  if ((*node)->status().configuration.IsExactly(identity.self)) (*node)->Campaign();
  return std::unique_ptr<server::Replica>(
      std::make_unique<RaftReplica>(std::move(*node), environment_.clock));
}

}  // namespace almanac::apps
