// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Kills, transfers and restarts of servers while a node is away or catches up, and while jobs run.
//
// Layer: testing/sim. Use it from a thread of a FiberScheduler.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>

#include "base/os/await.h"
#include "testing/sim/absences/owed_checker.h"
#include "testing/sim/absences/scenario.h"

namespace almanac::testing::sim::absences {

/// Each host shares a shard with the next one, and the first three also run the servers.
class LeaderScenario {
 public:
  LeaderScenario(SimWorld& world, Coverage& counts, std::size_t hosts, bool has_empty_host = false)
      : world_(world),
        counts_(counts),
        cluster_(world, SweepingSettings()),
        checker_(world, cluster_, counts) {
    for (std::size_t i = 0; i < hosts; ++i) cluster_.StartHost();
    for (SimHost& each : cluster_.hosts) cluster_.AddData(each);
    for (std::size_t i = 0; i < hosts; ++i) cluster_.AddReplicated({host(i).id, host(i + 1).id});
    if (has_empty_host) cluster_.AddData(cluster_.StartHost());
    cluster_.StartClient();
    checks_.emplace("checks", [this] {
      for (; !is_over_; Wait(Between(world_.random(), {}, milliseconds(300)))) checker_.Check();
    });
    Settle();
  }
  ~LeaderScenario() {
    is_over_ = true;
    cluster_.Count(counts_);
  }
  LeaderScenario(const LeaderScenario&) = delete;
  LeaderScenario& operator=(const LeaderScenario&) = delete;

  [[nodiscard]] SimHost& host(std::size_t number) {
    return cluster_.hosts[number % cluster_.hosts.size()];
  }
  void Wait(Duration time) const { cluster_.RunFor(time); }

  /// Returns when the host is back. It gets no handoff for `catch_up` after that.
  void TakeAway(SimHost& host, Absence absence, Duration time, Duration catch_up = {}) {
    Note(kAbsenceNames.at(static_cast<std::size_t>(absence)), &host);
    checker_.NoteFault(host);
    host.takes_handoff_from = Instant::max();
    Leave(host, absence);
    Wait(time);
    Return(host, absence);
    Note("return", &host);
    host.takes_handoff_from = world_.clock().Now() + catch_up;
    checker_.NoteReturn(host, EndsNode(absence));
  }

  /// One write to the running host fails, and waits in a queue for a few seconds.
  void DelayWrite(SimHost& host) {
    Note("a late write", &host);
    host.fails_next_write = true;
    host.takes_handoff_from = std::max(host.takes_handoff_from, world_.clock().Now() + seconds(6));
    Wait(seconds(1));
  }

  void Transfer(Endpoint successor) {
    Note("transfer");
    cluster_.Depose();
    Elect(successor, Between(world_.random(), {}, milliseconds(200)));
  }
  /// The leader's process dies, and starts again after the election.
  void KillLeader() {
    const Endpoint old = Kill();
    ElectOtherThan(old);
    cluster_.StartServer(old);
  }
  /// The leader's host loses its power, and with it the server and the data node.
  void CutLeadersPower(Duration time) {
    const Endpoint old = Kill();
    const Thread election("election", [&] { ElectOtherThan(old); });
    TakeAway(host(old - 1), Absence::kPowerCut, time);
    while (cluster_.leader() == 0) Wait(milliseconds(100));
    cluster_.StartServer(old);
  }
  /// A leader hands over before it stops.
  void RestartServer(Endpoint server) {
    Note("server restart");
    if (cluster_.leader() == server) Transfer(server % kMetaServers + 1);
    cluster_.EndServer(server);
    Wait(Between(world_.random(), milliseconds(100), seconds(1)));
    cluster_.StartServer(server);
    Wait(Between(world_.random(), {}, seconds(2)));
  }
  void RestartServersInTurn() {
    for (Endpoint server = 1; server <= kMetaServers; ++server) RestartServer(server);
  }

  /// Waits until all jobs have ended and all nodes are fit. Every owner must then be complete.
  void Settle() {
    const auto has_stray = [&](const SimHost& each) {
      return std::ranges::any_of(each.copies, [&](const auto& copy) {
        return std::ranges::count(cluster_.shards.at(copy.first).owners, &each) == 0 &&
               !(copy.second.points -
                 cluster_.shards.at(copy.first).owners[0]->PointsOf(copy.first))
                    .empty();
      });
    };
    const auto is_settled = [&] {
      return checker_.AreAllFit() && model::BusyShards(model::JobsOf(cluster_.cluster())).empty() &&
             planning_ == 0 && std::ranges::none_of(cluster_.hosts, has_stray);
    };
    if (!PollUntil(world_.clock(), world_.clock().Now() + seconds(240), seconds(1), is_settled)) {
      return world_.Violation("a job or a handoff does not end");
    }
    for (const auto& [id, shard] : cluster_.shards) {
      for (const SimHost* owner : shard.owners) {
        if ((shard.acknowledged - owner->PointsOf(id)).empty()) continue;
        world_.Violation(owner->name() + " lacks points in the end");
      }
    }
    for (const SimHost& each : cluster_.hosts)
      cluster_.Commit(model::SetNodeDraining{each.id, false});
  }

