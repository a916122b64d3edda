// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A client that obeys /data-ready, and tries every way to read every copy. It checks two promises:
// it reads no stale copy while a current one is reachable, and no healthy node loses its clients or
// its reads. It judges by what has really happened, never by what the census believes. Each
// exception is a limit that the manual states.
//
// Layer: testing/sim.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "testing/sim/absences/cluster.h"

namespace almanac::testing::sim::absences {

/// A shorter pause or loss of the network can go unnoticed.
inline constexpr seconds kUnnoticedAbsence{12};
/// A node that has had no fault for this long, and lacks no point, is healthy.
inline constexpr seconds kRecovery{25};
/// A new leader has read the queues and reached the gateways within this time.
inline constexpr seconds kNewLeader{10};
/// The leader reads the queues of a node that it waits for within this time.
inline constexpr seconds kQueueReading{5};

/// How often each kind of observation was made.
using Counts = std::map<std::string, std::uint64_t>;

class Client {
 public:
  Client(SimWorld& world, SimCluster& cluster, Counts& counts)
      : world_(world), cluster_(cluster), counts_(counts) {}

  void NoteFault(const Host& host, bool can_go_unnoticed) {
    History& history = hosts_[&host];
    history.sick_at = Instant::max();
    history.can_go_unnoticed = can_go_unnoticed;
    history.owed_at = Instant::max();
  }
  /// No refill restores the points that an unmarked disk has lost.
  void NoteUnmarkedLoss(const Host& host) {
    for (const auto& [shard, copy] : host.disk.copies) {
      hosts_[&host].unmarked_losses[shard] |= copy.points();
    }
  }
  /// Call it before the disk is emptied. A refill needs an owner that has kept its copy.
  void NoteDiskLoss(const Host& host) {
    hosts_[&host].has_lost_disk = true;
    for (const auto& [id, shard] : cluster_.shards) {
      const auto has_lost_copy = [&, id = id](const Host* owner) {
        return owner == &host || (hosts_[owner].has_lost_disk && owner->disk.PointsOf(id).none());
      };
      if (!std::ranges::all_of(shard.owners, has_lost_copy)) continue;
      hosts_[&host].last_copies[id] |= host.disk.PointsOf(id);
    }
  }
  void NoteReturn(const Host& host) {
    hosts_[&host].sick_at = now();
    hosts_[&host].owed_at = now();
    Check();
  }

  void Check() {
    if (cluster_.leader() == 0) leaderless_at_ = now();
    const bool can_read_all =
        cluster_.leader() != 0 && std::ranges::all_of(cluster_.hosts, [](const Host& host) {
          return host.id == NodeId() || (host.answers() && host.is_attached());
        });
    std::set<const Host*> askers;
    for (const Host& host : cluster_.hosts) {
      if (!host.answers() || host.id == NodeId()) continue;
      History& history = hosts_[&host];
      // Only a reading of every sender ends a debt.
      const bool may_be_owed = history.owed_at > now() - kQueueReading;
      if (may_be_owed && (!can_read_all || LacksPoints(host))) history.owed_at = now();
      const bool has_been_away = history.sick_at != Instant::min();
      if (LacksPoints(host) || (may_be_owed && !can_read_all) ||
          (has_been_away && !cluster_.IsDiskSettled(host))) {
        history.sick_at = std::max(history.sick_at, now());
      } else if (history.sick_at < now()) {
        history.can_go_unnoticed = false;
      }
      const auto readiness = cluster_.ReadinessOf(host);
      if (std::exchange(history.readiness, Name(readiness)) != Name(readiness)) {
        world_.trace().Add(host.name() + " is " + history.readiness, {});
      }
      if (readiness.gets_clients() && host.is_attached()) askers.insert(&host);
      if (!IsHealthy(host)) continue;
      ++counts_["a healthy node was asked"];
      if (!readiness.gets_clients()) Report(host, "is healthy, but " + history.readiness);
    }
    for (const auto& [id, shard] : cluster_.shards) {
      const bool is_asked_remotely = std::ranges::any_of(
          askers, [&](const Host* asker) { return std::ranges::count(shard.owners, asker) == 0; });
      for (Host* owner : shard.owners) {
        if (askers.contains(owner)) CheckRead(*owner, id, "its clients");
        if (is_asked_remotely && owner->answers()) ReadThroughGateway(*owner, id);
      }
    }
  }

