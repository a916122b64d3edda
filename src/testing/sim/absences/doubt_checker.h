// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Checks the record of copies against what has really happened:
//
//   - A copy that no fault has harmed never costs its node the clients, nor counts as unreadable.
//   - While a harmed copy lacks points, no committed doubt about it ends, and every leader obeys
//   it.
//   - A shard with an unharmed copy is never lost, and a loss lasts while its points are missing.
//
// Layer: testing/sim.
#pragma once

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "supervisor/census/shard_notes.h"
#include "testing/sim/absences/client.h"

namespace almanac::testing::sim::absences {

class DoubtChecker {
 public:
  explicit DoubtChecker(Stage& cluster) : cluster_(cluster) {}

  /// Call it just before the fault.
  void NoteHarm(const SimHost& host, ShardId shard) {
    harms_[{shard, host.id}] = {host.PointsOf(shard)};
  }

  /// A drop removes this copy before the leader knows when its node started. That looks exactly
  /// like a failure to open, until the drop reaches the metadata.
  void NoteEarlyDrop(const SimHost& host, ShardId shard) { dropped_.emplace(shard, host.id); }

  /// A delete empties this copy before the leader knows when its node started. That looks exactly
  /// like a start without its files, until the leader has read the other owners again.
  void NoteEarlyDelete(const SimHost& host, ShardId shard) {
    deleted_at_[{shard, host.id}] = cluster_.now();
  }

  /// Call it just before a fault that strikes every copy of the shard.
  void NoteLoss(ShardId shard) { losses_[shard] = {cluster_.shards.at(shard).acknowledged}; }
  [[nodiscard]] bool IsLost(ShardId shard) const {
    return std::ranges::contains(supervisor::LostShards(cluster_.cluster()), shard);
  }
  /// A healthy copy of the shard may be blamed, because another one still counts deleted points.
  void Exempt(ShardId shard) { exempt_.insert(shard); }

  /// What the leader says of the copy, including kDamaged. There must be a leader.
  [[nodiscard]] supervisor::fitness::Conditions ConditionsOf(const SimHost& host,
                                                             ShardId shard) const {
    const auto report = cluster_.report();
    const auto metadata = cluster_.metadata();
    const supervisor::fitness::Judge judge({*report, *metadata, cluster_.wall_now()});
    const supervisor::fitness::JudgedShard judged = judge.OfShard(shard);
    const supervisor::fitness::JudgedCopy* copy = judged.Find(host.id);
    if (copy == nullptr) return {Condition::kUnlisted};
    return copy->is_damaged ? copy->conditions.With({Condition::kDamaged}) : copy->conditions;
  }

  void Check() {
    for (const auto& [id, shard] : cluster_.shards) {
      if (losses_.contains(id)) {
        CheckLoss(id, losses_.at(id));
        continue;
      }
      // A drop removes every copy before it changes the metadata.
      const SimHost& last = *shard.owners.back();
      cluster_.Expect(!last.copies.contains(id) || !IsLost(id), last,
                      "has a shard that counts as lost");
      if (exempt_.contains(id)) continue;
      for (const SimHost* owner : shard.owners) {
        const auto harm = harms_.find({id, owner->id});
        if (harm != harms_.end()) {
          CheckHarmed(*owner, id, harm->second);
        } else if (cluster_.leader() != 0) {
          cluster_.Tally("a healthy copy was judged");
          if (!IsBlamed(*owner, id)) continue;
          cluster_.Expect(dropped_.contains({id, owner->id}) || HasOutdatedWitness(*owner, id),
                          *owner, "is healthy, but counts as damaged");
          cluster_.Tally("limit: a drop or a delete met the leader's first look at a process");
        }
      }
    }
  }

 private:
  using Condition = supervisor::fitness::Condition;

  struct Harm {
    PointSet lost;
    bool was_doubted = false;
    bool was_certain = false;
  };

  [[nodiscard]] bool IsBlamed(const SimHost& host, ShardId shard) const {
    const supervisor::fitness::Conditions is = ConditionsOf(host, shard);
    return is.Has(Condition::kUnreadable) ||
           (is.Has(Condition::kDamaged) && cluster_.ReadinessOf(host).bar == Condition::kDamaged);
  }

  [[nodiscard]] bool HasOutdatedWitness(const SimHost& host, ShardId shard) const {
    const auto deleted = deleted_at_.find({shard, host.id});
    if (deleted == deleted_at_.end() || cluster_.now() > deleted->second + seconds(3)) {
      return false;
    }
    const auto report = cluster_.report();
    return std::ranges::any_of(cluster_.shards.at(shard).owners, [&](const SimHost* other) {
      return other != &host && report->Find(other->id)->reading.asked_at < deleted->second;
    });
  }

  void CheckLoss(ShardId id, Harm& loss) {
    const SimShard& shard = cluster_.shards.at(id);
    PointSet missing = loss.lost;
    for (const SimHost* owner : shard.owners) missing -= owner->PointsOf(id);
    const bool is_lost = IsLost(id);
    if (!std::exchange(loss.was_certain, is_lost) || missing.empty()) return;
    cluster_.Tally("a recorded loss was judged");
    cluster_.Expect(is_lost, *shard.owners.front(),
                    "lacks the points of a shard whose loss has ended");
  }

  void CheckHarmed(const SimHost& host, ShardId shard, Harm& harm) {
    if (((harm.lost & cluster_.shards.at(shard).acknowledged) - host.PointsOf(shard)).empty())
      return;
    const auto metadata = cluster_.metadata();
    const model::Observations& record = model::ObservationsOf(*metadata);
    const model::ShardNote* note = record.notes.Find(shard);
    const model::CopyState state = StateOfCopy(record.copies, shard, host.id);
    const bool is_doubted = !state.doubts.empty() ||
                            (note != nullptr && std::ranges::contains(note->missed_by, host.id));
    const bool is_certain =
        !state.doubts.empty() && state.doubts.back().cause >= model::DoubtCause::kUnopened;
    cluster_.Expect(is_doubted || !harm.was_doubted, host, "lacks points, but its doubt has ended");
    cluster_.Expect(is_certain || !harm.was_certain, host,
                    "lacks points, but is only suspected again");
    harm = {harm.lost, is_doubted, is_certain};
    if (!is_doubted || cluster_.leader() == 0) return;
    cluster_.Tally("a committed doubt was judged");
    const supervisor::fitness::Conditions is = ConditionsOf(host, shard);
    cluster_.Expect(!IsFit(is, supervisor::fitness::Purpose::kStandIn), host,
                    "may stand in despite its doubt");
    cluster_.Expect(!is_certain || is.HasAny({Condition::kDamaged, Condition::kUnlisted}), host,
                    "does not count as damaged, despite its doubt");
  }

  Stage& cluster_;
  std::map<std::pair<ShardId, NodeId>, Harm> harms_;
  std::set<std::pair<ShardId, NodeId>> dropped_;
  std::map<std::pair<ShardId, NodeId>, Instant> deleted_at_;
  std::map<ShardId, Harm> losses_;
  std::set<ShardId> exempt_;
};

}  // namespace almanac::testing::sim::absences
