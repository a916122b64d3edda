// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A simulated group: members come and go, and what is asked of them.
//
// Layer: testing/sim.
#include "testing/sim/group.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace almanac::testing::sim {

using consensus::Configuration;
using consensus::MemberStatus;
using consensus::Ordered;
using consensus::Role;
using consensus::StatusDone;
using consensus::raft::SnapshotMeta;

SimGroup::SimGroup(SimWorld& world, MemberOptions options)
    : world_(world), options_(std::move(options)), checker_(world) {}

SimGroup::~SimGroup() = default;

void SimGroup::Bootstrap(const std::vector<RaftId>& ids) {
  Configuration configuration;
  configuration.voters = ids;
  BootstrapAs(ids, configuration);
}

void SimGroup::BootstrapAs(const std::vector<RaftId>& ids, const Configuration& configuration) {
  Place(ids, {LogIndex(1), Term(1), configuration});
  for (const RaftId id : ids) Start(id);
}

Status SimGroup::BootstrapAt(LogIndex index, const Configuration& configuration) {
  Place(configuration.voters, {index, Term(), configuration});
  for (const RaftId id : configuration.voters) {
    if (Status started = member(id).Start(); !started) return started;
  }
  return {};
}

void SimGroup::Place(const std::vector<RaftId>& ids, const SnapshotMeta& first) {
  for (const RaftId id : ids) {
    auto member = NewMember(id);
    member->disk().hard_state = {first.term, RaftId(), first.index};
    member->disk().snapshots.emplace(
        first.index, SimDisk::StoredSnapshot{first, RecordingMachine::EmptyState()});
    members_.emplace(id, std::move(member));
  }
}

std::unique_ptr<SimMember> SimGroup::NewMember(RaftId id) {
  MemberLinks& links = *this;
  return std::make_unique<SimMember>(world_, checker_, links, id, options_);
}

SimMember& SimGroup::AddEmpty(RaftId id) {
  members_.emplace(id, NewMember(id));
  Start(id);
  return member(id);
}

SimMember& SimGroup::member(RaftId id) {
  const auto it = members_.find(id);
  CHECK(it != members_.end(), "no such member");
  return *it->second;
}

std::vector<RaftId> SimGroup::ids() const {
  std::vector<RaftId> out;
  out.reserve(members_.size());
  for (const auto& [id, member] : members_) out.push_back(id);
  return out;
}

std::vector<RaftId> SimGroup::ids_up() const {
  std::vector<RaftId> out;
  for (const auto& [id, member] : members_) {
    if (member->is_up()) out.push_back(id);
  }
  return out;
}

void SimGroup::Start(RaftId id) {
  if (IsRetired(id) || member(id).is_up()) return;
  member(id).options().limits = options_.limits;
  if (const Status started = member(id).Start(); !started) {
    world_.Violation("member " + std::to_string(id.value()) +
                     " can't start: " + started.error().message);
  }
}

void SimGroup::Crash(RaftId id) {
  if (IsRetired(id) || !member(id).is_up()) return;
  member(id).Crash();
  // What it was asked died with it.
  std::erase_if(open_, [id](const auto& request) { return request.second.at == id; });
}

void SimGroup::Stop(RaftId id) {
  if (IsRetired(id) || !member(id).is_up()) return;
  member(id).Stop();
}

void SimGroup::Retire(RaftId id) {
  if (IsRetired(id)) return;
  Crash(id);
  retired_.insert(id);
  members_.erase(id);
}

void SimGroup::OnFatal(RaftId id, const Error& why) {
  fatals_.push_back(why);
  if (!expects_fatal_) {
    world_.Violation("member " + std::to_string(id.value()) + " ended itself: " + why.message);
  }
  // Not at once: the call comes from inside the member.
  WithLife(id, member(id).life(), [this](SimMember& dead) { Crash(dead.id()); });
}

void SimGroup::WithLife(RaftId id, std::uint64_t life,
                        const std::function<void(SimMember&)>& task) {
  world_.queue().After(Duration(0), [this, id, life, task] {
    const auto it = members_.find(id);
    if (it == members_.end() || !it->second->is_up() || it->second->life() != life) return;
    task(*it->second);
  });
}

std::uint64_t SimGroup::OpenRequest(RaftId at, Tally& tally) {
  ++tally.asked;
  const std::uint64_t request = next_request_++;
  open_.emplace(request, Open{at, tally.kind});
  return request;
}

void SimGroup::CloseRequest(std::uint64_t request, Tally& tally, const Status& status) {
  if (open_.erase(request) == 0) world_.Violation("a request was answered twice");
  if (status) {
    ++tally.ok;
  } else {
    ++tally.failed[status.error().code];
  }
}

void SimGroup::Propose(RaftId at, std::size_t count) {
  consensus::raft::RaftCore& core = member(at).core();
  for (std::size_t i = 0; i < count; ++i) {
    const std::string payload =
        "command-" + std::to_string(next_command_++) + std::string(world_.random().Below(60), 'x');
    const std::uint64_t request = OpenRequest(at, proposals_);
    core.Propose(payload, [this, at, life = member(at).life(), request,
                           payload](const Result<Ordered>& result) {
      CloseRequest(request, proposals_, result ? Status() : std::unexpected(result.error()));
      if (result) checker_.OnAcknowledged(at, life, *result, payload);
    });
  }
  core.Pump();
}

