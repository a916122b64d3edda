// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Random commands, membership changes and faults.
//
// Layer: tests/sim.
#include "raft_workload.h"

#include <algorithm>
#include <array>

namespace almanac::testing::sim {
namespace {

using consensus::Configuration;
using consensus::MemberStatus;
using consensus::Role;
using consensus::raft::GuardSwitches;
using std::chrono::milliseconds;
using std::chrono::seconds;

/// So long at least, and until so much was asked; a group without a quorum takes no work for a
/// while.
constexpr Duration kSafetyPhase = seconds(20);
constexpr Duration kSafetyPhaseMax = seconds(60);
constexpr std::uint64_t kMembersMax = 14;

}  // namespace

RaftWorkload::RaftWorkload(std::uint64_t seed, bool is_printing, const GuardSwitches& guards)
    : world_(seed), random_(world_.random()), group_(world_, DrawMember(guards)) {
  world_.trace().Print(is_printing);
}

Duration RaftWorkload::Millis(std::uint64_t low, std::uint64_t width) {
  return milliseconds(low + random_.Below(width + 1));
}

RaftId RaftWorkload::Pick(const std::vector<RaftId>& ids) {
  return ids.empty() ? RaftId() : ids[random_.Below(ids.size())];
}

SimGroup::Done RaftWorkload::Counted(const char* kind) {
  return [this, kind](const Status& status) {
    if (status) ++world_.coverage()[kind];
  };
}

MemberOptions RaftWorkload::DrawMember(const GuardSwitches& guards) {
  MemberOptions options;
  options.guards = guards;
  constexpr std::array<std::uint64_t, 4> kMessageBytes = {0, 200, 4096, 1 << 20};
  constexpr std::array<std::uint32_t, 3> kInflight = {1, 4, 256};
  options.limits.message_bytes_max = kMessageBytes[random_.Below(kMessageBytes.size())];
  options.limits.inflight_messages_max = kInflight[random_.Below(kInflight.size())];
  if (random_.Chance(0.3)) options.limits.committed_bytes_per_ready_max = 300;
  if (random_.Chance(0.2)) {
    options.limits.uncommitted_bytes_max = 5000 + options.limits.message_bytes_max;
  }
  options.snapshot_log_bytes = 2000 + random_.Below(20000);
  options.trailing_entries = random_.Below(30);
  constexpr std::array<std::uint64_t, 4> kLongApplyEvery = {0, 0, 1, 7};
  options.long_apply_every = kLongApplyEvery[options.snapshot_log_bytes % kLongApplyEvery.size()];
  if (options.trailing_entries % 4 == 0) options.tie_breakers = {RaftId(1), RaftId(4)};
  return options;
}

void RaftWorkload::DrawFaults() {
  NetworkFaults& network = world_.network().faults();
  network.loss = static_cast<double>(random_.Below(3)) * 0.04;
  network.duplication = static_cast<double>(random_.Below(3)) * 0.03;
  network.delay_max = Millis(2, 29);
  network.slow = random_.Chance(0.4) ? 0.03 : 0;
  disk_.write_max = milliseconds(8 * random_.Below(3));
  disk_.is_inline = random_.Chance(0.4);
}

void RaftWorkload::StartGroup() {
  const std::uint64_t voters = random_.Chance(0.2) ? 5 : random_.Chance(0.15) ? 1 : 3;
  std::vector<RaftId> ids;
  for (std::uint64_t i = 1; i <= voters; ++i) ids.emplace_back(i);
  group_.Bootstrap(ids);
  for (const RaftId id : ids) group_.member(id).disk().faults = disk_;
  next_id_ = RaftId(voters + 1);
}

WorkloadResult RaftWorkload::Run() {
  DrawFaults();
  StartGroup();
  SafetyPhase();
  Coverage& coverage = world_.coverage();
  coverage["command"] = group_.proposals().ok;
  coverage["read"] = group_.reads().ok;
  coverage["re-election"] = std::max<std::uint64_t>(group_.checker().elections(), 1) - 1;
  coverage["received snapshot"] = group_.snapshots_received();
  world_.network().faults() = NetworkFaults{.delay_max = milliseconds(5)};
  world_.network().HealAll();
  world_.RunFor(seconds(1));
  if (world_.violations().empty()) (void)group_.Converge();
  group_.checker().CheckNothingLost();

  const std::uint64_t asked =
      group_.proposals().asked + group_.reads().asked + group_.changes().asked;
  return {world_.violations(), world_.trace().digest(), asked, coverage};
}

void RaftWorkload::SafetyPhase() {
  const auto is_over = [this] {
    const Duration time = world_.queue().elapsed();
    const bool is_enough = group_.proposals().asked >= kOperationsMin;
    return !world_.violations().empty() || time >= kSafetyPhaseMax ||
           (time >= kSafetyPhase && is_enough);
  };
  while (!is_over()) {
    world_.RunFor(Millis(5, 20));
    for (const RaftId id : group_.ids_up()) {
      if (group_.member(id).core().leadership().role == Role::kLeader) ClientStep(id);
    }
    CrashStep();
    CutStep();
    DiskStep();
  }
}

void RaftWorkload::ClientStep(RaftId leader) {
  if (random_.Chance(0.8)) group_.Propose(leader, 1 + random_.Below(6));
  if (random_.Chance(0.15)) group_.Read(leader);
  if (random_.Chance(0.03)) {
    group_.Transfer(
        leader,
        random_.Chance(0.3) ? RaftId() : Pick(group_.member(leader).status().configuration.voters),
        Counted("transfer"));
  }
  if (random_.Chance(0.06)) MembershipStep(leader);
}

void RaftWorkload::MembershipStep(RaftId leader) {
  const MemberStatus status = group_.member(leader).status();
  switch (random_.Below(5)) {
    case 0:
      AddStep(leader, status.configuration);
      return;
    case 1:
    case 2:
      PromoteStep(leader, status);
      return;
    case 3:
      RemoveStep(leader, status.configuration);
      return;
    default:
      FinishRemovals(leader, status.configuration);
  }
}

void RaftWorkload::AddStep(RaftId leader, const Configuration& now) {
  if (now.learners.size() >= 2 || next_id_.value() >= kMembersMax) return;
  const RaftId id = next_id_;
  next_id_ = next_id_.Next();
  group_.AddEmpty(id).disk().faults = disk_;
  group_.AddLearner(leader, id, Counted("added learner"));
}

void RaftWorkload::PromoteStep(RaftId leader, const MemberStatus& status) {
  constexpr std::uint64_t kCaughtUp = 50;
  for (const consensus::PeerProgress& peer : status.peers) {
    if (!peer.is_learner || peer.needs_snapshot) continue;
    if (peer.matched.value() + kCaughtUp < status.last_index.value()) continue;
    group_.Promote(leader, peer.id, Counted("promotion"));
    return;
  }
}

void RaftWorkload::RemoveStep(RaftId leader, const Configuration& now) {
  std::vector<RaftId> others = random_.Chance(0.3) ? now.learners : now.voters;
  std::erase(others, leader);
  const bool keeps_majority = now.voters.size() > 2 || random_.Chance(0.3);
  const RaftId id = Pick(others);
  if (id == RaftId() || !keeps_majority) return;
  const bool is_voter = std::ranges::find(now.voters, id) != now.voters.end();
  Remove(leader, id, is_voter ? "removed voter" : "removed learner");
}

void RaftWorkload::Remove(RaftId leader, RaftId id, const char* kind) {
  group_.Remove(leader, id, [this, id, kind](const Status& status) {
    if (!status) return;
    ++world_.coverage()[kind];
    // It may wipe itself from now on; not inside the leader's call, which may be deep in the
    // member's peers.
    world_.queue().After(Duration(0), [this, id] { group_.Retire(id); });
  });
}

// What an older leader began: the member is out, but nobody told it that it may go.
void RaftWorkload::FinishRemovals(RaftId leader, const Configuration& now) {
  for (const RaftId id : group_.ids()) {
    if (now.Contains(id)) continue;
    Remove(leader, id, "repeated removal");
    return;
  }
}

void RaftWorkload::ClosePort(RaftId id) {
  for (const RaftId at : group_.ids_up()) {
    if (random_.Chance(0.8)) group_.ReportGone(at, id, Millis(0, 30));
  }
}

void RaftWorkload::CrashFor(RaftId id, Duration time) {
  ++world_.coverage()[id == group_.Leader() ? "crash of a leader" : "crash of another member"];
  group_.Crash(id);
  if (random_.Chance(0.5)) ClosePort(id);
  world_.queue().After(time, [this, id] { group_.Start(id); });
}

void RaftWorkload::CrashStep() {
  if (random_.Chance(0.012)) {
    if (const RaftId id = Pick(group_.ids_up()); id != RaftId()) CrashFor(id, Millis(10, 800));
  }
  if (random_.Chance(0.002)) {
    if (group_.ids_up().size() > 1) ++world_.coverage()["crash of all members"];
    for (const RaftId id : group_.ids_up()) CrashFor(id, Millis(10, 300));
  }
}

void RaftWorkload::CutStep() {
  if (random_.Chance(0.004)) ClosePort(group_.Leader());
  if (!random_.Chance(0.008)) return;
  const RaftId id = Pick(group_.ids());
  if (random_.Chance(0.5)) {
    group_.Isolate(id, true);
    if (random_.Chance(0.5)) ClosePort(id);
  } else {
    world_.network().Cut(id.value(), Pick(group_.ids()).value());
  }
  world_.queue().After(Millis(50, 1500), [this] { world_.network().HealAll(); });
}

void RaftWorkload::DiskStep() {
  if (!random_.Chance(0.006)) return;
  const RaftId id = Pick(group_.ids());
  const bool is_full = random_.Chance(0.5);
  if (is_full) {
    group_.member(id).disk().faults.is_full = true;
  } else {
    group_.member(id).SetStuck(true);
  }
  world_.queue().After(Millis(20, 1000), [this, id, is_full] {
    if (group_.IsRetired(id)) return;
    if (is_full) {
      group_.member(id).disk().faults.is_full = false;
    } else {
      group_.member(id).SetStuck(false);
    }
  });
}

}  // namespace almanac::testing::sim