 private:
  struct History {
    Instant sick_at = Instant::min();  ///< When it last had a fault, or lacked points.
    bool can_go_unnoticed = false;
    std::map<ShardId, Points> unmarked_losses{};
    bool has_lost_disk = false;
    std::map<ShardId, Points> last_copies{};  ///< Lost after all other owners had lost theirs.
    std::string readiness{};
    Instant owed_at =
        Instant::min();  ///< When a leader last could not know that it is owed nothing.
    std::optional<Instant> held_since{};  ///< In the present time without a settled leader.
  };

  [[nodiscard]] Instant now() const { return world_.clock().Now(); }
  [[nodiscard]] bool IsHealthy(const Host& host) {
    return hosts_[&host].sick_at < now() - kRecovery;
  }
  [[nodiscard]] bool IsLeaderSettled() const { return leaderless_at_ < now() - kNewLeader; }
  [[nodiscard]] Points Missing(const Host& host, ShardId id) const {
    return cluster_.shards.at(id).acknowledged & ~host.disk.PointsOf(id);
  }
  [[nodiscard]] bool LacksPoints(const Host& host) const {
    return std::ranges::any_of(cluster_.shards, [&](const auto& each) {
      return std::ranges::count(each.second.owners, &host) > 0 && Missing(host, each.first).any();
    });
  }
  void Report(const Host& host, const std::string& what) {
    world_.Violation(host.name() + " " + what);
  }

  void ReadThroughGateway(Host& owner, ShardId id) {
    const gateway::Admission admission = owner.Admit(id);
    std::optional<Instant>& held_since = hosts_[&owner].held_since;
    if (IsLeaderSettled()) held_since.reset();
    if (admission == gateway::Admission::kServe) return CheckRead(owner, id, "another node");
    world_.trace().Add(admission == gateway::Admission::kHold ? "hold" : "refuse",
                       {owner.id.value(), id.value()});
    if (Missing(owner, id).any()) ++counts_["a gateway kept a stale copy back"];
    if (!IsHealthy(owner)) return;
    if (admission != gateway::Admission::kHold)
      return Report(owner, "is healthy, but refuses reads");
    const Instant since = held_since.value_or(now());
    held_since = since;
    if (IsLeaderSettled() || now() - since > gateway::kVerdictWaitMax) {
      Report(owner, "is healthy, but holds reads");
    }
  }

  void CheckRead(const Host& owner, ShardId id, const std::string& reader) {
    if (Missing(owner, id).none()) return;
    const char* limit = FindLimit(owner, id);
    if (limit == nullptr) return Report(owner, "serves a stale copy to " + reader);
    ++counts_[std::string("limit: ") + limit];
  }

  /// Returns the stated limit that covers a read of this stale copy, or null.
  [[nodiscard]] const char* FindLimit(const Host& owner, ShardId id) {
    const auto is_healthy = [this](const Host* host) { return IsHealthy(*host); };
    if (std::ranges::none_of(cluster_.shards.at(id).owners, is_healthy)) {
      return "every owner has been away";
    }
    if (hosts_[&owner].can_go_unnoticed) return "an absence that can go unnoticed";
    if (now() < cluster_.shards.at(id).created_at + seconds(1)) return "a new shard";
    if (!IsLeaderSettled()) return "a change of leader";
    const Points unexplained = Missing(owner, id) & ~hosts_[&owner].unmarked_losses[id];
    if (unexplained.none()) return "a loss before the first marker";
    const bool was_last = (unexplained & ~hosts_[&owner].last_copies[id]).none();
    return was_last ? "all replicas were lost" : nullptr;
  }

  SimWorld& world_;
  SimCluster& cluster_;
  Counts& counts_;
  std::map<const Host*, History> hosts_;
  Instant leaderless_at_ = Instant::min();
};

}  // namespace almanac::testing::sim::absences
