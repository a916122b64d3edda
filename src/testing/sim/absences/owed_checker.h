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
#include <string>

#include "model/jobs/shard_jobs.h"
#include "testing/sim/absences/client.h"

namespace almanac::testing::sim::absences {

/// A node that has been catching up for this long is `overdue`.
inline constexpr std::chrono::minutes kOverdueAfter{10};

/// A leader that has barred a node for this long has had the time to commit why.
inline constexpr seconds kRecording{2};

/// How long a server that has just started delays the answer `undecided`.
inline constexpr milliseconds kUndecidedDelay{1500};

class OwedChecker {
 public:
  OwedChecker(SimWorld& world, SimCluster& cluster, Counts& counts)
      : world_(world), cluster_(cluster), counts_(counts) {}

  void NoteFault(const Host& host) {
    History& history = hosts_[&host];
    history = {
        .left_at = now(), .changed_at = now(), .is_away = true, .owed = std::move(history.owed)};
  }
  /// `has_restarted`: the node's process is a new one, which a leader can see afterwards.
  void NoteReturn(const Host& host, bool has_restarted) {
    Check();
    History& history = hosts_[&host];
    history.changed_at = now();
    history.is_away = false;
    history.has_restarted = has_restarted;
    for (const auto& [id, shard] : cluster_.shards) {
      if (Owns(host, shard)) history.owed[id] = shard.acknowledged & ~host.disk.PointsOf(id);
    }
    Check();
  }
  [[nodiscard]] bool AreAllFit() {
    return std::ranges::all_of(cluster_.hosts,
                               [&](const Host& host) { return hosts_[&host].is_fit; });
  }

  void Check() {
    UpdateHistories();
    for (Host& host : cluster_.hosts) {
      const auto readiness = cluster_.ReadinessOf(host);
      History& history = hosts_[&host];
      if (std::exchange(history.readiness, Name(readiness)) != Name(readiness)) {
        world_.trace().Add(host.name() + " is " + history.readiness, {});
      }
      if (readiness.gets_clients()) history.admitted_at = now();
      if (HasLedFor(kRecording, std::max(history.changed_at, history.admitted_at)))
        history.seen_at = history.seen_at.value_or(now());
      const bool is_admitted = IsAdmitted(host, readiness);
      if (!host.answers()) continue;
      if (IsFitFor(host, {}) && !readiness.gets_clients()) {
        world_.Violation(host.name() + " is owed nothing, but " + history.readiness);
      }
      for (const auto& [id, shard] : cluster_.shards) {
        if (!Owns(host, shard)) continue;
        // The gateway is asked for every copy, because its first read without a verdict waits.
        const bool is_read = host.Admit(id) == gateway::Admission::kServe;
        if (!IsOwed(host, id)) continue;
        ++counts_[IsLeaderSettled() ? "an owed copy was judged"
                                    : "an owed copy was judged around an election"];
        if (is_admitted) Judge(host, id, "gets clients", LimitOfClients(host));
        if (is_read) Judge(host, id, "is read", LimitOfReads(host, id));
        if (MayStandIn(host, id)) Judge(host, id, "may stand in", nullptr);
      }
    }
    CheckNoPointIsLost();
  }

 private:
  struct History {
    Instant left_at{};
    Instant changed_at{};   ///< When it last left or returned.
    Instant admitted_at{};  ///< When it last got clients.
    bool is_away = false;
    bool has_restarted = false;
    std::optional<Instant>
        seen_at{};  ///< When one leader had had the time to notice its last absence.
    /// It has been owed nothing for kRecovery, while a leader could read every queue. Only its own
    /// next absence ends that.
    bool is_fit = false;
    Instant doubted_at{};  ///< The last time at which that did not hold.
    std::map<ShardId, Points> owed{};
    std::optional<Instant> delayed_since{};
    std::string readiness{};
  };

  [[nodiscard]] Instant now() const { return world_.clock().Now(); }
  [[nodiscard]] static bool Owns(const Host& host, const SimShard& shard) {
    return std::ranges::count(shard.owners, &host) > 0;
  }
  [[nodiscard]] bool HasLedFor(Duration time, Instant since = {}) const {
    return cluster_.leader() != 0 && std::max(cluster_.elected_at(), since) + time < now();
  }
  [[nodiscard]] bool IsLeaderSettled() const { return HasLedFor(kNewLeader); }
  [[nodiscard]] bool IsOwed(const Host& host, ShardId id) {
    return Owns(host, cluster_.shards.at(id)) &&
           (hosts_[&host].owed[id] & ~host.disk.PointsOf(id)).any();
  }

