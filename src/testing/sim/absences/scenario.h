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
class Scenario {
 public:
  Scenario(SimWorld& world, Coverage& counts)
      : world_(world),
        counts_(counts),
        cluster_(world, RefillingSettings()),
        client_(world, cluster_, counts) {
    cluster_.StartClient();
  }
  ~Scenario() {
    is_over_ = true;
    cluster_.Count(counts_);
  }
  Scenario(const Scenario&) = delete;
  Scenario& operator=(const Scenario&) = delete;

  [[nodiscard]] SimHost& host(std::size_t number) {
    return cluster_.hosts[number % cluster_.hosts.size()];
  }
  void Wait(Duration time) const { cluster_.RunFor(time); }

  /// Adds hosts. Each shares a new shard with the host before it.
  void Join(std::size_t count) {
    Note("join");
    const std::size_t first = cluster_.hosts.size();
    for (std::size_t i = 0; i < count; ++i) cluster_.StartHost();
    Wait(gateway::kVerdictWaitMax);
    for (std::size_t i = first; i < first + count; ++i) cluster_.AddData(host(i));
    for (std::size_t i = first; i < first + count; ++i) {
      cluster_.AddReplicated({host(i).id, host(i + first + count - 1).id});
    }
  }

  void TakeAway(SimHost& host, Absence absence, Duration time) {
    using enum Absence;
    Note(kAbsenceNames.at(static_cast<std::size_t>(absence)), &host);
    const bool is_silent = KeepsConnections(absence) &&
                           (time < kUnnoticedAbsence || host.gate()->wait_end().has_value());
    client_.NoteFault(host,
                      is_silent || (absence >= kEmptyDisk && !host.IsMarked(cluster_.cluster())));
    Leave(host, absence);
    if (absence >= kEmptyDisk) {
      client_.NoteDiskLoss(host);
      host.copies.clear();
      host.markers.clear();
    }
    if (absence == kReinstalled) host.SetAttached(false);
    Wait(time);
    Return(host, absence);
    Note("return", &host);
    if (absence == kReinstalled) {
      Wait(seconds(10));
      cluster_.AddData(host);
    }
    client_.NoteReturn(host);
  }

  void ChangeLeader(Duration election, bool crashes) {
    Note(crashes ? "leader crash" : "leader change");
    const Endpoint old = cluster_.leader();
    cluster_.Depose();
    if (crashes) cluster_.EndServer(old);
    Wait(election);
    client_.Check();
    cluster_.Elect((old + world_.random().Below(2)) % kMetaServers + 1);
    Note("election");
    if (crashes) cluster_.StartServer(old);
  }

  /// One absence, and in half of the cases a second event at any moment of it or of the recovery.
  void RunRandomEpisode() {
    Random& random = world_.random();
    const auto some_time = [&] {
      return Between(random, milliseconds(300), seconds(random.Chance(0.5) ? 4 : 35));
    };
    const auto some_absence = [&] {
      return static_cast<Absence>(random.Below(kAbsenceNames.size()));
    };
    const std::size_t victim = random.Below(cluster_.hosts.size());
    const Duration time = some_time();
    const Thread second("second", [&] {
      Wait(Between(random, {}, time + seconds(5)));
      const std::uint64_t kind = random.Below(8);
      const Duration its_time = some_time();
      SimHost& other = host(victim + 1 + random.Below(cluster_.hosts.size() - 1));
      if (kind < 2) ChangeLeader(its_time, kind == 0);
      if (kind == 2) TakeAway(other, some_absence(), its_time);
      if (kind == 3) Join(1);
    });
    TakeAway(host(victim), some_absence(), time);
  }

 private:
  static ClusterSettings RefillingSettings() {
    ClusterSettings settings;
    settings.shards.auto_refill = true;
    return settings;
  }
  void Note(const std::string& event, const SimHost* host = nullptr) {
    ++counts_[event];
    world_.trace().Add(host == nullptr ? event : host->name() + ": " + event, {});
  }

  SimWorld& world_;
  Coverage& counts_;
  SupervisedCluster cluster_;
  Client client_;
  bool is_over_ = false;
  Thread reader_{"client", [this] {
                   for (; !is_over_; Wait(Between(world_.random(), {}, milliseconds(300))))
                     client_.Check();
                 }};
};

}  // namespace almanac::testing::sim::absences
