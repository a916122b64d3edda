// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Checks that a node which is owed points is never admitted, read or relied on, whichever server
// leads. A node is owed the acknowledged points that it lacked when it returned. The checker judges
// by what has really happened, never by what a server has recorded.
//
// Layer: testing/sim.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "model/jobs/shard_jobs.h"
#include "model/placement/placement.h"
#include "testing/sim/absences/client.h"

namespace almanac::testing::sim::absences {

/// A node that has been catching up for this long is `overdue`.
inline constexpr std::chrono::minutes kOverdueAfter{10};

/// A leader that has barred a node for this long has had the time to commit why.
inline constexpr seconds kRecording{2};

class OwedChecker {
 public:
  explicit OwedChecker(Stage& cluster) : cluster_(cluster) {}

  void NoteFault(const SimHost& host) {
    History& history = hosts_[&host];
    history = {.left_at = now(),
               .changed_at = now(),
               .is_away = true,
               .owed = std::move(history.owed),
               .owned = std::move(history.owned),
               .stranded = std::move(history.stranded),
               .inherited = std::move(history.inherited)};
  }
  /// `has_restarted`: the node's process is a new one, which a leader can see afterwards.
  void NoteReturn(const SimHost& host, bool has_restarted) {
    Check();
    History& history = hosts_[&host];
    history.changed_at = now();
    history.is_away = false;
    history.has_restarted = has_restarted;
    for (const auto& [id, shard] : cluster_.shards) {
      if (!Owns(host, shard)) continue;
      // The writes around a join reach a new owner through its job, not through handoff.
      PointSet queued;
      for (const SimHost& sender : cluster_.hosts) queued |= sender.QueuedFor(host.id, id);
      const PointSet lacking = shard.acknowledged - host.PointsOf(id);
      history.owed[id] |= IsFilled(cluster_.cluster(), host, id) ? lacking & queued : lacking;
    }
    Check();
  }
  [[nodiscard]] bool AreAllFit() {
    return std::ranges::all_of(cluster_.hosts,
                               [&](const SimHost& host) { return hosts_[&host].is_fit; });
  }

  void Check() {
    UpdateHistories();
    for (SimHost& host : cluster_.hosts) {
      const auto readiness = cluster_.ReadinessOf(host);
      History& history = hosts_[&host];
      if (std::exchange(history.readiness, Name(readiness)) != Name(readiness)) {
        cluster_.Trace(host.name() + " is " + history.readiness);
      }
      using enum supervisor::fitness::Condition;
      if (readiness.gets_clients() || readiness.bar == kDraining || readiness.bar == kLagging)
        history.admitted_at = now();
      if (HasLedFor(kRecording, std::max(history.changed_at, history.admitted_at)))
        history.seen_at = history.seen_at.value_or(now());
      const bool is_admitted = IsAdmitted(host, readiness);
      if (!host.answers()) continue;
      cluster_.Expect(!IsFitFor(host, {}) || readiness.gets_clients(), host,
                      "is owed nothing, but " + history.readiness);
      for (const auto& [id, shard] : cluster_.shards) {
        if (!Owns(host, shard)) continue;
        // The gateway is asked for every copy, because its first read without a verdict waits.
        const bool is_read = host.Admit(id) == gateway::Admission::kServe;
        if (!IsOwed(host, id)) continue;
        cluster_.Tally(IsLeaderSettled() ? "an owed copy was judged"
                                         : "an owed copy was judged around an election");
        if (is_admitted) Judge(host, id, "gets clients", LimitOfClients(host, id));
        if (is_read) Judge(host, id, "is read", LimitOfReads(host, id));
        if (cluster_.MayStandIn(host, id, history.changed_at))
          Judge(host, id, "may stand in", nullptr);
      }
    }
    CheckNoPointIsLost();
  }

