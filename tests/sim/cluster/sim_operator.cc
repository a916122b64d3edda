// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the operator does.
//
// Layer: tests/sim.
#include "sim_operator.h"

#include <algorithm>

#include "base/os/waiting.h"
#include "sim_client.h"

namespace almanac::testing::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr seconds kPatience{20};
/// All is healed, and there is no quorum: it won't come back.
constexpr int kAttemptsBeforeRecovery = 2;
/// While faults are on a quorum may only be away for a moment. A removal whose outcome was unknown
/// may have left two members, of which one is lost.
constexpr int kAttemptsUnderFaults = 4;

}  // namespace

SimOperator::SimOperator(ClusterWorld& cluster,
                         const std::vector<std::unique_ptr<SimServer>>& servers, bool repairs,
                         bool has_exchanges)
    : cluster_(cluster),
      servers_(servers),
      repairs_(repairs),
      has_exchanges_(has_exchanges),
      client_(MakeSimClient(cluster, 98,
                            [&] {
                              MetaClientOptions options;
                              options.servers = {servers.front()->http_address()};
                              return options;
                            }())),
      thread_("operator", [this] { Main(); }) {}

bool SimOperator::IsMember(const History& history, const SimServer& server) {
  const auto& members = history.newest()->private_state().members->members;
  return std::ranges::any_of(members, [&](const model::Member& member) {
    return member.http_address == server.http_address();
  });
}

bool SimOperator::IsInPlace(const History& history, const SimServer& server) {
  const auto& members = history.newest()->private_state().members->members;
  return std::ranges::any_of(members, [&](const model::Member& member) {
    return member.raft_id == server.raft_id() && member.http_address == server.http_address() &&
           member.raft_address == server.raft_address();
  });
}

bool SimOperator::IsListed(const SimServer& server) const {
  const auto& nodes = cluster_.history.newest()->public_state().meta_nodes->nodes;
  return std::ranges::any_of(
      nodes, [&](const model::Node& node) { return node.http_address == server.http_address(); });
}

std::vector<SimServer*> SimOperator::Select(bool are_members) const {
  std::vector<SimServer*> out;
  for (const auto& server : servers_) {
    if (IsMember(cluster_.history, *server) == are_members) out.push_back(server.get());
  }
  return out;
}

void SimOperator::KnowMembers() {
  std::vector<std::string> addresses;
  for (const SimServer* server : Select(true)) addresses.push_back(server->http_address());
  client_->SetMetaServers(addresses);
}

void SimOperator::CountMoves() {
  std::erase_if(moves_, [this](const auto& move) {
    const auto& [id, kind] = move.second;
    const bool is_recorded =
        move.first->raft_id() == id && IsInPlace(cluster_.history, *move.first);
    if (is_recorded) Count(kind);
    return is_recorded;
  });
}

void SimOperator::Main() {
  while (!is_finishing_ && !client_->Open(kPatience)) {
    SleepFor(cluster_.world.clock(), milliseconds(100));
    KnowMembers();
  }
  while (!is_finishing_) {
    SleepFor(cluster_.world.clock(), milliseconds(200 + random().Below(2000)));
    if (!is_finishing_) Step();
  }
  for (int attempt = 0; lost_ != nullptr && !is_ending_; ++attempt) {
    KnowMembers();
    SimServer* newest = attempt < kAttemptsBeforeRecovery ? nullptr : FindNewest();
    if (newest != nullptr) {
      Recover(*newest);
    } else {
      RemoveLost();
    }
    SleepFor(cluster_.world.clock(), milliseconds(100));
  }
  if (repairs_ && !is_ending_) RepairUndisturbed();
  if (has_exchanges_ && !is_ending_) Exchange();
  client_->Close();
  is_finished_ = true;
}

void SimOperator::Step() {
  CountMoves();
  KnowMembers();
  // Another loss before that would be one too many.
  if (lost_ != nullptr) return ComeToTermsWithLoss();
  if (has_exchanges_ && random().Chance(0.3)) return Exchange();
  const auto members = Select(true);
  const auto others = Select(false);
  // A cluster of one has nothing to recover from, and goes on as it was.
  if (!has_recovered_ && random().Chance(0.02) && members.size() > 1) {
    SimServer& survivor = *members[random().Below(members.size())];
    if (HasState(survivor)) return Recover(survivor);
  }
  // A cluster that takes a failure while one is out.
  const bool may_remove =
      members.size() > 2 && members.size() * 2 > servers_.size() + 1 &&
      std::ranges::all_of(members, [this](const SimServer* member) { return IsListed(*member); });
  if (!others.empty() && (!may_remove || random().Chance(0.7))) {
    SimServer& server = *others[random().Below(others.size())];
    const bool in_absence = repairs_ && members.size() > 2 && random().Chance(0.7);
    return in_absence ? JoinInAbsence(server, members) : Join(server);
  }
  if (!may_remove) return;
  SimServer& server = *members[random().Below(members.size())];
  // What is on record at its address may be another member yet, and a lost machine can't say so.
  const bool can_be_named = !has_exchanges_ || IsInPlace(cluster_.history, server);
  if (random().Chance(0.5) && can_be_named) return Replace(server);
  Remove(server);
}

void SimOperator::Remove(SimServer& server) {
  const bool is_forced = !server.is_up() || random().Chance(0.2);
  const RaftId id = server.raft_id();
  if (!client_->RemoveMetaNode(server.http_address(), is_forced, kPatience)) return;
  Count(is_forced ? "forced removal" : "removal");
  const auto& members = cluster_.history.newest()->private_state().members->members;
  if (is_forced || std::ranges::find(members, id, &model::Member::raft_id) == members.end()) return;
  cluster_.world.Violation("another member than " + server.name() + " was removed");
}

