// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The faults that the simulation of absences can cause, while a client checks the answers.
//
// Layer: testing/sim. Use it from a thread of a FiberScheduler.
#pragma once

#include <array>
#include <cstdint>
#include <string>

#include "testing/sim/absences/client.h"

namespace almanac::testing::sim::absences {

enum class Absence : std::uint8_t {
  kRestart,
  kGatewayRestart,
  kPause,
  kNoNetwork,
  kPowerCut,
  kEmptyDisk,    ///< The node restarts without its shards.
  kReinstalled,  ///< The host loses power, and all its files.
};
inline constexpr std::array kAbsenceNames = {
    "restart", "gateway restart", "pause", "no network", "power cut", "empty disk", "reinstalled"};

inline bool KeepsConnections(Absence absence) {
  return absence == Absence::kPause || absence == Absence::kNoNetwork;
}
inline bool LosesPower(Absence absence) {
  return absence == Absence::kPowerCut || absence == Absence::kReinstalled;
}
inline bool EndsGateway(Absence absence) {
  return LosesPower(absence) || absence == Absence::kGatewayRestart;
}
inline bool EndsNode(Absence absence) {
  return !KeepsConnections(absence) && absence != Absence::kGatewayRestart;
}

inline void Leave(SimHost& host, Absence absence) {
  host.SetPaused(absence == Absence::kPause);
  host.SetCut(LosesPower(absence) || absence == Absence::kNoNetwork);
  if (EndsGateway(absence)) host.EndGateway();
  if (EndsNode(absence)) host.EndNode();
}
/// Returns when the node answers.
inline void Return(SimHost& host, Absence absence) {
  host.SetPaused(false);
  host.SetCut(false);
  if (EndsGateway(absence)) host.StartGateway();
  if (EndsNode(absence)) host.StartNode();
}

/// Each method returns when its fault is over.
class Scenario : public Stage {
 public:
  explicit Scenario(SimWorld& world) : Stage(world, RefillingSettings()) { StartClient(); }

  /// Adds hosts. Each shares a new shard with the host before it.
  void Join(std::size_t count) {
    Note("join");
    const std::size_t first = hosts.size();
    for (std::size_t i = 0; i < count; ++i) StartHost();
    RunFor(gateway::kVerdictWaitMax);
    for (std::size_t i = first; i < first + count; ++i) AddData(host(i));
    for (std::size_t i = first; i < first + count; ++i) {
      AddReplicated({host(i).id, host(i + first + count - 1).id});
    }
  }

  void TakeAway(SimHost& host, Absence absence, Duration time) {
    using enum Absence;
    Note(kAbsenceNames.at(static_cast<std::size_t>(absence)), &host);
    const bool is_silent = KeepsConnections(absence) &&
                           (time < kUnnoticedAbsence || host.gate()->wait_end().has_value());
    client_.NoteFault(host, is_silent || (absence >= kEmptyDisk && !host.IsMarked(cluster())));
    Leave(host, absence);
    if (absence >= kEmptyDisk) {
      client_.NoteDiskLoss(host);
      host.copies.clear();
      host.markers.clear();
    }
    if (absence == kReinstalled) host.SetAttached(false);
    RunFor(time);
    Return(host, absence);
    Note("return", &host);
    if (absence == kReinstalled) {
      RunFor(seconds(10));
      AddData(host);
    }
    client_.NoteReturn(host);
  }

  void ChangeLeader(Duration election, bool crashes) {
    Note(crashes ? "leader crash" : "leader change");
    const Endpoint old = leader();
    Depose();
    if (crashes) EndServer(old);
    RunFor(election);
    client_.Check();
    Elect((old + random().Below(2)) % kMetaServers + 1);
    Note("election");
    if (crashes) StartServer(old);
  }

  /// One absence, and in half of the cases a second event at any moment of it or of the recovery.
  void RunRandomEpisode() {
    const auto some_time = [&] {
      return Between(random(), milliseconds(300), seconds(Chance(0.5) ? 4 : 35));
    };
    const auto some_absence = [&] {
      return static_cast<Absence>(random().Below(kAbsenceNames.size()));
    };
    const std::size_t victim = random().Below(hosts.size());
    const Duration time = some_time();
    const Thread second("second", [&] {
      RunFor(Between(random(), {}, time + seconds(5)));
      const std::uint64_t kind = random().Below(8);
      const Duration its_time = some_time();
      SimHost& other = host(victim + 1 + random().Below(hosts.size() - 1));
      if (kind < 2) ChangeLeader(its_time, kind == 0);
      if (kind == 2) TakeAway(other, some_absence(), its_time);
      if (kind == 3) Join(1);
    });
    TakeAway(host(victim), some_absence(), time);
  }

 private:
  static ClusterSettings RefillingSettings() {
    ClusterSettings chosen;
    chosen.shards.auto_refill = true;
    return chosen;
  }

  Client client_{*this};
  Repeater reader_{*this, [this] { client_.Check(); }};
};

}  // namespace almanac::testing::sim::absences
