// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Data nodes that downsample raw points at any run-interval while those points expire, around the
// production rule and state machine. Unlike querier_world.h, it jumps from one event to the next,
// so it can cover days.
//
// Layer: testing.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "model/apply/apply.h"
#include "model/lookups.h"
#include "server/leases/querier_rule.h"
#include "testing/coverage.h"

namespace almanac::server {

/// Shard groups last an hour. The nodes have the ids 1, 2 and so on.
class DownsamplingWorld {
 public:
  struct Settings {
    std::vector<Duration> first_requests{};  ///< Of each node, from a full hour.
    Duration run_interval = std::chrono::minutes(30);
    Duration lease = std::chrono::minutes(1);
    Duration retention = std::chrono::hours(2);
    Duration interval = std::chrono::minutes(1);
    Duration resample_every{};
    Duration resample_for{};
    Duration expiry_delay = std::chrono::minutes(7);  ///< Until the next retention check.
  };

  explicit DownsamplingWorld(Settings settings)
      : settings_(std::move(settings)),
        next_expiry_(now_ + settings_.expiry_delay),
        cluster_(model::BootstrapCluster({1}, "m:8091", "m:8089", model::kSupportedLevel)) {
    for (const Duration first : settings_.first_requests) {
      const NodeId id(nodes_.size() + 1);
      const std::string host = "d" + std::to_string(id.value());
      Commit(model::CreateDataNode{host + ":8086", host + ":8088"});
      facts.nodes[id].presence.start = {Instant(), 1, instant()};
      nodes_[id].next_request = now_ + first;
    }
    CreateQuery();
    for (Duration at = now_ - settings_.retention - kHour; at <= now_; at += kHour) AddGroup(at);
  }

  void Run(Duration time) {
    for (const Duration end = now_ + time; now_ < end;) {
      auto& [id, node] = *std::ranges::min_element(
          nodes_, {}, [](const auto& each) { return each.second.acts_at(); });
      now_ = std::min({end, next_expiry_, node.acts_at()});
      if (now_ == next_expiry_) {
        TakeGroup(Floor(now_ - settings_.retention - kHour, kHour), /*is_expiry=*/true);
        AddGroup(Floor(now_, kHour) + kHour);
        next_expiry_ += kHour;
      } else if (now_ == node.acts_at()) {
        Act(id, &node);
      }
    }
  }
  void Freeze(NodeId id, Duration time) {
    nodes_[id].away_until = now_ + time;
    facts.nodes[id].state = QuerierState::kDown;
  }
  void Restart(NodeId id, Duration downtime) {
    nodes_[id] = {.next_request = now_ + downtime + settings_.run_interval, .has_crashed = true};
    facts.nodes[id].presence.start.refused_at = instant();
    Freeze(id, downtime);
  }
  /// The node's next requests reach no server, but the leader still reaches the node.
  void LoseRequests(NodeId id, int count) {
    nodes_[id].next_request += count * settings_.run_interval;
    nodes_[id].has_missed_a_run = true;
  }
  void DropShard(Duration age) { TakeGroup(Floor(now_ - age, kHour), /*is_expiry=*/false); }
  void ChangeLeader() { rule = QuerierRule(instant()); }

  [[nodiscard]] QuerierSituation Situation() const {
    return {lease(), now_.count(), facts, instant(), WallTime{now_.count()}};
  }
  [[nodiscard]] std::vector<NodeId> unsafe() const { return rule.FindUnsafe(Situation()).nodes; }
  [[nodiscard]] int runs(NodeId id) const { return nodes_.at(id).runs; }
  /// The intervals since the first run that are due, and have never had their right result.
  [[nodiscard]] int CountMissing() const {
    const Duration end = now_ - settings_.run_interval - run_time - settings_.interval - every();
    int missing = 0;
    for (Duration at = Floor(first_run_.value_or(kStart), settings_.interval); at < end;
         at += settings_.interval) {
      missing += is_right_.contains(at) ? 0 : 1;
    }
    return missing;
  }