void SimGroup::Read(RaftId at) {
  const std::uint64_t request = OpenRequest(at, reads_);
  const LogIndex acknowledged = checker_.acknowledged_max();
  member(at).core().ReadBarrier([this, at, request, acknowledged](const Status& status) {
    CloseRequest(request, reads_, status);
    if (status) checker_.OnBarrier(at, acknowledged, member(at).core().status().applied);
  });
}

StatusDone SimGroup::Tracked(RaftId at, Tally& tally, Done done) {
  const std::uint64_t request = OpenRequest(at, tally);
  return [this, request, &tally, done = std::move(done)](const Status& status) {
    CloseRequest(request, tally, status);
    if (done) done(status);
  };
}

void SimGroup::AddLearner(RaftId at, RaftId id, Done done) {
  member(at).core().AddLearner(id, Tracked(at, changes_, std::move(done)));
}

void SimGroup::Promote(RaftId at, RaftId id, Done done) {
  member(at).core().Promote(id, Tracked(at, changes_, std::move(done)));
}

void SimGroup::Remove(RaftId at, RaftId id, Done done) {
  member(at).core().RemoveMember(id, Tracked(at, changes_, std::move(done)));
}

void SimGroup::Transfer(RaftId at, RaftId to, Done done) {
  member(at).core().TransferLeadership(to, Tracked(at, transfers_, std::move(done)));
}

RaftId SimGroup::Leader() {
  RaftId leader;
  Term term;
  for (const RaftId id : ids_up()) {
    const consensus::Leadership now = member(id).core().leadership();
    if (now.role != Role::kLeader || now.term <= term) continue;
    leader = id;
    term = now.term;
  }
  return leader;
}

bool SimGroup::WaitFor(const std::function<bool()>& condition, Duration timeout) {
  const Instant deadline = world_.queue().now() + timeout;
  while (!condition()) {
    if (world_.queue().now() >= deadline) return false;
    world_.RunFor(std::chrono::milliseconds(1));
  }
  return true;
}

RaftId SimGroup::WaitForLeader(Duration timeout) {
  const auto has_leader = [this] {
    const RaftId id = Leader();
    return id != RaftId() && member(id).core().leadership().is_serving;
  };
  return WaitFor(has_leader, timeout) ? Leader() : RaftId();
}

void SimGroup::Isolate(RaftId id, bool is_isolated) {
  for (const RaftId other : ids()) {
    if (other == id) continue;
    if (is_isolated) {
      world_.network().CutBoth(id.value(), other.value());
    } else {
      world_.network().Heal(id.value(), other.value());
    }
  }
}

bool SimGroup::HasConverged(RaftId leader) {
  if (Leader() != leader) return false;
  const MemberStatus status = member(leader).status();
  if (status.configuration.is_joint() || status.applied < checker_.acknowledged_max()) return false;
  std::vector<RaftId> belong = status.configuration.voters;
  belong.insert(belong.end(), status.configuration.learners.begin(),
                status.configuration.learners.end());
  return std::ranges::all_of(belong, [&](RaftId id) {
    return !IsRetired(id) && members_.contains(id) && member(id).is_up() &&
           member(id).status().applied >= status.applied;
  });
}

bool SimGroup::Converge() {
  world_.network().HealAll();
  world_.network().SetDrop(nullptr);
  for (const RaftId id : ids()) {
    member(id).disk().faults.is_full = false;
    member(id).SetStuck(false);
    Start(id);
  }
  constexpr int kAttempts = 60;
  for (int i = 0; i < kAttempts; ++i) {
    const RaftId leader = WaitForLeader(std::chrono::seconds(3));
    if (leader == RaftId()) continue;
    const std::uint64_t before = proposals_.ok;
    Propose(leader);
    const auto is_done = [&] {
      return proposals_.ok > before && unanswered() == 0 && HasConverged(leader);
    };
    if (WaitFor(is_done, std::chrono::seconds(1))) return true;
  }
  world_.Violation("no convergence: " + WhyNotConverged());
  return false;
}

std::string SimGroup::WhyNotConverged() {
  std::string out =
      "acknowledged up to " + std::to_string(checker_.acknowledged_max().value()) + ", unanswered:";
  std::map<std::pair<RaftId, std::string_view>, int> open;
  for (const auto& [id, request] : open_) ++open[{request.at, request.kind}];
  for (const auto& [key, count] : open) {
    out += " " + std::to_string(count) + " " + std::string(key.second) + " at member " +
           std::to_string(key.first.value());
  }
  for (const RaftId id : ids()) {
    out += "\n    member " + std::to_string(id.value());
    if (!member(id).is_up()) {
      out += " is down";
      continue;
    }
    const MemberStatus s = member(id).status();
    out += " role " + std::to_string(static_cast<int>(s.leadership.role)) + " term " +
           std::to_string(s.leadership.term.value()) + " leader " +
           std::to_string(s.leadership.leader.value()) + " applied " +
           std::to_string(s.applied.value()) + " commit " + std::to_string(s.commit.value()) +
           " persisted " + std::to_string(s.persisted.value()) + " last " +
           std::to_string(s.last_index.value()) + " voters";
    for (const RaftId voter : s.configuration.voters) out += " " + std::to_string(voter.value());
    out += " learners";
    for (const RaftId learner : s.configuration.learners) {
      out += " " + std::to_string(learner.value());
    }
    if (s.configuration.is_joint()) out += " (joint)";
  }
  return out;
}

}  // namespace almanac::testing::sim
