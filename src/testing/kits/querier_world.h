// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Three data nodes that ask for the lease of continuous queries and compute results as real ones
// do, around the production rule and state machine.
//
// Layer: testing.
#pragma once

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "model/apply/apply.h"
#include "model/lookups.h"
#include "server/leases/querier_rule.h"

namespace almanac::server {

inline constexpr NodeId kNodeA{1};
inline constexpr NodeId kNodeB{2};
inline constexpr NodeId kNodeC{3};

/// kNodeA holds the lease at first. The query's interval is 5 s.
class QuerierWorld {
 public:
  struct Options {
    Duration shift{};                               ///< Moves the requests against the intervals.
    Duration lag = std::chrono::milliseconds(300);  ///< Moves them against each other.
    Duration pace = std::chrono::seconds(1);
    bool resamples = false;  ///< RESAMPLE FOR 30s.
  };

  explicit QuerierWorld(std::set<NodeId> owners) : QuerierWorld(std::move(owners), Options()) {}
  QuerierWorld(std::set<NodeId> owners, const Options& options)
      : options_(options), now_(Instant() + std::chrono::hours(1) + options.shift) {
    facts.owners = {std::move(owners)};
    Duration phase{};
    for (const NodeId id : {kNodeA, kNodeB, kNodeC}) {
      const std::string host = "d" + std::to_string(id.value());
      EXPECT_TRUE(Commit(model::CreateDataNode{host + ":8086", host + ":8088"}));
      facts.nodes[id].presence.start = {Instant(), 1, now_};
      nodes_[id].next_request = now_ + phase % options.pace;
      phase += options.lag;
    }
    CreateQuery();
    EXPECT_TRUE(Renew(kNodeA));
    first_interval_ = Interval();
    Run(10 * options.pace);
  }

  void Run(Duration time) {
    for (const Instant end = now_ + time; now_ < end; now_ += std::chrono::milliseconds(50)) {
      for (auto& [id, node] : nodes_) {
        if (now_ < node.next_request) continue;
        node.next_request += options_.pace;
        if (!node.asks || !IsGranted(id)) continue;
        Compute(id, &node);
        node.next_request += run_time;
      }
    }
  }
  void Mark(NodeId id) {
    facts.nodes[id].is_in_maintenance = true;
    AwaitClearance(id);
  }
  void AwaitClearance(NodeId id) {
    for (const Instant began = now_; CheckStop(id) != QuerierStop::kHarmless;) {
      ASSERT_LE(now_ - began, 6 * options_.pace) << "a handover takes at most six requests";
      Run(std::chrono::milliseconds(50));
    }
  }
  void CallOffMaintenance(NodeId id) {
    Mark(id);
    facts.nodes[id].is_in_maintenance = false;
  }
  void Stop(NodeId id) {
    Freeze(id);
    nodes_[id].last_interval.reset();
    nodes_[id].has_stopped = true;
    facts.nodes[id].presence.start.refused_at = now_;
  }
  void Freeze(NodeId id) {
    Silence(id);
    facts.nodes[id].state = QuerierState::kDown;
  }
  void Silence(NodeId id) { nodes_[id].asks = false; }
  /// The mark ends first, and the census notices the node only after it has begun to serve reads.
  void Return(NodeId id) {
    QuerierNode& seen = facts.nodes[id];
    supervisor::ProcessStart start = seen.presence.start;
    if (std::exchange(nodes_[id].has_stopped, false)) start = {now_, wall().unix_nanos};
    seen.is_in_maintenance = false;
    nodes_[id].asks = nodes_[id].lacks_points = true;
    Run(std::chrono::seconds(2));
    start.shown_at = now_ + Duration(1);
    seen = {QuerierState::kReturning, false, {now_, start}};
    Run(std::chrono::seconds(8));
    nodes_[id].lacks_points = false;
    seen.state = QuerierState::kSound;
  }
  /// The node restarts, and the points that it has missed stay on a sender that is down.
  void ReturnWithoutSender(NodeId id) {
    nodes_[id].asks = true;
    nodes_[id].has_stopped = false;
    nodes_[id].lacks_before = Interval() + 1;
    facts.nodes[id] = {
        QuerierState::kReturning, false, {now_, {now_, wall().unix_nanos, now_ + Duration(1)}}};
    facts.nodes[id].complete_since = wall();
  }
  void Reboot(NodeId id, Duration downtime) {
    Mark(id);
    Stop(id);
    Run(downtime);
    Return(id);
  }
  void ChangeLeader() { rule = QuerierRule(now_); }
  /// Drops the source points up to the present.
  void DropPoints() {
    EXPECT_TRUE(Commit(model::CreateShardGroup{"db", "autogen", wall().unix_nanos}));
    EXPECT_TRUE(Commit(model::DropShard{cluster_->public_state().max_shard_id}));
    dropped_before_ = Interval();
  }

