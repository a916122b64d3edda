// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// All three hosts of a site lose their power, and one of them stays off for a quarter of an hour.
// The two others must prefer the one that lacks less, and must not wait for the third one forever.
//
// Layer: testing/sim. Use it from a thread of a FiberScheduler.
#pragma once

#include <algorithm>
#include <map>
#include <string>

#include "testing/sim/absences/owed_checker.h"
#include "testing/sim/absences/scenario.h"

namespace almanac::testing::sim::absences {

class SiteScenario : public Stage {
 public:
  explicit SiteScenario(SimWorld& world) : Stage(world) {
    StartRing(3);
    StartClient();
    RunFor(seconds(20));
  }

  void Run() {
    if (Chance(0.7)) {
      Note("an absence before the cut");
      x().takes_handoff_from = Instant::max();
      Leave(x(), Absence::kRestart);
      RunFor(Between(random(), seconds(10), seconds(30)));
      if (Chance(0.5)) Return(x(), Absence::kRestart);
      RunFor(Between(random(), {}, seconds(10)));
    }
    CutPower();
    if (x().takes_handoff_from > now())
      x().takes_handoff_from = now() + Between(random(), seconds(20), seconds(90));
    Watch(Between(random(), std::chrono::minutes(2), std::chrono::minutes(12)));
    SimHost& restarted = Chance(0.5) ? x() : y();
    const bool is_gateway = Chance(0.5);
    Note(std::string(is_gateway ? "a gateway restarts " : "a node restarts ") +
         (now() > waits_until_ ? "after the wait" : "during the wait"));
    Restart(restarted, is_gateway ? Absence::kGatewayRestart : Absence::kRestart);
    Watch(std::max<Duration>(waits_until_ - now(), {}) + seconds(90));
    Note("the third host returns");
    Return(z(), Absence::kPowerCut);
    RunFor(seconds(60));
    ExpectAllReady();
    if (MissingPoints() > 0) world_.Violation("an owner lacks points in the end");
  }

 private:
  /// x and y return, and share a shard. z stays off.
  [[nodiscard]] SimHost& x() { return host(first_); }
  [[nodiscard]] SimHost& y() { return host(first_ + 1); }
  [[nodiscard]] SimHost& z() { return host(first_ + 2); }
  [[nodiscard]] ShardId shared() const { return ShardId(first_ + 1); }

  /// Returns when two hosts are back, and their leader has had the time to read them.
  void CutPower() {
    Note("site outage");
    Depose();
    for (Endpoint server = 1; server <= kMetaServers; ++server) EndServer(server);
    for (SimHost& each : hosts) Leave(each, Absence::kPowerCut);
    RunFor(Between(random(), seconds(5), seconds(60)));
    for (SimHost* each : {&x(), &y()}) {
      StartServer(each->id.value());
      Return(*each, Absence::kPowerCut);
    }
    RunFor(Between(random(), seconds(1), seconds(3)));
    Elect((Chance(0.5) ? x() : y()).id.value());
    RunFor(kNewLeader);
    waits_until_ = now() + kOverdueAfter;
  }

  /// Another absence lengthens the wait for the third host only by its own time.
  void Restart(SimHost& host, Absence absence) {
    const Instant began = now();
    Leave(host, absence);
    RunFor(Between(random(), milliseconds(300), seconds(8)));
    Return(host, absence);
    RunFor(kNewLeader);
    waits_until_ += now() - began;
    owed_at_[&x()] = owed_at_[&y()] = now();
  }

  void Watch(Duration time) {
    for (const Instant end = now() + time; now() < end; RunFor(seconds(1))) {
      Check(x(), y());
      Check(y(), x());
    }
  }

  void Check(SimHost& host, const SimHost& other) {
    const bool gets_clients = ReadinessOf(host).gets_clients();
    Expect(gets_clients || ReadinessOf(other).gets_clients(), host, "and its peer get no clients");
    const PointSet queued = other.QueuedFor(host.id, shared()) & shards.at(shared()).acknowledged;
    const bool is_read = host.Admit(shared()) == gateway::Admission::kServe;
    if (!(queued - host.PointsOf(shared())).empty()) {
      owed_at_[&host] = now();
      if (owed_at_[&other] > now() - kRecovery) return;
      Tally("a backlog was judged beside a dead host");
      Expect(!gets_clients, host, "gets clients, although its peer holds its points");
      Expect(!is_read, host, "is read, although its peer holds its points");
    } else if (now() > std::max(waits_until_, owed_at_[&host] + kRecovery)) {
      Tally("a complete node was judged after the wait");
      Expect(gets_clients, host, "is complete, but still refused");
    }
  }

  const std::size_t first_ = random().Below(3);
  Instant waits_until_{};
  std::map<const SimHost*, Instant> owed_at_;  ///< When its peer last held points for it.
};

}  // namespace almanac::testing::sim::absences