void SimOperator::Replace(SimServer& server) {
  server.LoseMachine();
  lost_ = &server;
  if (random().Chance(0.6)) {
    server.Start();
    if (AwaitReadmission()) return;
  }
  RemoveLost();
  server.Start();
}

bool SimOperator::AwaitReadmission() {
  // A short wait ends in a removal in the middle of the re-admission.
  const Clock& clock = cluster_.world.clock();
  const Instant until = clock.Now() + milliseconds(500 + random().Below(12000));
  while (lost_->node_state() != store::NodeState::kMember ||
         lost_->standing() != server::Standing::kSettled) {
    if (is_ending_ || clock.Now() >= until) return false;
    SleepFor(clock, milliseconds(50));
  }
  Count("re-admission");
  lost_ = nullptr;
  return true;
}

void SimOperator::ComeToTermsWithLoss() {
  RemoveLost();
  fruitless_ = lost_ == nullptr ? 0 : fruitless_ + 1;
  if (fruitless_ < kAttemptsUnderFaults) return;
  if (SimServer* newest = FindNewest()) Recover(*newest);
  fruitless_ = 0;
}

void SimOperator::RemoveLost() {
  if (client_->RemoveMetaNode(lost_->http_address(), true, kPatience))
    Count("removal of a lost server");
  if (!IsMember(cluster_.history, *lost_)) lost_ = nullptr;
}

bool SimOperator::HasState(const SimServer& server) const {
  return server.state() != nullptr && server.node_state() == store::NodeState::kMember &&
         IsListed(server);
}

SimServer* SimOperator::FindNewest() const {
  SimServer* newest = nullptr;
  MetaIndex index;
  for (SimServer* server : Select(true)) {
    if (server == lost_ || !HasState(*server) || server->state()->index() <= index) continue;
    newest = server;
    index = server->state()->index();
  }
  return newest;
}

void SimOperator::Recover(SimServer& survivor) {
  for (const auto& server : servers_) {
    if (server.get() != &survivor) server->LoseMachine();
  }
  lost_ = nullptr;
  const std::uint64_t age = cluster_.history.age();
  survivor.Recover();
  has_recovered_ = true;
  for (const auto& server : servers_) server->Start();
  while (cluster_.history.age() == age && !is_ending_) {
    SleepFor(cluster_.world.clock(), milliseconds(20));
  }
  if (cluster_.history.age() != age) Count("recovery");
}

bool SimOperator::CanJoin(const SimServer& server) {
  // One that does not know yet that it is out would say that it is a member.
  return server.is_up() && server.node_state() != store::NodeState::kMember;
}

void SimOperator::JoinInAbsence(SimServer& server, const std::vector<SimServer*>& members) {
  if (!CanJoin(server)) return;
  SimServer& away = *members[random().Below(members.size())];
  const RaftId id = away.raft_id();
  away.TakeAway();
  Join(server, "join in a member's absence");
  if (random().Chance(0.7)) RestartAllBut(server, away);
  if (random().Chance(0.5)) {
    away.MoveRaft();
    moves_[&away] = {id, "moved Raft address"};
  }
  away.BringBack();
}

void SimOperator::RestartAllBut(const SimServer& one, const SimServer& other) {
  for (SimServer* server : Select(true)) {
    if (server == &one || server == &other) continue;
    const RaftId id = server->raft_id();
    server->Crash(Loss::kNothing);
    if (random().Chance(0.3)) {
      server->MoveRaft();
      moves_[server] = {id, "moved Raft address"};
    }
    server->Start();
    SleepFor(cluster_.world.clock(), milliseconds(1500 + random().Below(1500)));
  }
}

void SimOperator::Exchange() {
  const auto members = Select(true);
  // Who moved is found by those that did not.
  const bool are_in_place = std::ranges::all_of(members, [this](const SimServer* member) {
    return IsInPlace(cluster_.history, *member) && IsListed(*member);
  });
  SimServer& one = *members[random().Below(members.size())];
  SimServer& other = *servers_[random().Below(servers_.size())];
  if (!are_in_place || members.size() < 3 || &one == &other) return;
  moves_[&one] = {one.raft_id(), "exchanged addresses"};
  one.TakeAway();
  other.Crash(Loss::kNothing);
  one.ExchangeAddresses(other);
  other.Start();
  SleepFor(cluster_.world.clock(), milliseconds(random().Below(4000)));
  if (random().Chance(0.5)) Join(other);
  one.BringBack();
}

void SimOperator::RepairUndisturbed() {
  const auto join_all = [this] {
    for (SimServer* server : Select(false)) Join(*server);
    return Select(false).empty();
  };
  const auto wait_until = [this](const auto& holds) {
    for (int i = 0; i < 30 && !is_ending_; ++i) {
      KnowMembers();
      if (holds()) return true;
      SleepFor(cluster_.world.clock(), milliseconds(500));
    }
    return false;
  };
  if (!wait_until(join_all)) return;
  const auto members = Select(true);
  SimServer& server = *members[random().Below(members.size())];
  Remove(server);
  if (wait_until([&] { return CanJoin(server); })) JoinInAbsence(server, Select(true));
}

void SimOperator::Join(SimServer& server, const char* kind) {
  if (!CanJoin(server)) return;
  if (client_->JoinMetaNode(server.http_address(), kPatience)) Count(kind);
}

}  // namespace almanac::testing::sim
