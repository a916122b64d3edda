// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/fitness/live_readiness.h"

#include <algorithm>

#include "model/conditions/observations.h"
#include "supervisor/losses/catch_up_watch.h"

namespace almanac::supervisor::fitness {
namespace {

/// A verdict that was older than this when the leader was lost says nothing about that time. The
/// shipped probes ask more often.
constexpr std::chrono::seconds kVerdictAgeMax{15};

}  // namespace

bool CountsAsStarting(const Census& census, const Evidence& evidence, NodeId id) {
  const CensusReport& report = evidence.census;
  const DataNodeReport* node = report.Find(id);
  if (node == nullptr) return false;
  const Certainty absence = census.AbsenceSince(*node);
  if (absence != Certainty::kUnknown) return absence >= Certainty::kSuspected;
  const bool may_own_shards =
      node->shard_count > 0 ||
      evidence.cluster.public_state().max_shard_id != report.cluster->public_state().max_shard_id;
  // A checked node must be there to take the clients. Otherwise a new cluster's first write would
  // bar every node.
  const Judge judge(evidence);
  return may_own_shards && std::ranges::any_of(report.nodes, [&](const DataNodeReport& other) {
           return census.AbsenceSince(other) == Certainty::kRuledOut &&
                  ReadinessOf(judge, other.node.id).gets_clients();
         });
}

Readiness ReadinessNow(const Census& census, Evidence evidence, NodeId asked) {
  if (CountsAsStarting(census, evidence, asked)) evidence.restarted = asked;
  return ReadinessOf(Judge(evidence), asked);
}

void LastVerdicts::Note(NodeId node, Readiness verdict, Instant now) {
  const std::lock_guard lock(mutex_);
  if (node != NodeId()) verdicts_[node] = {verdict, now};
}

Readiness LastVerdicts::Of(NodeId node, Instant since) const {
  const std::lock_guard lock(mutex_);
  const auto found = verdicts_.find(node);
  return found != verdicts_.end() && found->second.second > since ? found->second.first
                                                                  : Readiness();
}

Readiness ReadinessWithoutLeader(const Census& census, const Evidence& evidence,
                                 const LastVerdicts& last, NodeId asked, Instant now,
                                 bool is_stopping) {
  if (census.last_current_at() < now - kRefusalWithoutLeaderMax) return {};
  const Judge judge(evidence);
  const model::Observations& noted = model::ObservationsOf(evidence.cluster);
  // The leader may have died before it could record an absence that this server has seen.
  const auto has_just_been_away = [&](NodeId id) {
    const DataNodeReport* node = evidence.census.Find(id);
    return !is_stopping && node != nullptr && census.AbsenceSince(*node) >= Certainty::kSuspected;
  };
  const auto is_owed = [&](NodeId id) {
    return census.watches_activity() &&
           (IsHeldForCatchUp(noted.AbsenceOf(id), noted, evidence.now) ||
            judge.OfNode(id).Has(Condition::kCatchingUp) || has_just_been_away(id));
  };
  const auto find_bar = [&](NodeId id) -> std::optional<Condition> {
    using enum Condition;
    const Conditions is = judge.OfNode(id);
    if (is_owed(id)) return is.Has(kDown) ? kDown : kCatchingUp;
    // The records are newer than a verdict, and a node that is down fails its own probe.
    constexpr Conditions kRecorded{kRefilling, kMaintenance, kDraining};
    const Readiness verdict = last.Of(id, census.last_current_at() - kVerdictAgeMax);
    if (!verdict.gets_clients() && verdict.bar != kDown && verdict.bar != kMaintenance &&
        verdict.bar != kDraining) {
      return verdict.bar;
    }
    return FindBarringCondition(is.Among(kRecorded), Purpose::kClients);
  };
  const auto may_be_complete = [&](NodeId id) {
    return judge.IsOwedOnlyBySilentSenders(id) && !has_just_been_away(id);
  };
  const auto can_take_clients = [&](const DataNodeReport& other) {
    const NodeId id = other.node.id;
    return other.last_contact &&
           (!find_bar(id) ||
            (is_owed(id) && is_owed(asked) && may_be_complete(id) && !may_be_complete(asked))) &&
           (is_stopping ||
            IsFit(judge.OfNode(id).Without({Condition::kCatchingUp}), Purpose::kClients));
  };
  const std::optional<Condition> bar = find_bar(asked);
  if (!bar || std::ranges::none_of(evidence.census.nodes, can_take_clients)) return {};
  return {Readiness::Kind::kBarred, *bar};
}

}  // namespace almanac::supervisor::fitness