  [[nodiscard]] QuerierSituation Situation() const {
    return {lease(), wall().unix_nanos, facts, now_, wall()};
  }
  [[nodiscard]] QuerierStop CheckStop(NodeId id) const { return rule.CheckStop(Situation(), id); }
  [[nodiscard]] UnsafeQueriers unsafe() const { return rule.FindUnsafe(Situation()); }
  [[nodiscard]] const model::Lease& lease() const {
    return cluster_->private_state().leases->leases.front();
  }
  [[nodiscard]] NodeId holder() const { return lease().owner; }
  [[nodiscard]] Instant now() const { return now_; }
  [[nodiscard]] WallTime wall() const { return {now_.time_since_epoch().count()}; }
  /// The intervals without a right result, except those that may not be due yet.
  [[nodiscard]] std::int64_t CountBad() const {
    const std::int64_t end = Interval() - 1 - (options_.pace + run_time) / std::chrono::seconds(5);
    return end - first_interval_ - std::ranges::count_if(right_, [&](std::int64_t at) {
             return first_interval_ <= at && at < end;
           });
  }

  QuerierFacts facts;
  QuerierRule rule{Instant()};
  Duration run_time{};
  std::vector<WallTime> gaps;
  std::vector<WallTime> recomputations;
  int passes = 0;
  int overwritten = 0;  ///< Right results that a run has replaced with wrong ones.

 private:
  struct Node {
    Instant next_request;
    bool asks = true;
    bool lacks_points = false;
    bool has_stopped = false;
    std::optional<std::int64_t> last_interval{};
    std::int64_t lacks_before = 0;  ///< It lacks points of the intervals before this one.
  };
  static constexpr std::int64_t kLeaseNanos = 60'000'000'000;

  [[nodiscard]] std::int64_t Interval() const {
    return now_.time_since_epoch() / std::chrono::seconds(5);
  }
  bool Commit(const model::Command& command) {
    model::EntryContext entry;
    entry.wall_now = wall();
    entry.cluster_time = wall().unix_nanos;
    entry.retention_autocreate = true;
    const model::Applied applied = model::Apply(cluster_, command, entry);
    cluster_ = applied.next;
    return applied.outcome.ok();
  }
  void CreateQuery() {
    model::CreateDatabase database;
    database.name = "db";
    EXPECT_TRUE(Commit(database));
    EXPECT_TRUE(Commit(model::CreateContinuousQuery{
        "db", "q",
        std::string(options_.resamples ? "RESAMPLE FOR 30s " : "") +
            "BEGIN SELECT count(v) INTO n FROM m GROUP BY time(5s) END"}));
    facts.queries = model::ReachesOfQueries(cluster_->public_state());
  }
  bool Renew(NodeId id) {
    return Commit(model::AcquireLease{std::string(model::kContinuousQuerier), id, kLeaseNanos});
  }
  bool IsGranted(NodeId id) {
    const QuerierStep step = rule.Ask(Situation(), id);
    if (step.forget) Commit(*step.forget);
    if (step.kind == QuerierStep::Kind::kRefuse) return false;
    const bool is_pause = step.kind == QuerierStep::Kind::kPause;
    const model::GrantQueries grant{{holder(), step.to, kLeaseNanos, step.idle_since.unix_nanos},
                                    step.records,
                                    0,
                                    step.excuses_expiry};
    EXPECT_TRUE(step.kind == QuerierStep::Kind::kPass || id == holder());
    EXPECT_TRUE(is_pause ? Renew(id) : Commit(grant));
    passes += step.kind == QuerierStep::Kind::kPass ? 1 : 0;
    if (step.idle_since != WallTime()) gaps.push_back(step.idle_since);
    if (step.recomputes_since != WallTime()) recomputations.push_back(step.recomputes_since);
    return !is_pause && holder() == id;
  }
  void Compute(NodeId id, Node* node) {
    if (node->last_interval == Interval()) return;
    const bool is_wrong =
        facts.Of(id).reads_joining_copy || std::ranges::any_of(nodes_, [&](const auto& each) {
          return each.second.lacks_points && (each.first == id || facts.MayRead(id, each.first));
        });
    const std::int64_t first =
        node->last_interval.value_or(Interval()) - (options_.resamples ? 5 : 0);
    for (std::int64_t at = first; at < Interval(); ++at) {
      if (!is_wrong && at >= std::max(dropped_before_, node->lacks_before)) {
        right_.insert(at);
      } else if (right_.erase(at) > 0) {
        ++overwritten;
      }
    }
    node->last_interval = Interval();
  }

  const Options options_;
  Instant now_;
  std::shared_ptr<const model::Cluster> cluster_ =
      model::BootstrapCluster({1}, "m:8091", "m:8089", model::kSupportedLevel);
  std::map<NodeId, Node> nodes_;
  std::int64_t first_interval_ = 0;
  std::int64_t dropped_before_ = 0;
  std::set<std::int64_t> right_;
};

}  // namespace almanac::server
