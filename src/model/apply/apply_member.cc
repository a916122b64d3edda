// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Commands of ours on the records of the Raft group's members (contracts 4).
//
// Layer: model.
#include <algorithm>
#include <utility>
#include <vector>

#include "base/planted.h"
#include "model/apply/apply_to.h"
#include "model/apply/rejections.h"

namespace almanac::model {
namespace {

/// Meta nodes follow their members: the first one with both addresses of each that moved. Whether
/// there was one.
bool MoveMetaNodes(PublicState& state, const MemberList& from, const MemberList& to) {
  const std::vector<Node>& before = state.meta_nodes->nodes;
  NodeList next = *state.meta_nodes;
  bool has_moved = false;
  for (std::size_t i = 0; i < from.members.size(); ++i) {
    if (from.members[i] == to.members[i]) continue;
    const auto node = std::ranges::find_if(before, [&](const Node& n) {
      return n.http_address == from.members[i].http_address &&
             n.tcp_address == from.members[i].raft_address;
    });
    if (node == before.end()) continue;
    Node& moved = next.nodes[static_cast<std::size_t>(node - before.begin())];
    moved.http_address = to.members[i].http_address;
    moved.tcp_address = to.members[i].raft_address;
    has_moved = true;
  }
  if (has_moved) state.meta_nodes = Ref<NodeList>(std::move(next));
  return has_moved;
}

}  // namespace

// Ids come from a counter that only rises, so the new record is the last.
Outcome ApplyTo(Draft& draft, const RegisterMember& command, const EntryContext&) {
  PrivateState& internal = draft.internal;
  const RaftId id = PLANTED(RaftIdUsedTwice) ? internal.members->members.back().raft_id.Next()
                                             : internal.next_raft_id;
  internal.next_raft_id = id.Next();
  MemberList next = *internal.members;
  next.members.push_back(Member{id, command.http_address, command.raft_address, command.node_id});
  internal.members = Ref<MemberList>(std::move(next));
  return Outcome{{}, id.value()};
}

// Whoever is on record there is, from now on, where this one was: of two that exchanged their
// addresses that is true at once, and at no time are two members in one place, or one in none.
Outcome ApplyTo(Draft& draft, const UpdateMember& command, const EntryContext&) {
  MemberList next = *draft.internal.members;
  const auto member = std::ranges::find(next.members, command.id, &Member::raft_id);
  if (member == next.members.end()) return Rejected(text::kMemberNotFound);
  const Member from = *member;
  if (from.http_address == command.http_address && from.raft_address == command.raft_address) {
    return {};
  }
  for (Member& other : next.members) {
    if (other.http_address == command.http_address) other.http_address = from.http_address;
    if (other.raft_address == command.raft_address) other.raft_address = from.raft_address;
  }
  member->http_address = command.http_address;
  member->raft_address = command.raft_address;
  draft.advances_index = MoveMetaNodes(draft.state, *draft.internal.members, next);
  draft.internal.members = Ref<MemberList>(std::move(next));
  return {};
}

Outcome ApplyTo(Draft& draft, const ForgetMember& command, const EntryContext&) {
  MemberList next = *draft.internal.members;
  const auto has_id = [&](const Member& member) { return member.raft_id == command.id; };
  if (std::erase_if(next.members, has_id) == 0) return Rejected(text::kMemberNotFound);
  draft.internal.members = Ref<MemberList>(std::move(next));
  return {};
}

// The proposer has checked the members. A rejection here could protect none of them: a member that
// lacks the level stops at this entry whatever its outcome.
Outcome ApplyTo(Draft& draft, const RaiseFeatureLevel& command, const EntryContext&) {
  if (command.level > kSupportedLevel) return Rejected(text::kUnknownLevel);
  if (draft.internal.feature_level < FeatureLevel::kDefaults &&
      command.level >= FeatureLevel::kDefaults) {
    AdoptDefaults(draft);
  }
  draft.internal.feature_level = std::max(draft.internal.feature_level, command.level);
  return {};
}

}  // namespace almanac::model