 private:
  struct History {
    Instant left_at{};
    Instant changed_at{};   ///< When it last left or returned.
    Instant admitted_at{};  ///< When it was last not barred for an absence.
    bool is_away = false;
    bool has_restarted = false;
    std::optional<Instant>
        seen_at{};  ///< When one leader had had the time to notice its last absence.
    /// It has been owed nothing for kRecovery, while a leader could read every queue. Only its own
    /// next absence ends that.
    bool is_fit = false;
    Instant doubted_at{};  ///< The last time at which that did not hold.
    std::map<ShardId, PointSet> owed{};
    std::set<ShardId> owned{};
    std::map<ShardId, PointSet> stranded{};   ///< On a sender that was away during its job.
    std::map<ShardId, PointSet> inherited{};  ///< What its job's donor was owed at the join.
    std::unique_ptr<supervisor::fitness::ReadinessQuestion> question{};  ///< Not answered yet.
    bool was_undecided = false;
    std::string readiness{};
  };

  [[nodiscard]] Instant now() const { return cluster_.now(); }
  [[nodiscard]] static bool Owns(const SimHost& host, const SimShard& shard) {
    return std::ranges::contains(shard.owners, &host);
  }
  [[nodiscard]] bool HasLedFor(Duration time, Instant since = {}) const {
    return cluster_.leader() != 0 && std::max(cluster_.elected_at(), since) + time < now();
  }
  [[nodiscard]] bool IsLeaderSettled() const { return HasLedFor(kNewLeader); }
  [[nodiscard]] bool IsOwed(const SimHost& host, ShardId id) {
    return Owns(host, cluster_.shards.at(id)) &&
           !(hosts_[&host].owed[id] - host.PointsOf(id)).empty();
  }
  /// Whether the rules for a new owner apply, instead of those for a node that has returned.
  [[nodiscard]] bool LacksOnlyInherited(const SimHost& host, ShardId id) {
    History& history = hosts_[&host];
    const auto found = history.inherited.find(id);
    return found != history.inherited.end() &&
           (history.owed[id] - host.PointsOf(id) - found->second).empty();
  }

  /// Whether a load balancer that has kept asking has got a positive answer for the running host.
  [[nodiscard]] bool IsAdmitted(const SimHost& host, supervisor::fitness::Readiness readiness) {
    using supervisor::fitness::Readiness;
    History& history = hosts_[&host];
    if (!host.answers() || readiness.kind != Readiness::Kind::kUndecided) {
      history.question.reset();
      history.was_undecided = false;
      return readiness.gets_clients();
    }
    if (!history.question)
      history.question =
          std::make_unique<supervisor::fitness::ReadinessQuestion>(cluster_.AskReadiness(host));
    if (history.question->Try()) {
      history.question.reset();
      history.was_undecided = true;
    }
    return history.was_undecided;
  }

  /// A new owner is owed what the leader knows that its donor could have been owed.
  void NoteOwnership(const SimHost& host, ShardId id) {
    History& history = hosts_[&host];
    if (!Owns(host, cluster_.shards.at(id))) {
      history.owned.erase(id);
      history.inherited.erase(id);
      history.owed.erase(id);
    } else if (history.owned.insert(id).second) {
      for (auto& [other, its] : hosts_) {
        if (its.seen_at && other != &host) history.owed[id] |= its.owed[id] - host.PointsOf(id);
      }
      const std::uint64_t last = cluster_.shards.at(id).last_point;
      history.owed[id] -= PointSet::Range(last - std::min(last, kJoinLagPoints), last);
      if (history.owed[id].empty()) return;
      history.inherited[id] = history.owed[id];
      cluster_.Tally("a new owner has joined without owed points");
    } else if (history.inherited.contains(id) && IsFilled(cluster_.cluster(), host, id)) {
      for (const SimHost& sender : cluster_.hosts) {
        if (sender.answers()) continue;
        for (const SimHost& target : cluster_.hosts)
          history.stranded[id] |= sender.QueuedFor(target.id, id);
      }
    }
  }