  static constexpr Duration kStart = std::chrono::hours(24'000);

  QuerierFacts facts;
  QuerierRule rule{Instant() + kStart};
  Duration run_time{};
  testing::Coverage coverage;
  int events = 0;  ///< Of gaps and recomputations.
  /// Right results that a node has overwritten, although it was without a current grant when a
  /// shard that it would reread was dropped, or when one expired and the node has also missed a
  /// run.
  int overwritten = 0;

 private:
  struct Node {
    Duration next_request{};
    bool has_crashed = false;
    std::optional<Duration> away_until{};
    std::optional<Duration> last_run{};
    int runs = 0;
    // Since its last grant:
    int refusals = 0;
    bool has_missed_a_run = false;
    bool has_met_expiry = false;
    bool has_met_drop = false;

    [[nodiscard]] Duration acts_at() const { return away_until.value_or(next_request); }
  };
  static constexpr Duration kHour = std::chrono::hours(1);

  static Duration Floor(Duration time, Duration step) { return time - time % step; }
  [[nodiscard]] Instant instant() const { return Instant() + now_; }
  [[nodiscard]] Duration every() const {
    return settings_.resample_every == Duration() ? settings_.interval : settings_.resample_every;
  }
  /// The oldest interval of a run that was due at that time.
  [[nodiscard]] Duration FirstInterval(Duration due) const {
    const Duration span = std::max({settings_.resample_for, settings_.interval, every()});
    return Floor(due + settings_.interval - span - Duration(1), settings_.interval);
  }
  [[nodiscard]] const model::Lease& lease() const {
    const auto& leases = cluster_->private_state().leases->leases;
    return leases.empty() ? ungranted_ : leases.front();
  }

  model::Outcome Propose(const model::Command& command) {
    model::EntryContext entry;
    entry.wall_now = WallTime{now_.count()};
    entry.cluster_time = now_.count();
    model::Applied applied = model::Apply(cluster_, command, entry);
    cluster_ = applied.next;
    return applied.outcome;
  }
  void Commit(const model::Command& command) { EXPECT_EQ(Propose(command).error, ""); }
  void CreateQuery() {
    const auto clause = [](const std::string& word, Duration time) {
      return time == Duration() ? "" : word + std::to_string(time.count()) + "ns ";
    };
    model::CreateDatabase database;
    database.name = "db";
    Commit(database);
    Commit(model::CreateRetentionPolicy{
        "db", {"raw", settings_.retention.count(), kHour.count(), 9}, true});
    Commit(model::CreateContinuousQuery{
        "db", "q",
        clause("EVERY ", settings_.resample_every) + clause("FOR ", settings_.resample_for) +
            clause("BEGIN SELECT count(v) INTO n FROM raw.m GROUP BY time(", settings_.interval) +
            ") END"});
    facts.queries = model::ReachesOfQueries(cluster_->public_state());
  }
  void AddGroup(Duration start) {
    Commit(model::CreateShardGroup{"db", "raw", start.count()});
    groups_[start] = cluster_->public_state().max_shard_id;
  }
  /// Each group has one shard, with the group's id.
  void TakeGroup(Duration start, bool is_expiry) {
    const auto group = groups_.extract(start);
    if (!group) return;
    ++coverage[is_expiry ? "expired shard" : "dropped shard"];
    if (is_expiry) {
      Commit(model::DeleteShardGroup{"db", "raw", ShardGroupId(group.mapped().value())});
    } else {
      Commit(model::DropShard{group.mapped()});
    }
    for (auto& [id, node] : nodes_) {
      const model::QueryRunner* record = lease().FindRunner(id);
      const std::optional<Duration> last_run = node.last_run;
      if (!last_run || (id == lease().owner && now_.count() < record->granted_until)) continue;
      if (std::max(FirstInterval(*last_run + every()), start) <
          std::min(FirstInterval(Floor(now_, every()) + every()), start + kHour)) {
        (is_expiry ? node.has_met_expiry : node.has_met_drop) = true;
      }
    }
  }

  void Act(NodeId id, Node* node) {
    if (std::exchange(node->away_until, std::nullopt)) return Return(id, node);
    node->next_request = now_ + settings_.run_interval;
    if (IsGranted(id)) {
      Compute(node);
      *node = {
          .next_request = node->next_request, .last_run = node->last_run, .runs = node->runs + 1};
      return;
    }
    if (node->has_met_drop) ++coverage["refusal after a drop"];
    if (node->has_met_expiry && node->has_missed_a_run) ++coverage["refusal after an expiry"];
    // The leader may use one turn to learn how often the node asks.
    const model::QueryRunner* record = lease().FindRunner(id);
    if (++node->refusals > 1 || record == nullptr || record->period != 0) {
      node->has_missed_a_run = true;
    }
  }
  void Return(NodeId id, Node* node) {
    QuerierNode& seen = facts.nodes[id];
    ++coverage[node->has_crashed ? "restart" : "freeze"];
    if (std::exchange(node->has_crashed, false)) seen.presence.start = {instant(), now_.count()};
    seen.state = QuerierState::kSound;
    seen.presence.returned_at = instant();
    seen.presence.start.shown_at = instant() + Duration(1);
    // A delay within the ordinary variation of the runs is no missed run.
    const Duration variation = run_time + settings_.run_interval / 10 + std::chrono::seconds(1);
    if (now_ > node->next_request + variation) node->has_missed_a_run = true;
    node->next_request = std::max(node->next_request, now_);
  }
  /// Does what Leases::AcquireQuerier() does.
  bool IsGranted(NodeId id) {
    for (auto& [other, seen] : facts.nodes) {
      const model::QueryRunner* former =
          other == lease().owner ? nullptr : lease().FindRunner(other);
      seen.has_expiring_sources =
          former != nullptr &&
          HasExpiringSources(*cluster_, facts.queries, *former, WallTime{now_.count()});
    }
    const QuerierStep step = rule.Ask(Situation(), id);
    if (step.forget) Commit(*step.forget);
    const std::int64_t duration = settings_.lease.count();
    if (step.kind == QuerierStep::Kind::kPause) {
      Propose(model::AcquireLease{ungranted_.name, id, duration});
    } else if (step.kind == QuerierStep::Kind::kPass || !step.records.empty()) {
      Commit(model::GrantQueries{{lease().owner, step.to, duration, step.idle_since.unix_nanos},
                                 step.records,
                                 0,
                                 step.excuses_expiry});
    }
    events += step.idle_since != WallTime() || step.recomputes_since != WallTime() ? 1 : 0;
    return step.to == id;
  }
  void Compute(Node* node) {
    first_run_ = first_run_.value_or(now_);
    const Duration due = node->last_run.value_or(now_ - every()) + every();
    if (now_ < due) return;
    ++coverage["run"];
    node->last_run = Floor(now_, every());
    node->next_request += run_time;
    const bool was_barred = node->has_met_drop || (node->has_met_expiry && node->has_missed_a_run);
    for (Duration at = FirstInterval(due); at + settings_.interval <= now_;
         at += settings_.interval) {
      if (groups_.contains(Floor(at, kHour))) {
        is_right_[at] = true;
      } else if (is_right_.contains(at) && std::exchange(is_right_[at], false) && was_barred) {
        ++overwritten;
      }
    }
  }

  const Settings settings_;
  const model::Lease ungranted_{
      std::string(model::kContinuousQuerier), {}, 0, 0, settings_.lease.count(), {}};
  Duration now_ = kStart;
  Duration next_expiry_;
  std::shared_ptr<const model::Cluster> cluster_;
  std::map<NodeId, Node> nodes_;
  std::map<Duration, ShardId> groups_;  ///< The live ones, by their start.
  std::optional<Duration> first_run_;
  /// By the start of each interval that has once had its right result: whether it still has.
  std::map<Duration, bool> is_right_;
};

}  // namespace almanac::server
