// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The history, and what is held against it.
//
// Layer: tests/sim.
#include "history.h"

#include <algorithm>
#include <variant>

#include "model/apply/apply.h"
#include "model/apply/rejections.h"
#include "wire/command_codec.h"
#include "wire/entry_codec.h"

namespace almanac::testing::sim {
namespace {

std::string At(LogIndex index) { return "index " + std::to_string(index.value()); }
std::string At(MetaIndex index) { return "Index " + std::to_string(index.value()); }

/// Clients are shown no private state but the group, which stands in the snapshot's header.
Digest ShownDigest(const model::Cluster& cluster) { return cluster.public_digest(); }

struct Namer {
  std::string operator()(const model::CreateDatabase& c) const { return "create " + c.name; }
  std::string operator()(const model::DropDatabase& c) const { return "drop " + c.name; }
  std::string operator()(const model::CreateContinuousQuery& c) const {
    return "query " + c.database + " " + c.name;
  }
  std::string operator()(const model::UpdateRetentionPolicy& c) const {
    return "update " + c.database + " " + std::to_string(c.duration.value_or(0));
  }
  template <typename Other>
  std::string operator()(const Other&) const {
    return {};
  }
};

}  // namespace

std::string History::KeyOf(std::string_view command) {
  const auto decoded = wire::DecodeCommand(command, wire::Source::kLog);
  return decoded ? std::visit(Namer{}, *decoded) : std::string();
}

void History::Begin(const model::GroupId& group, LogIndex index,
                    std::shared_ptr<const model::Cluster> state) {
  group_ = group;
  state_ = std::move(state);
  last_index_ = index;
  entries_.clear();
  states_.clear();
  states_.emplace(last_index_, state_->full_digest());
  shown_.emplace(state_->index(), ShownDigest(*state_));
  NoteLeases();
}

void History::BeginAnotherAge(const model::GroupId& group, LogIndex index,
                              const std::shared_ptr<const model::Cluster>& state) {
  if (state->index() <= *recovers_from_) {
    world_.Violation("recovered to " + At(state->index()) + " what was at " + At(*recovers_from_));
  }
  if (state->index() <= state_->index() || index <= last_index_) {
    world_.Violation("a recovery gives out again what was given out: " + At(index) + ", " +
                     At(state->index()));
  }
  recovers_from_.reset();
  ++age_;
  effects_.clear();
  executed_.clear();
  holders_.clear();
  former_members_.clear();
  Begin(group, index, state);
}

void History::OnCommitted(std::string_view member, const model::GroupId& group,
                          std::span<const consensus::CommittedEntry> batch) {
  if (group != group_) return;
  for (const consensus::CommittedEntry& entry : batch) {
    const Digest bytes = DigestBuilder().Add(entry.term.value()).Add(entry.payload).Finish();
    const auto [known, is_new] = entries_.try_emplace(entry.index, bytes);
    if (!is_new && known->second != bytes) {
      world_.Violation("committed entries differ: " + At(entry.index) + " on " +
                       std::string(member));
    }
    if (!is_new) continue;
    if (entry.index <= last_index_) {
      world_.Violation("an entry was committed behind others: " + At(entry.index) + " on " +
                       std::string(member));
      continue;
    }
    Apply(entry);
  }
}

void History::Apply(const consensus::CommittedEntry& entry) {
  const auto previous = state_;
  const MetaIndex before = previous->index();
  model::EntryContext context;
  auto decoded = wire::DecodeEntry(entry.payload);
  if (decoded) context = std::move(decoded->context);
  const std::optional<model::CommandId> id = context.command_id;
  context.log_index = entry.index;
  context.term = entry.term;
  model::Applied applied;
  const std::string_view bytes = decoded ? decoded->command : std::string_view();
  const auto command = wire::DecodeCommand(bytes, wire::Source::kLog);
  if (decoded && command) {
    applied = model::Apply(state_, *command, context);
  } else {
    applied = model::ApplyUnknown(
        state_, decoded ? command.error().message : decoded.error().message, context);
  }
  state_ = std::move(applied.next);
  last_index_ = entry.index;
  states_.emplace(entry.index, state_->full_digest());
  shown_.insert_or_assign(state_->index(), ShownDigest(*state_));
  if (state_->index() < before) world_.Violation("the Index went back at " + At(entry.index));
  NoteEffect(bytes, id, before, applied.outcome.ok());
  NoteLeases();
  NoteMembers(*previous);
}

void History::NoteEffect(std::string_view command, const std::optional<model::CommandId>& id,
                         MetaIndex before, bool is_ok) {
  const bool is_executed = state_->index() != before;
  if (id && is_executed) {
    const auto [first, is_new] = executed_.try_emplace({id->client, id->sequence}, state_->index());
    if (!is_new) world_.Violation("a command was executed twice, again at " + At(state_->index()));
  }
  if (id && !is_executed) ++world_.coverage()["repeated command"];
  if (!is_executed || !is_ok) return;
  const std::string key = KeyOf(command);
  if (key.empty()) return;
  Effect& effect = effects_[key];
  effect.index = state_->index();
  if (++effect.times > 1) world_.Violation("took effect twice: " + key);
  if (denied_.contains(key)) {
    world_.Violation("took effect after it was said not to have happened: " + key);
  }
}

void History::NoteLeases() {
  for (const model::Lease& lease : state_->private_state().leases->leases) {
    granted_at_.try_emplace(lease.token.value(), world_.queue().now());
  }
}

void History::NoteMembers(const model::Cluster& before) {
  const auto& now = state_->private_state().members;
  if (now == before.private_state().members) return;
  for (const model::Member& member : before.private_state().members->members) {
    former_members_.insert(member.raft_id);
  }
  for (const model::Member& member : now->members) {
    const auto& old = before.private_state().members->members;
    const bool is_new =
        std::ranges::find(old, member.raft_id, &model::Member::raft_id) == old.end();
    if (!is_new || !former_members_.contains(member.raft_id)) continue;
    world_.Violation("raft id " + std::to_string(member.raft_id.value()) + " is used again, for " +
                     member.http_address);
  }
}

bool History::IsSettled() const {
  const model::PrivateState& internal = state_->private_state();
  const auto is_finished = [](const model::RemovalJob& job) {
    return job.step == model::RemovalStep::kFinished;
  };
  std::set<std::string> members;
  std::set<std::string> listed;
  for (const model::Member& member : internal.members->members) members.insert(member.http_address);
  for (const model::Node& node : state_->public_state().meta_nodes->nodes) {
    listed.insert(node.http_address);
  }
  return members == listed && members.size() == internal.members->members.size() &&
         std::ranges::all_of(internal.removals->jobs, is_finished);
}

void History::OnState(std::string_view member, const model::GroupId& group, LogIndex index,
                      const std::shared_ptr<const model::Cluster>& cluster) {
  if (!group_ && index == LogIndex(1)) Begin(group, index, cluster);
  if (group != group_ && recovers_from_) BeginAnotherAge(group, index, cluster);
  if (group != group_) return;
  const auto after = states_.upper_bound(index);
  if (after == states_.begin() || index > last_index_) {
    // A snapshot ends at an entry that is not a command, perhaps behind the last one.
    if (index > last_index_ && states_.rbegin()->second == cluster->full_digest()) return;
    world_.Violation("a state that nobody committed: " + At(index) + " on " + std::string(member));
    return;
  }
  if (std::prev(after)->second != cluster->full_digest()) {
    world_.Violation("states differ: " + At(index) + " on " + std::string(member));
  }
}

void History::OnAcknowledged(const std::string& key, MetaIndex seen) {
  ++world_.coverage()[key.substr(0, key.find(' '))];
  const auto effect = effects_.find(key);
  if (effect == effects_.end()) {
    world_.Violation("acknowledged, but not there: " + key);
    return;
  }
  acknowledged_max_ = std::max(acknowledged_max_, effect->second.index);
  if (seen < effect->second.index) {
    world_.Violation("acknowledged at " + At(effect->second.index) + ", and the client is shown " +
                     At(seen) + ": " + key);
  }
}

void History::OnDenied(const std::string& key) {
  ++world_.coverage()["denied command"];
  denied_.insert(key);
  if (effects_.contains(key)) {
    world_.Violation("it was said not to have happened, and has: " + key);
  }
}

void History::OnRejected(const std::string& key, std::string_view why) {
  world_.Violation("refused: " + key + ": " + std::string(why));
}

void History::OnShown(std::string_view client, const model::Cluster& cluster) {
  if (!group_ || cluster.group_id() != *group_) return;
  const auto known = shown_.find(cluster.index());
  if (known == shown_.end()) {
    world_.Violation(std::string(client) +
                     " is shown what is not committed: " + At(cluster.index()));
  } else if (known->second != ShownDigest(cluster)) {
    world_.Violation(std::string(client) + " is shown another state of " + At(cluster.index()));
  }
  MetaIndex& last = last_shown_[std::string(client)];
  if (cluster.index() < last) {
    world_.Violation(std::string(client) + " went back from " + At(last) + " to " +
                     At(cluster.index()));
  }
  last = std::max(last, cluster.index());
}

void History::OnConsistentRead(std::string_view client, MetaIndex acknowledged_before,
                               MetaIndex read) {
  ++world_.coverage()["consistent read"];
  if (read >= acknowledged_before) return;
  world_.Violation(std::string(client) + " read " + At(read) + " though " +
                   At(acknowledged_before) + " was acknowledged before");
}

void History::OnLeaseGranted(const std::string& name, NodeId owner, std::uint64_t token,
                             Instant until) {
  ++world_.coverage()["lease"];
  Holder& holder = holders_[name];
  if (holder.owner != NodeId() && holder.owner != owner && token > holder.token)
    ++world_.coverage()["change of a lease's holder"];
  if (token == holder.token) {
    if (holder.owner != owner) {
      world_.Violation("lease " + name + ": one token, two holders");
    }
    holder.until = std::max(holder.until, until);
    return;
  }
  const auto granted = granted_at_.find(token);
  if (granted == granted_at_.end()) {
    world_.Violation("lease " + name + ": a token that nobody committed");
    return;
  }
  if (token < holder.token) {
    // An answer that was late; the other one has been told since.
    if (until > granted_at_.at(holder.token) && owner != holder.owner) {
      world_.Violation("lease " + name + ": the holder before believes to have it still");
    }
    return;
  }
  if (owner != holder.owner && holder.until > granted->second) {
    world_.Violation("lease " + name + ": two holders at a time");
  }
  holder = {owner, token, until};
}

}  // namespace almanac::testing::sim
