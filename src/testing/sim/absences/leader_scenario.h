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

/// The first three hosts also run the servers.
class LeaderScenario : public Stage {
 public:
  LeaderScenario(SimWorld& world, std::size_t count, bool has_empty_host = false)
      : Stage(world, SweepingSettings()) {
    StartRing(count);
    if (has_empty_host) AddData(StartHost());
    StartClient();
    checks_.emplace(*this, [this] { checker_.Check(); });
    Settle();
  }

  /// Returns when the host is back. It gets no handoff for `catch_up` after that.
  void TakeAway(SimHost& host, Absence absence, Duration time, Duration catch_up = {}) {
    Note(kAbsenceNames.at(static_cast<std::size_t>(absence)), &host);
    checker_.NoteFault(host);
    host.takes_handoff_from = Instant::max();
    Leave(host, absence);
    RunFor(time);
    Return(host, absence);
    Note("return", &host);
    host.takes_handoff_from = now() + catch_up;
    checker_.NoteReturn(host, EndsNode(absence));
  }

  /// One write to the running host fails, and waits in a queue for a few seconds.
  void DelayWrite(SimHost& host) {
    Note("a late write", &host);
    host.fails_next_write = true;
    host.takes_handoff_from = std::max(host.takes_handoff_from, now() + seconds(6));
    RunFor(seconds(1));
  }

  void Transfer(Endpoint successor) {
    Note("transfer");
    Depose();
    ElectAfter(successor, Between(random(), {}, milliseconds(200)));
  }
  /// The leader's process dies, and starts again after the election.
  void KillLeader() {
    const Endpoint old = Kill();
    ElectOtherThan(old);
    StartServer(old);
  }
  /// The leader's host loses its power, and with it the server and the data node.
  void CutLeadersPower(Duration time) {
    const Endpoint old = Kill();
    const Thread election("election", [&] { ElectOtherThan(old); });
    TakeAway(host(old - 1), Absence::kPowerCut, time);
    while (leader() == 0) RunFor(milliseconds(100));
    StartServer(old);
  }
  /// A leader hands over before it stops.
  void RestartServer(Endpoint server) {
    Note("server restart");
    if (leader() == server) Transfer(server % kMetaServers + 1);
    EndServer(server);
    RunFor(Between(random(), milliseconds(100), seconds(1)));
    StartServer(server);
    RunFor(Between(random(), {}, seconds(2)));
  }
  void RestartServersInTurn() {
    for (Endpoint server = 1; server <= kMetaServers; ++server) RestartServer(server);
  }

  /// Waits until all jobs have ended and all nodes are fit. Every owner must then be complete.
  void Settle() {
    const auto has_stray = [&](const SimHost& each) {
      return std::ranges::any_of(each.copies, [&](const auto& copy) {
        return !std::ranges::contains(shards.at(copy.first).owners, &each) &&
               !(copy.second.points - shards.at(copy.first).owners[0]->PointsOf(copy.first))
                    .empty();
      });
    };
    const auto is_settled = [&] {
      return checker_.AreAllFit() && model::BusyShards(model::JobsOf(cluster())).empty() &&
             planning_ == 0 && std::ranges::none_of(hosts, has_stray);
    };
    if (!PollUntil(world_.clock(), now() + seconds(240), seconds(1), is_settled)) {
      return world_.Violation("a job or a handoff does not end");
    }
    for (const auto& [id, shard] : shards) {
      for (const SimHost* owner : shard.owners) {
        if ((shard.acknowledged - owner->PointsOf(id)).empty()) continue;
        world_.Violation(owner->name() + " lacks points in the end");
      }
    }
    for (const SimHost& each : hosts) Commit(model::SetNodeDraining{each.id, false});
  }

  /// One absence. Servers fail, and a job starts, at any moment of it or of the catch-up.
  void RunRandomEpisode() {
    constexpr std::array kAbsences = {Absence::kRestart, Absence::kPause, Absence::kNoNetwork,
                                      Absence::kPowerCut};
    SimHost& victim = host(random().Below(hosts.size()));
    const Duration time = Between(random(), seconds(1), seconds(35));
    const Duration catch_up = Between(random(), {}, seconds(45));
    const Thread operators("operator", [&] {
      RunFor(Between(random(), {}, time + catch_up));
      if (Chance(0.8)) OrderJob(victim);
    });
    const Thread servers("servers", [&] {
      RunFor(Between(random(), Chance(0.6) ? time : Duration(), time + catch_up / 2));
      for (std::uint64_t left = 1 + random().Below(3); left > 0; --left) {
        StrikeServers(victim);
        RunFor(Between(random(), {}, seconds(8)));
      }
    });
    TakeAway(victim, kAbsences.at(random().Below(kAbsences.size())), time, catch_up);
  }

 private:
  static ClusterSettings SweepingSettings() {
    ClusterSettings chosen;
    chosen.shards.sweep_interval = seconds(30);
    return chosen;
  }
  [[nodiscard]] Endpoint Kill() {
    Note("leader kill");
    const Endpoint old = leader();
    Depose();
    EndServer(old);
    return old;
  }
  void ElectAfter(Endpoint server, Duration election) {
    RunFor(election);
    checker_.Check();
    Elect(server);
    world_.trace().Add("election", {server});
    checker_.Check();
  }
  void ElectOtherThan(Endpoint old) {
    const Duration election = Between(random(), seconds(1), seconds(3));
    ElectAfter((old + random().Below(2)) % kMetaServers + 1, election);
  }

  void StrikeServers(const SimHost& victim) {
    if (SimHost& late = host(random().Below(hosts.size())); Chance(0.5)) DelayWrite(late);
    const std::uint64_t kind = random().Below(6);
    const Endpoint any = 1 + random().Below(kMetaServers);
    if (kind == 0) return Transfer(any);  // It can lose and regain its own leadership.
    if (kind == 1) return RestartServersInTurn();
    if (kind == 2) {
      RestartServer(any);
      return Transfer(any);
    }
    if (kind == 3 || &host(leader() - 1) == &victim) return KillLeader();
    CutLeadersPower(Between(random(), seconds(5), seconds(30)));
  }

  /// The planner may refuse the order, and the leader may die before it has started the job.
  void OrderJob(const SimHost& victim) {
    using enum supervisor::OrderKind;
    const ShardId id(1 + random().Below(shards.size()));
    const std::vector<NodeId> owners = Owners(id);
    const NodeId any = host(random().Below(hosts.size())).id;
    const std::array<supervisor::ShardOrder, 5> orders{{
        {kMove, {owners.at(random().Below(owners.size())), any}, id},
        {kDrain, {Chance(0.7) ? victim.id : any}},
        {.kind = kHeal},
        {.kind = kRebalance},
        {kRepair, {}, id},
    }};
    const supervisor::ShardOrder& order = orders.at(random().Below(orders.size()));
    ++planning_;
    Order(order, [this, kind = JobKindOf(order.kind)](const auto& planned) {
      --planning_;
      world_.trace().Add(std::string(Name(kind)) + ": " +
                             (!planned       ? planned.error().message
                              : planned->job ? "started"
                                             : "no task"),
                         {});
    });
  }

  int planning_ = 0;  ///< Orders without a result.
  OwedChecker checker_{*this};
  std::optional<Repeater> checks_;
};

}  // namespace almanac::testing::sim::absences
