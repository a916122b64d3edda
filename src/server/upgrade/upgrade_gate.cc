// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/upgrade/upgrade_gate.h"

#include <utility>

#include "base/log.h"
#include "server/membership/cluster_members.h"

namespace almanac::server {
namespace {

constexpr std::chrono::seconds kSurveyInterval{1};
constexpr std::chrono::seconds kSurveyTimeout{2};
/// How long to wait for a running join or removal. They can take 30 s, so the next round retries.
constexpr std::chrono::milliseconds kSequencePatience{100};

}  // namespace

bool UpgradeGate::IsPending() const {
  return env_.store.view()->cluster->feature_level() < model::kSupportedLevel &&
         env_.member.identity().state == NodeState::kMember;
}

void UpgradeGate::Tick() {
  if (!IsPending()) return;
  {
    const std::lock_guard lock(mutex_);
    if (!round_.Begin(/*is_due=*/true, env_.clock.Now())) return;
  }
  if (env_.pool.Submit([this] { RunRound(); })) return;
  const std::lock_guard lock(mutex_);
  round_.End();
}

std::string UpgradeGate::blockers() const {
  if (!IsPending()) return "";
  const std::lock_guard lock(mutex_);
  return blockers_;
}

void UpgradeGate::RunRound() {
  const auto view = env_.store.view();
  const ReportedLevels reported = AskMembers(*view->cluster);
  const GateStep step = NextGateStep(*view->cluster, reported, model::kSupportedLevel);
  if (step.raise_to && env_.member.leadership().is_serving) Raise(reported);
  const std::string blockers = DescribeBlockers(step);
  bool has_changed = false;
  {
    const std::lock_guard lock(mutex_);
    has_changed = std::exchange(blockers_, blockers) != blockers;
    round_.EndUntil(env_.clock.Now() + kSurveyInterval);
  }
  if (has_changed && !blockers.empty() && IsPending() && !env_.member.is_stopping()) {
    log::Warn("New features stay off until every meta server is upgraded", {{"reason", blockers}});
  }
}

// Answers are never reused in a later round, because a server can be downgraded at any time.
ReportedLevels UpgradeGate::AskMembers(const model::Cluster& cluster) const {
  const RaftId self = env_.member.identity().raft_id;
  ReportedLevels reported = {{self, model::kSupportedLevel}};
  for (const model::Member& member : MembersOf(cluster)) {
    if (member.raft_id == self || env_.member.is_stopping()) continue;
    const auto status =
        env_.peers.GetStatus(member.http_address, env_.clock.Now() + kSurveyTimeout);
    // Another server may have taken over the address.
    if (status && status->group == cluster.group_id() &&
        status->raft_address == member.raft_address) {
      reported.emplace(member.raft_id, status->feature_level);
    }
  }
  return reported;
}

// A join holds the same lock, so the two cannot race. Either the join has registered its server,
// and the decision below waits for that server's level; or the join comes later, and checks its
// server against the new level.
void UpgradeGate::Raise(const ReportedLevels& reported) {
  const MembershipSequence sequence = env_.actions.TakeSequence(kSequencePatience);
  const Term term = env_.member.leadership().term;
  if (!sequence.owns_lock() || !env_.actions.ReadBarrier()) return;
  const auto level =
      NextGateStep(*env_.store.view()->cluster, reported, model::kSupportedLevel).raise_to;
  if (!level || env_.member.leadership().term != term) return;
  if (const auto raised = env_.actions.Execute(model::RaiseFeatureLevel{*level}); !raised) {
    log::Warn("Failed to raise the feature level; will retry", {{"error", raised.error().message}});
    return;
  }
  log::Info("Raised the feature level; older versions can no longer be members",
            {{"feature_level", model::LevelNumber(*level)}});
}

}  // namespace almanac::server
