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

#include "model/conditions/evidence.h"
#include "supervisor/census/job_history.h"
#include "testing/sim/absences/stage.h"

namespace almanac::testing::sim::absences {

/// A shorter pause or loss of the network can go unnoticed. Two pings are up to 6 s apart, a ping
/// fails after 5 s, and the census reports that when its round ends, up to 3 s later.
inline constexpr seconds kUnnoticedAbsence{14};
/// A node that has had no fault for this long, and lacks no point, is healthy.
inline constexpr seconds kRecovery{25};
/// A new leader has read the queues and reached the gateways within this time.
inline constexpr seconds kNewLeader{10};
/// The leader reads the queues of a node that it waits for within this time.
inline constexpr seconds kQueueReading{5};

/// A new owner may lack the points of five seconds at its join.
inline constexpr std::uint64_t kJoinLagPoints = 10;

/// Whether an unfinished task fills the host's copy of that shard, or of any shard if that is 0.
inline bool IsFilled(const model::Cluster& cluster, const SimHost& host, ShardId shard) {
  bool is_filled = false;
  for (const auto& job : model::JobsOf(cluster).jobs) {
    job->ForEachUnfinished([&](std::size_t /*position*/, const model::ShardTask& task) {
      is_filled =
          is_filled || (task.destination == host.id && (shard == ShardId() || task.shard == shard));
      return is_filled;
    });
  }
  return is_filled;
}

class Client {
 public:
  explicit Client(Stage& cluster) : cluster_(cluster) {}

  void NoteFault(const SimHost& host, bool can_go_unnoticed) {
    History& history = hosts_[&host];
    history.sick_at = Instant::max();
    history.can_go_unnoticed = can_go_unnoticed;
    history.owed_at = Instant::max();
  }
  /// Call it before the disk is emptied. A refill needs a marker that has vanished, and an owner
  /// that has kept its copy.
  void NoteDiskLoss(const SimHost& host) {
    if (supervisor::RecordedEpoch(cluster_.cluster(), host.id) == 0) {
      for (const auto& [shard, copy] : host.copies)
        hosts_[&host].unmarked_losses[shard] |= copy.points;
    }
    hosts_[&host].has_lost_disk = true;
    for (const auto& [id, shard] : cluster_.shards) {
      const auto has_lost_copy = [&, id = id](const SimHost* owner) {
        return owner == &host || (hosts_[owner].has_lost_disk && owner->PointsOf(id).empty());
      };
      if (!std::ranges::all_of(shard.owners, has_lost_copy)) continue;
      hosts_[&host].last_copies[id] |= host.PointsOf(id);
    }
  }
  void NoteReturn(const SimHost& host) {
    hosts_[&host].sick_at = now();
    hosts_[&host].owed_at = now();
    Check();
  }

  void Check() {
    if (cluster_.leader() == 0) leaderless_at_ = now();
    const bool can_read_all =
        cluster_.leader() != 0 && std::ranges::all_of(cluster_.hosts, [](const SimHost& host) {
          return host.id == NodeId() || (host.answers() && host.is_attached());
        });
    std::set<const SimHost*> askers;
    NoteJoins();
    for (const SimHost& host : cluster_.hosts) {
      if (!host.answers() || host.id == NodeId()) continue;
      History& history = hosts_[&host];
      for (auto& [shard, lost] : history.last_copies) lost -= host.PointsOf(shard);
      // Only a reading of every sender ends a debt.
      const bool may_be_owed = history.owed_at > now() - kQueueReading;
      if (may_be_owed && (!can_read_all || LacksPoints(host))) history.owed_at = now();
      const bool has_been_away = history.sick_at != Instant::min();
      if (LacksPoints(host) || (may_be_owed && !can_read_all) ||
          (has_been_away && !IsDiskSettled(host))) {
        history.sick_at = std::max(history.sick_at, now());
      } else if (history.sick_at < now()) {
        history.can_go_unnoticed = false;
      }
      const auto readiness = cluster_.ReadinessOf(host);
      if (std::exchange(history.readiness, Name(readiness)) != Name(readiness)) {
        cluster_.Trace(host.name() + " is " + history.readiness);
      }
      if (readiness.gets_clients() && host.is_attached()) askers.insert(&host);
      if (!IsHealthy(host)) continue;
      cluster_.Tally("a healthy node was asked");
      if (!readiness.gets_clients()) Report(host, "is healthy, but " + history.readiness);
    }
    for (const auto& [id, shard] : cluster_.shards) {
      const bool is_asked_remotely = std::ranges::any_of(askers, [&](const SimHost* asker) {
        return !std::ranges::contains(shard.owners, asker);
      });
      for (SimHost* owner : shard.owners) {
        if (askers.contains(owner)) CheckRead(*owner, id, "its clients");
        if (is_asked_remotely && owner->answers()) ReadThroughGateway(*owner, id);
      }
    }
  }