  void UpdateHistories() {
    const bool can_read_all =
        IsLeaderSettled() && std::ranges::all_of(cluster_.hosts, &SimHost::answers);
    for (const SimHost& host : cluster_.hosts) {
      for (const auto& [id, shard] : cluster_.shards) NoteOwnership(host, id);
      History& history = hosts_[&host];
      if (history.is_away ? HasLedFor(kUnnoticedAbsence, history.changed_at)
                          : history.has_restarted && HasLedFor(kNewLeader, history.changed_at)) {
        history.seen_at = history.seen_at.value_or(now());
      }
      const bool is_awaited = std::ranges::any_of(
          cluster_.shards, [&](const auto& each) { return IsOwed(host, each.first); });
      if (!can_read_all || is_awaited || host.takes_handoff_from > now())
        history.doubted_at = now();
      if (std::max(history.doubted_at, history.changed_at) + kRecovery < now())
        history.is_fit = true;
    }
  }

  /// Whether the host must count as fit for that shard, or for clients if `shard` is 0.
  [[nodiscard]] bool IsFitFor(const SimHost& host, ShardId shard) {
    const model::Cluster& metadata = cluster_.cluster();
    return hosts_[&host].is_fit && !IsFilled(metadata, host, shard) &&
           (shard != ShardId() || !model::PlacementOf(metadata).MarksOf(host.id).is_draining);
  }

  // These two return the stated rule that lets the owed node serve, or null.
  [[nodiscard]] const char* LimitOfClients(const SimHost& host, ShardId id) {
    if (LacksOnlyInherited(host, id)) {
      if (hosts_[&host].was_undecided) return "without a leader, a lagging node is not refused";
      const auto is_donor = [&](const SimHost* other) { return IsFitFor(*other, {}); };
      const auto lags = [&](const SimHost& other) {
        return &other != &host && IsFilled(cluster_.cluster(), other, {});
      };
      if (std::ranges::none_of(cluster_.shards.at(id).owners, is_donor)) return "no owner is fit";
      return std::ranges::any_of(cluster_.hosts, lags) ? "only one new owner loses its clients"
                                                       : nullptr;
    }
    if (now() > hosts_[&host].changed_at + kOverdueAfter - seconds(1)) return "overdue";
    const auto is_fit = [&](const SimHost& other) { return IsFitFor(other, {}); };
    return std::ranges::any_of(cluster_.hosts, is_fit) ? nullptr : "no node is fit";
  }
  [[nodiscard]] const char* LimitOfReads(const SimHost& host, ShardId id) {
    if (now() > hosts_[&host].changed_at + kOverdueAfter - seconds(1)) return "overdue";
    const History& history = hosts_[&host];
    if (!history.has_restarted && history.changed_at < history.left_at + kUnnoticedAbsence &&
        history.seen_at > now() - kNewLeader) {
      return "a short outage leaves the gateway its old verdict";
    }
    if (host.gate()->wait_end().has_value() && !IsLeaderSettled())
      return "the gateway has no verdict";
    const auto is_fit = [&](const SimHost* other) {
      return IsFitFor(*other, id) && !IsOwed(*other, id);
    };
    return std::ranges::any_of(cluster_.shards.at(id).owners, is_fit) ? nullptr : "no owner is fit";
  }

  void Judge(const SimHost& host, ShardId id, const std::string& use, const char* limit) {
    History& history = hosts_[&host];
    const bool is_new_owner = LacksOnlyInherited(host, id);
    if (is_new_owner && (history.owed[id] - host.PointsOf(id) - history.stranded[id]).empty()) {
      limit = "a job has filled the copy without the writes on an absent sender";
    }
    if (!history.seen_at && !is_new_owner) limit = "no leader has had the time to see the absence";
    if (limit != nullptr) return cluster_.Tally(std::string("limit: ") + limit);
    cluster_.Expect(false, host,
                    "is owed points of shard " + std::to_string(id.value()) + ", but " + use);
  }

  /// A job that relied on an owed copy would delete the only copy that has these points.
  void CheckNoPointIsLost() {
    for (const auto& [id, shard] : cluster_.shards) {
      PointSet lost = shard.acknowledged;
      for (const SimHost& host : cluster_.hosts) lost -= host.PointsOf(id);
      cluster_.Expect(lost.empty(), *shard.owners.front(), "owns a shard that has lost points");
    }
  }

  Stage& cluster_;
  std::map<const SimHost*, History> hosts_;
};

}  // namespace almanac::testing::sim::absences
