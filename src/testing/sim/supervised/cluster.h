// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The modelled cluster in which the production supervisor runs: meta servers, and data hosts with
// writes, handoff and metadata that lags. All running servers apply each entry at once, so an
// election is only a time without a leader.
//
// Layer: testing/sim. Use it from the body of InSimWorld(), which runs in virtual time.
#pragma once

#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "supervisor/fitness/readiness_question.h"
#include "testing/coverage.h"
#include "testing/sim/http.h"
#include "testing/sim/supervised/server.h"

namespace almanac::testing::sim {

struct ClusterSettings {
  server::ShardsConfig shards = [] {
    server::ShardsConfig config;
    config.move_grace = seconds(10);
    config.node_statistics = "on";
    config.auto_refill = false;  // Most scenarios start each job themselves.
    return config;
  }();
  Duration step_down_time{};
  Duration tick = milliseconds(250);
  /// Otherwise only the leader runs, and no host has a gateway, which is several times faster.
  bool is_whole = true;
  bool acknowledges_queued = false;  ///< The consistency of writes is `any`, instead of `one`.
};

struct SimShard {
  std::vector<SimHost*> owners{};  ///< A dropped shard keeps its last ones.
  Instant created_at{};
  PointSet acknowledged{};
  std::uint64_t last_point = 0;
  bool takes_writes = true;  ///< From StartClient().
};

class SupervisedCluster : public SimHosts {
 public:
  explicit SupervisedCluster(SimWorld& world, ClusterSettings first = {});
  ~SupervisedCluster() override;
  SupervisedCluster(const SupervisedCluster&) = delete;
  SupervisedCluster& operator=(const SupervisedCluster&) = delete;

  ClusterSettings settings;  ///< A server reads them when it starts.
  std::map<ShardId, SimShard> shards;
  /// The chance that the leader dies at one of its commits, just before it or just after it.
  double death_at_commit = 0;
  double lost_outcome_chance = 0;  ///< A command is committed, but its proposer is not told.
  unsigned commands_to_lose = 0;   ///< The leader's next commands fail without being committed.
  std::uint64_t commits = 0;
  /// What each server does at a tick.
  std::function<void(supervisor::Supervisor&)> tick = &supervisor::Supervisor::Tick;
  /// These run after each accepted entry, and after each committed step. They must not block.
  std::function<void(const model::Cluster& before, const model::Command&)> on_entry;
  std::function<void(const model::AdvanceTask&)> on_step;

  [[nodiscard]] std::shared_ptr<const model::Cluster> metadata() const override { return cluster_; }
  [[nodiscard]] const model::Cluster& cluster() const { return *cluster_; }
  [[nodiscard]] std::vector<NodeId> Owners(ShardId shard) const;
  /// Acknowledged points that an owner lacks, summed over the owners of all shards.
  [[nodiscard]] std::size_t MissingPoints() const;
  /// Adds the jobs and tasks by kind and result, and the deaths at commits.
  void Count(Coverage& counts) const;
  void RunFor(Duration time) const { SleepFor(world_.clock(), time); }

  [[nodiscard]] Endpoint leader() const { return leader_; }  ///< 0 during an election.
  [[nodiscard]] Instant elected_at() const { return elected_at_; }
  [[nodiscard]] WallTime wall_now() const { return servers_clock_.WallNow(); }
  [[nodiscard]] bool IsRunning(Endpoint server) const { return running_.contains(server); }
  /// These two need a leader.
  [[nodiscard]] supervisor::Supervisor& supervisor() const { return running_.at(leader_)->parts; }
  [[nodiscard]] auto report() const { return supervisor().census().report(); }
  /// GET /data-ready. Without a leader, the server that has run longest gets it. One must run.
  [[nodiscard]] supervisor::fitness::ReadinessQuestion AskReadiness(const SimHost& host) const;
  /// That server's answer at this moment.
  [[nodiscard]] supervisor::fitness::Readiness ReadinessOf(const SimHost& host) const;

  /// These wait for a leader.
  model::Outcome Commit(const model::Command& command);
  void Order(supervisor::ShardOrder order,
             std::function<void(Result<supervisor::PlannedJob>)> done);
  void AddData(SimHost& host);
  /// Creates a shard in a database of its own. Every node knows it at once.
  ShardId AddShard(const std::vector<NodeId>& owners, unsigned points = 0);
  /// The same, with a replication factor that its owners satisfy.
  ShardId AddReplicated(const std::vector<NodeId>& owners, unsigned points = 0);

  SimHost& StartHost();
  /// One write through `sender`, which routes it by the metadata that it has. It takes `delay`.
  void Write(SimHost& sender, ShardId shard, Duration delay = {});
  /// Writes to every shard twice a second, through any node that /data-ready admits.
  void StartClient();

  void Depose() { SetLeader(0); }
  void Elect(Endpoint server);
  void StartServer(Endpoint number);
  /// Its running calls still end, but it commits nothing more. It may still believe for some time
  /// that it leads, and act on the metadata that it has.
  void EndServer(Endpoint number, Duration unaware = {});
  /// Moves the servers' wall clock, but not those of the data nodes.
  void JumpClock(Duration by) { servers_clock_.offset += by; }

 protected:
  /// `task` must not block. It is dropped if this object ends first.
  void After(Duration delay, Task task);

 private:
  struct ServersClock final : Clock {
    explicit ServersClock(const Clock& correct) : base(correct) {}
    [[nodiscard]] Instant Now() const override { return base.Now(); }
    [[nodiscard]] WallTime WallNow() const override {
      return {base.WallNow().unix_nanos + offset.count()};
    }
    const Clock& base;
    Duration offset{};
  };

  void AwaitLeader() const;
  void SetLeader(Endpoint leader);
  /// Commits a proposal of the leader after a short delay, unless its term ends first.
  void Propose(Endpoint proposer, std::string payload, consensus::ProposeDone done);
  model::Outcome Append(const std::string& payload, const consensus::ProposeDone& done);
  void SpreadMetadata();
  void Poll(SimHost& host);
  void Every(Duration period, Task task);
  void Deliver(SimHost& sender, ShardId shard, const std::vector<NodeId>& owners);
  void HandOff(SimHost& sender);

  SimHttp http_;
  ServersClock servers_clock_{world_.clock()};
  std::shared_ptr<const model::Cluster> cluster_;
  LogIndex last_index_{1};
  Term term_{1};
  Instant elected_at_{};
  std::list<SupervisingServer> servers_;
  std::map<Endpoint, SupervisingServer*> running_;
  std::list<SupervisingServer*> unaware_;
  Endpoint leader_ = 0;
  std::uint64_t deaths_at_commits_ = 0;
  /// Queued events outlive this object.
  std::shared_ptr<bool> is_over_ = std::make_shared<bool>(false);
};

/// Runs `body` to its end, on a thread of a FiberScheduler.
void InSimWorld(SimWorld& world, const std::function<void()>& body);

}  // namespace almanac::testing::sim
