// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/membership/join/readmission.h"

#include <algorithm>
#include <utility>

#include "base/limits.h"
#include "base/log.h"
#include "server/membership/cluster_members.h"
#include "server/membership/join/joiner_level.h"

namespace almanac::server {
namespace {

constexpr std::chrono::seconds kProbeTimeout{2};
constexpr std::chrono::seconds kTellTimeout{10};
/// The leader dials an absent peer at least once per second, and each handshake renews the proof.
constexpr std::chrono::seconds kProofLifetime{3};
/// How long a request tolerates a wait that may need an operator.
constexpr std::chrono::seconds kObstacleTimeout{5};
constexpr std::chrono::milliseconds kPauseWhenBlocked{250};
/// More than an undisturbed re-admission needs; bounds the time that the sequence lock is held.
constexpr int kEffectsPerRunMax = 10;
/// Recalls repeat this often, because an empty server forgets one after a bootstrap delay.
constexpr int kRecallsPerDelay = 6;

bool EndsByItself(ReadmissionAction action) {
  return action == ReadmissionAction::kAwaitCatchUp || action == ReadmissionAction::kAwaitSilence ||
         action == ReadmissionAction::kAwaitTurn;
}

}  // namespace

void Readmission::OnUnjoinedPeer(RaftId peer) {
  const Instant now = env_.clock.Now();
  const std::lock_guard lock(mutex_);
  std::erase_if(proved_at_, [&](const auto& proof) { return now - proof.second > kProofLifetime; });
  proved_at_[peer] = now;
}

bool Readmission::HasProvedSecret(RaftId peer) {
  const Instant now = env_.clock.Now();
  const std::lock_guard lock(mutex_);
  const auto proof = proved_at_.find(peer);
  return proof != proved_at_.end() && now - proof->second <= kProofLifetime;
}

std::vector<AdvertisedNode> Readmission::DuePlaces(const Waiters& waiters) {
  std::vector<AdvertisedNode> places;
  const auto add = [&](const AdvertisedNode& place) {
    if (!std::ranges::contains(places, place)) places.push_back(place);
  };
  if (env_.member.leadership().is_serving) {
    const auto view = env_.store.view();
    places = ReadmissionsUnderWay(*view->cluster);
    const auto configuration = env_.member.configuration();
    for (const model::Member& member : MembersOf(*view->cluster)) {
      if (configuration.HasVoter(member.raft_id) && HasProvedSecret(member.raft_id)) {
        add({member.http_address, member.raft_address});
      }
    }
  }
  for (const auto& waiter : waiters) add(waiter->place);
  return places;
}

std::vector<MemberAddress> Readmission::AbsentVoters() const {
  const auto consensus = env_.store.consensus();
  if (consensus == nullptr || !env_.member.leadership().is_serving) return {};
  const consensus::MemberStatus raft = consensus->status();
  const auto view = env_.store.view();
  std::vector<MemberAddress> absent;
  for (const consensus::PeerProgress& peer : raft.peers) {
    if (peer.id == raft.self || peer.is_active || peer.is_learner) continue;
    absent.push_back(AddressOf(*view->cluster, peer.id));
  }
  return absent;
}

void Readmission::TickRecall() {
  if (env_.member.options().bootstrap_delay == Duration::zero()) return;
  const std::vector<MemberAddress> absent = AbsentVoters();
  const Instant now = env_.clock.Now();
  std::unique_lock lock(mutex_);
  if (!recall_.Begin(!absent.empty() && !is_stopped_, now)) return;
  lock.unlock();
  if (env_.pool.Submit([this, absent] { Recall(absent); })) return;
  lock.lock();
  recall_.End();
}

void Readmission::Recall(const std::vector<MemberAddress>& absent) {
  const Duration delay = env_.member.options().bootstrap_delay;
  const Instant began = env_.clock.Now();
  for (const MemberAddress& member : absent) {
    const Deadline deadline = env_.clock.Now() + std::min<Duration>(delay / 3, kProbeTimeout);
    const auto status = env_.peers.GetStatus(member.http, deadline);
    if (!status || status->node_type != "meta") continue;
    const GroupId group = env_.member.identity().group;
    if (status->group == GroupId{}) {
      // The response is ignored: even a refused call tells the server that it is expected.
      static_cast<void>(
          env_.peers.Enlist(member.http, {group, member.id, {}, EnlistStep::kRecall}, deadline));
    } else if (status->group == group && status->leader.empty()) {
      // A successor that was discarded while it was down, before any state arrived, knows no
      // member. With their addresses it learns that it is out, and starts again as an empty server.
      const auto id = env_.peers.WhoIsAt(member.http, deadline);
      if (id && *id != member.id) {
        static_cast<void>(Tell({member.http, member.raft}, EnlistStep::kRecall, *id));
      }
    }
  }
  const std::lock_guard lock(mutex_);
  recall_.EndUntil(began + delay / kRecallsPerDelay);
}

std::string Readmission::ExplainWait(const AdvertisedNode& place, ReadmissionAction wait) const {
  std::string text(DescribeWait(wait));
  if (wait != ReadmissionAction::kAwaitTurn) return text;
  for (const AdvertisedNode& other : ReadmissionsUnderWay(*env_.store.view()->cluster)) {
    if (other == place) continue;
    text += "; if " + other.http + " does not finish, check its free disk space or stop it";
  }
  return text;
}

void Readmission::Tick() {
  TickRecall();
  std::unique_lock lock(mutex_);
  const Waiters waiters = waiters_;
  lock.unlock();
  const std::vector<AdvertisedNode> places = DuePlaces(waiters);
  const Instant now = env_.clock.Now();
  lock.lock();
  if (!worker_.Begin(!places.empty() && !is_stopped_, now)) return;
  lock.unlock();
  if (env_.pool.Submit([this, places, waiters] { Run(places, waiters); })) return;
  lock.lock();
  worker_.End();
}

void Readmission::Run(const std::vector<AdvertisedNode>& places, const Waiters& waiters) {
  bool is_blocked = true;
  for (const AdvertisedNode& place : places) {
    // A join or a removal that holds the lock is not interrupted; the next run tries again.
    const auto sequence = env_.actions.TakeSequence(Duration::zero());
    if (!sequence.owns_lock()) break;
    const auto wants = [&](const auto& waiter) { return waiter->place == place; };
    const auto outcome = Advance(place, std::ranges::any_of(waiters, wants));
    Report(place, outcome);
    is_blocked = is_blocked && !(outcome && EndsByItself(*outcome));
    const std::lock_guard lock(mutex_);
    for (const auto& waiter : waiters) {
      if (wants(waiter)) waiter->outcome = outcome;
    }
    has_outcome_.NotifyAll();
  }
  const Instant now = env_.clock.Now();
  const std::lock_guard lock(mutex_);
  worker_.EndUntil(is_blocked ? now + kPauseWhenBlocked : now);
}

Result<ReadmissionAction> Readmission::Advance(const AdvertisedNode& place, bool is_requested) {
  for (int effects = 0; effects < kEffectsPerRunMax; ++effects) {
    // The probe may be slow, so the barrier follows it: the step is decided on current state.
    const AddressProbeResult seen = Probe(place, is_requested);
    if (const Status current = env_.actions.ReadBarrier(); !current) {
      return std::unexpected(current.error());
    }
    const auto consensus = env_.store.consensus();
    if (consensus == nullptr) return Fail(ErrorCode::kUnavailable, "no leader");
    consensus::MemberStatus raft = consensus->status();
    raft.configuration = env_.member.configuration();  // Published before a change completes.
    const ReadmissionStep step =
        NextReadmissionStep(*env_.store.view()->cluster, raft, place, seen);
    if (!IsEffect(step.action)) return step.action;
    if (const Status done = Perform(step, place); !done) return std::unexpected(done.error());
  }
  return ReadmissionAction::kAwaitServer;
}

AddressProbeResult Readmission::Probe(const AdvertisedNode& place, bool is_requested) {
  AddressProbeResult seen;
  seen.is_requested = is_requested;
  const auto ids = RecordsAt(*env_.store.view()->cluster, place.http, place.raft);
  const Deadline deadline = env_.clock.Now() + kProbeTimeout;
  const auto status = env_.peers.GetStatus(place.http, deadline);
  if (ids.empty() || !status || status->node_type != "meta" ||
      AdvertisedNode{status->http_address, status->raft_address} != place) {
    return seen;
  }
  const GroupId group = env_.member.identity().group;
  if (status->group == GroupId{}) {
    const Status recalled =
        env_.peers.Enlist(place.http, {group, ids.front(), {}, EnlistStep::kRecall}, deadline);
    // Ask the server too: this leader's handshake may have been with an earlier process.
    const bool lacks_handshake = !recalled && recalled.error().code == ErrorCode::kUnavailable;
    seen.occupant = recalled || lacks_handshake ? Occupant::kEmpty : Occupant::kUnjoined;
    seen.has_proved_secret = !lacks_handshake && HasProvedSecret(ids.front());
  } else if (status->group == group) {
    const auto id = env_.peers.WhoIsAt(place.http, deadline);
    seen.occupant = id ? Occupant::kMember : Occupant::kNone;
    seen.id = id.value_or(RaftId());
    if (ids.size() > 1 && seen.id == ids.back()) {
      // Needed only by a successor that restarted before any state arrived; others may refuse.
      static_cast<void>(Tell(place, EnlistStep::kRecall, seen.id));
    }
  }
  return seen;
}

Status Readmission::Perform(const ReadmissionStep& step, const AdvertisedNode& place) {
  switch (step.action) {
    case ReadmissionAction::kEnlist:
      return EnlistSuccessor(place);
    case ReadmissionAction::kAddLearner:
      return env_.actions.AddLearner(step.id);
    case ReadmissionAction::kRemoveVoter:
      log::Info("Removing a superseded Raft identity",
                {{"http", place.http}, {"raft_id", step.id.value()}});
      return env_.actions.RemoveMember(step.id);
    case ReadmissionAction::kPromote:
      // The server first records its membership, so that it cannot restart empty and vote twice.
      if (Status held = Tell(place, EnlistStep::kMember, step.id); !held) return held;
      log::Info("Promoting a re-admitted member",
                {{"http", place.http}, {"raft_id", step.id.value()}});
      return env_.actions.Promote(step.id);
    case ReadmissionAction::kDiscard:
      return env_.actions.TakeOut(step.id);
    default:
      return {};
  }
}

Status Readmission::EnlistSuccessor(const AdvertisedNode& place) {
  const auto remote = env_.peers.GetStatus(place.http, env_.clock.Now() + kProbeTimeout);
  if (!remote) return std::unexpected(remote.error());
  if (Status fits = CheckJoinerLevel(*env_.store.view()->cluster, *remote); !fits) return fits;
  const auto registered =
      env_.actions.Execute(model::RegisterMember{place.http, place.raft, NodeId()});
  if (!registered) return Annotate(registered.error(), "allocate a raft id");
  // Another leader may have raised the feature level before that entry.
  if (Status fits = CheckJoinerLevel(*env_.store.view()->cluster, *remote); !fits) return fits;
  const RaftId id(registered->outcome.value);
  log::Info("Re-admitting a member that lost its state",
            {{"http", place.http}, {"raft_id", id.value()}});
  return Tell(place, EnlistStep::kLearner, id);
}

Status Readmission::Tell(const AdvertisedNode& place, EnlistStep step, RaftId id) {
  const EnlistRequest request{env_.member.identity().group, id,
                              MemberAddresses(*env_.store.view()->cluster), step};
  return env_.peers.Enlist(place.http, request, env_.clock.Now() + kTellTimeout);
}

void Readmission::Report(const AdvertisedNode& place, const Result<ReadmissionAction>& outcome) {
  // Do not log waits that every restart causes; a refused handshake has its own log line.
  if (outcome && *outcome != ReadmissionAction::kAwaitTurn &&
      (*outcome == ReadmissionAction::kNothing || *outcome == ReadmissionAction::kAwaitServer ||
       *outcome == ReadmissionAction::kAwaitSecret || EndsByItself(*outcome))) {
    problems_.erase(place.http);
    return;
  }
  const std::string problem = outcome ? ExplainWait(place, *outcome) : outcome.error().message;
  if (std::exchange(problems_[place.http], problem) == problem) return;
  log::Warn("Cannot re-admit a member", {{"http", place.http}, {"reason", problem}});
}

Status Readmission::Request(const AdvertisedNode& place) {
  const auto waiter = std::make_shared<Waiter>(Waiter{place, std::nullopt});
  const auto& outcome = waiter->outcome;
  const auto is_over = [&] {
    return is_stopped_ || (outcome && (!*outcome || **outcome == ReadmissionAction::kNothing));
  };
  const Instant began = env_.clock.Now();
  std::unique_lock lock(mutex_);
  waiters_.push_back(waiter);
  if (!has_outcome_.WaitUntil(lock, began + kObstacleTimeout, is_over)) {
    static_cast<void>(has_outcome_.WaitUntil(lock, began + limits::kCatchUpTimeout, [&] {
      return is_over() || (outcome && !EndsByItself(**outcome));
    }));
  }
  std::erase(waiters_, waiter);
  if (is_stopped_) return Fail(ErrorCode::kClosed, "this node is stopping");
  if (!outcome) return Fail(ErrorCode::kUnavailable, std::string(kMembershipBusyText));
  if (!*outcome) return Annotate(outcome->error(), "re-admit " + place.http);
  if (**outcome == ReadmissionAction::kNothing) return {};
  const ReadmissionAction wait = **outcome;
  lock.unlock();
  return Fail(ErrorCode::kPrecondition,
              "cannot re-admit the member at " + place.http + ": " + ExplainWait(place, wait));
}

void Readmission::Stop() {
  const std::lock_guard lock(mutex_);
  is_stopped_ = true;
  has_outcome_.NotifyAll();
}

}  // namespace almanac::server