  /// Whether a load balancer that has kept asking has got a positive answer for the running host.
  [[nodiscard]] bool IsAdmitted(const Host& host, supervisor::fitness::Readiness readiness) {
    std::optional<Instant>& since = hosts_[&host].delayed_since;
    if (!host.answers() || !cluster_.DelaysUndecided() ||
        readiness.kind != supervisor::fitness::Readiness::Kind::kUndecided) {
      since.reset();
      return readiness.gets_clients();
    }
    since = since.value_or(now());
    return *since + kUndecidedDelay <= now();
  }

  void UpdateHistories() {
    const bool can_read_all =
        IsLeaderSettled() && std::ranges::all_of(cluster_.hosts, &Host::answers);
    for (const Host& host : cluster_.hosts) {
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
  [[nodiscard]] bool IsFitFor(const Host& host, ShardId shard) {
    if (!hosts_[&host].is_fit) return false;
    const auto metadata = cluster_.metadata();
    return std::ranges::none_of(model::JobsOf(*metadata).jobs, [&](const auto& job) {
      const model::ShardTask& task = *job->tasks.at(0);
      return !model::HasEnded(job->state) && task.destination == host.id &&
             (shard == ShardId() || task.shard == shard);
    });
  }

  /// As `maintenance start` would judge it, if it was called at the host's return.
  [[nodiscard]] bool MayStandIn(const Host& host, ShardId id) const {
    if (cluster_.leader() == 0) return false;
    const auto report = cluster_.report();
    const auto metadata = cluster_.metadata();
    const supervisor::fitness::Judge judge(
        {*report, *metadata, world_.clock().WallNow(), hosts_.at(&host).changed_at});
    const supervisor::fitness::JudgedShard judged = judge.OfShard(id);
    const supervisor::fitness::JudgedCopy* copy = judged.Find(host.id);
    return copy != nullptr && IsFit(copy->conditions, supervisor::fitness::Purpose::kStandIn);
  }

  // These two return the stated rule that lets the owed node serve, or null.
  [[nodiscard]] const char* LimitOfClients(const Host& host) {
    if (now() > hosts_[&host].changed_at + kOverdueAfter - seconds(1)) return "overdue";
    const auto is_fit = [&](const Host& other) { return IsFitFor(other, {}); };
    return std::ranges::any_of(cluster_.hosts, is_fit) ? nullptr : "no node is fit";
  }
  [[nodiscard]] const char* LimitOfReads(const Host& host, ShardId id) {
    if (now() > hosts_[&host].changed_at + kOverdueAfter - seconds(1)) return "overdue";
    const History& history = hosts_[&host];
    if (!history.has_restarted && history.changed_at < history.left_at + kUnnoticedAbsence &&
        history.seen_at > now() - kNewLeader) {
      return "a short outage leaves the gateway its old verdict";
    }
    if (host.has_spent_its_wait() && !IsLeaderSettled()) return "the gateway has no verdict";
    const auto is_fit = [&](const Host* other) { return IsFitFor(*other, id); };
    return std::ranges::any_of(cluster_.shards.at(id).owners, is_fit) ? nullptr : "no owner is fit";
  }

  void Judge(const Host& host, ShardId id, const std::string& use, const char* limit) {
    if (!hosts_[&host].seen_at) limit = "no leader has had the time to see the absence";
    if (limit != nullptr) {
      ++counts_[std::string("limit: ") + limit];
    } else {
      world_.Violation(host.name() + " is owed points of shard " + std::to_string(id.value()) +
                       ", but " + use);
    }
  }

  /// A job that relied on an owed copy would delete the only copy that has these points.
  void CheckNoPointIsLost() {
    for (const auto& [id, shard] : cluster_.shards) {
      Points lost = shard.acknowledged;
      for (const Host& host : cluster_.hosts) lost &= ~host.disk.PointsOf(id);
      if (lost.any()) world_.Violation("shard " + std::to_string(id.value()) + " has lost points");
    }
  }

  SimWorld& world_;
  SimCluster& cluster_;
  Counts& counts_;
  std::map<const Host*, History> hosts_;
};

}  // namespace almanac::testing::sim::absences