  /// One absence. Servers fail, and a job starts, at any moment of it or of the catch-up.
  void RunRandomEpisode() {
    Random& random = world_.random();
    constexpr std::array kAbsences = {Absence::kRestart, Absence::kPause, Absence::kNoNetwork,
                                      Absence::kPowerCut};
    SimHost& victim = host(random.Below(cluster_.hosts.size()));
    const Duration time = Between(random, seconds(1), seconds(35));
    const Duration catch_up = Between(random, {}, seconds(45));
    const Thread operators("operator", [&] {
      Wait(Between(random, {}, time + catch_up));
      if (random.Chance(0.8)) OrderJob(victim);
    });
    const Thread servers("servers", [&] {
      Wait(Between(random, random.Chance(0.6) ? time : Duration(), time + catch_up / 2));
      for (std::uint64_t left = 1 + random.Below(3); left > 0; --left) {
        StrikeServers(victim);
        Wait(Between(random, {}, seconds(8)));
      }
    });
    TakeAway(victim, kAbsences.at(random.Below(kAbsences.size())), time, catch_up);
  }

 private:
  static ClusterSettings SweepingSettings() {
    ClusterSettings settings;
    settings.shards.sweep_interval = seconds(30);
    return settings;
  }
  void Note(const std::string& event, const SimHost* on = nullptr) {
    ++counts_[event];
    world_.trace().Add(on == nullptr ? event : on->name() + ": " + event, {});
  }
  [[nodiscard]] Endpoint Kill() {
    Note("leader kill");
    const Endpoint old = cluster_.leader();
    cluster_.Depose();
    cluster_.EndServer(old);
    return old;
  }
  void Elect(Endpoint server, Duration election) {
    Wait(election);
    checker_.Check();
    cluster_.Elect(server);
    world_.trace().Add("election", {server});
    checker_.Check();
  }
  void ElectOtherThan(Endpoint old) {
    const Duration election = Between(world_.random(), seconds(1), seconds(3));
    Elect((old + world_.random().Below(2)) % kMetaServers + 1, election);
  }

  void StrikeServers(const SimHost& victim) {
    Random& random = world_.random();
    if (SimHost& late = host(random.Below(cluster_.hosts.size())); random.Chance(0.5))
      DelayWrite(late);
    const std::uint64_t kind = random.Below(6);
    const Endpoint any = 1 + random.Below(kMetaServers);
    if (kind == 0) return Transfer(any);  // It can lose and regain its own leadership.
    if (kind == 1) return RestartServersInTurn();
    if (kind == 2) {
      RestartServer(any);
      return Transfer(any);
    }
    if (kind == 3 || &host(cluster_.leader() - 1) == &victim) return KillLeader();
    CutLeadersPower(Between(random, seconds(5), seconds(30)));
  }

  /// The planner may refuse the order, and the leader may die before it has started the job.
  void OrderJob(const SimHost& victim) {
    using enum supervisor::OrderKind;
    Random& random = world_.random();
    const ShardId id(1 + random.Below(cluster_.shards.size()));
    const std::vector<NodeId> owners = cluster_.Owners(id);
    const NodeId any = host(random.Below(cluster_.hosts.size())).id;
    const std::array<supervisor::ShardOrder, 5> orders{{
        {kMove, {owners.at(random.Below(owners.size())), any}, id},
        {kDrain, {random.Chance(0.7) ? victim.id : any}},
        {.kind = kHeal},
        {.kind = kRebalance},
        {kRepair, {}, id},
    }};
    const supervisor::ShardOrder& order = orders.at(random.Below(orders.size()));
    ++planning_;
    cluster_.Order(order, [this, kind = JobKindOf(order.kind)](const auto& planned) {
      --planning_;
      world_.trace().Add(std::string(Name(kind)) + ": " +
                             (!planned       ? planned.error().message
                              : planned->job ? "started"
                                             : "no task"),
                         {});
    });
  }

  SimWorld& world_;
  Coverage& counts_;
  int planning_ = 0;  ///< Orders without a result.
  SupervisedCluster cluster_;
  OwedChecker checker_;
  bool is_over_ = false;
  std::optional<Thread> checks_;
};

}  // namespace almanac::testing::sim::absences