 private:
  struct History {
    Instant sick_at = Instant::min();  ///< When it last had a fault, or lacked points.
    bool can_go_unnoticed = false;
    std::map<ShardId, PointSet> unmarked_losses{};
    bool has_lost_disk = false;
    std::map<ShardId, PointSet> last_copies{};  ///< Lost after all other owners had lost theirs.
    /// For each shard that a job has given it: the last point from before its join's lag.
    std::map<ShardId, std::uint64_t> joined_with{};
    std::string readiness{};
    Instant owed_at =
        Instant::min();  ///< When a leader last could not know that it is owed nothing.
    std::optional<Instant> held_since{};  ///< In the present time without a settled leader.
  };

  [[nodiscard]] Instant now() const { return cluster_.now(); }
  [[nodiscard]] bool IsHealthy(const SimHost& host) {
    return hosts_[&host].sick_at < now() - kRecovery;
  }
  [[nodiscard]] bool IsLeaderSettled() const { return leaderless_at_ < now() - kNewLeader; }
  [[nodiscard]] PointSet Missing(const SimHost& host, ShardId id) const {
    return cluster_.shards.at(id).acknowledged - host.PointsOf(id);
  }
  [[nodiscard]] bool LacksPoints(const SimHost& host) const {
    return std::ranges::any_of(cluster_.shards, [&](const auto& each) {
      return std::ranges::contains(each.second.owners, &host) && !Missing(host, each.first).empty();
    });
  }
  /// Whether the disk has its marker and needs no refill. Both need a leader.
  [[nodiscard]] bool IsDiskSettled(const SimHost& host) const {
    const model::Cluster& metadata = cluster_.cluster();
    return host.IsMarked(metadata) && supervisor::CountOpenRefills(metadata)[host.id] == 0 &&
           std::ranges::none_of(cluster_.shards, [&](const auto& each) {
             return model::DisksOf(metadata).IsDisplaced(each.first, host.id) ||
                    IsFilled(metadata, host, each.first);
           });
  }
  void NoteJoins() {
    for (const auto& [id, shard] : cluster_.shards) {
      for (const SimHost& host : cluster_.hosts) {
        if (std::ranges::contains(shard.owners, &host)) continue;
        hosts_[&host].joined_with[id] =
            shard.last_point - std::min(shard.last_point, kJoinLagPoints);
      }
    }
  }
  void Report(const SimHost& host, const std::string& what) { cluster_.Expect(false, host, what); }

  void ReadThroughGateway(SimHost& owner, ShardId id) {
    const gateway::Admission admission = owner.Admit(id);
    std::optional<Instant>& held_since = hosts_[&owner].held_since;
    if (IsLeaderSettled()) held_since.reset();
    if (admission == gateway::Admission::kServe) return CheckRead(owner, id, "another node");
    cluster_.Trace(owner.name() + (admission == gateway::Admission::kHold ? " holds" : " refuses"));
    if (!Missing(owner, id).empty()) cluster_.Tally("a gateway kept a stale copy back");
    if (!IsHealthy(owner)) return;
    if (admission != gateway::Admission::kHold)
      return Report(owner, "is healthy, but refuses reads");
    const Instant since = held_since.value_or(now());
    held_since = since;
    if (IsLeaderSettled() || now() - since > gateway::kVerdictWaitMax) {
      Report(owner, "is healthy, but holds reads");
    }
  }

  void CheckRead(const SimHost& owner, ShardId id, const std::string& reader) {
    if (Missing(owner, id).empty()) return;
    const char* limit = FindLimit(owner, id);
    if (limit == nullptr) return Report(owner, "serves a stale copy to " + reader);
    cluster_.Tally(std::string("limit: ") + limit);
  }

  /// Returns the stated limit that covers a read of this stale copy, or null.
  [[nodiscard]] const char* FindLimit(const SimHost& owner, ShardId id) {
    const auto is_healthy = [this](const SimHost* host) { return IsHealthy(*host); };
    if (std::ranges::none_of(cluster_.shards.at(id).owners, is_healthy)) {
      return "every owner has been away";
    }
    if (hosts_[&owner].can_go_unnoticed) return "an absence that can go unnoticed";
    if (now() < cluster_.shards.at(id).created_at + seconds(1)) return "a new shard";
    if (!IsLeaderSettled()) return "a change of leader";
    if (IsFilled(cluster_.cluster(), owner, id) &&
        Missing(owner, id).front() > hosts_[&owner].joined_with[id]) {
      return "a new owner lacks the newest points";
    }
    const PointSet unexplained = Missing(owner, id) - hosts_[&owner].unmarked_losses[id];
    if (unexplained.empty()) return "a loss before the first marker";
    const bool was_last = (unexplained - hosts_[&owner].last_copies[id]).empty();
    return was_last ? "all replicas were lost" : nullptr;
  }

  Stage& cluster_;
  std::map<const SimHost*, History> hosts_;
  Instant leaderless_at_ = Instant::min();
};

}  // namespace almanac::testing::sim::absences
