// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// GET /meta-nodes: the role, state and lag of each meta server.
#include <algorithm>
#include <string>
#include <utility>

#include <boost/json.hpp>

#include "server/api/routes.h"
#include "server/membership/cluster_members.h"

namespace almanac::server::routes {
namespace {

/// Only a leader knows the lag. Without one, `facts` has each member's response to a ping.
boost::json::object MetaNodeJson(const model::Member& member, const consensus::MemberStatus& raft,
                                 const HealthFacts& facts) {
  const bool is_self = member.raft_id == raft.self;
  const bool leads = raft.leadership.role == consensus::Role::kLeader;
  std::string role = leads ? "follower" : "voter";
  if (!raft.configuration.HasVoter(member.raft_id)) role = "learner";
  if (is_self && leads) role = "leader";
  std::string state = is_self ? "up" : "unknown";
  boost::json::value lag;
  if (is_self && leads) lag = 0;
  const auto peer = std::ranges::find(raft.peers, member.raft_id, &consensus::PeerProgress::id);
  const auto asked = std::ranges::find(facts.members, member.raft_id, &MemberFact::id);
  if (peer != raft.peers.end()) {
    state = peer->is_active ? "up" : "down";
    // A new leader has not yet learned how far a silent peer's log reaches.
    if (peer->matched != LogIndex()) {
      lag = raft.commit.value() - std::min(raft.commit, peer->matched).value();
    }
  } else if (asked != facts.members.end() && asked->is_up.has_value()) {
    state = asked->is_up.value_or(false) ? "up" : "down";
  }
  return {{"raft-id", member.raft_id.value()},
          {"httpAddr", member.http_address},
          {"raftAddr", member.raft_address},
          {"role", role},
          {"state", state},
          {"lag", std::move(lag)}};
}

void ReplyMetaNodes(const CallPtr& call, const HealthFacts& facts) {
  const auto view = call->context().store.view();
  boost::json::array nodes;
  for (const model::Member& member : MembersOf(*view->cluster)) {
    if (facts.raft) nodes.push_back(MetaNodeJson(member, *facts.raft, facts));
  }
  call->Json(boost::json::serialize(
      boost::json::object{{"leader", facts.leader_http}, {"nodes", std::move(nodes)}}));
}

}  // namespace

void ListMetaNodes(const CallPtr& call) {
  const HealthFacts facts = GatherHealth(call->context().observed.health);
  if (!facts.raft || facts.raft->leadership.role == consensus::Role::kLeader) {
    return ReplyMetaNodes(call, facts);
  }
  if (!facts.leader_http.empty()) return call->RedirectToLeader();
  const auto ask = [call, asked = facts]() mutable {
    AskMembers(call->context().observed.health, &asked);
    ReplyMetaNodes(call, asked);
  };
  if (!call->context().workers.questions.Submit(ask)) ReplyMetaNodes(call, facts);
}

}  // namespace almanac::server::routes
