// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A sender loses handoff while its target is away, in the ways that its counters do not admit.
//
// Layer: testing/sim. Use it from a thread of a FiberScheduler.
#pragma once

#include <array>
#include <cstdint>
#include <optional>

#include "model/conditions/doubts.h"
#include "testing/sim/absences/scenario.h"

namespace almanac::testing::sim::absences {

enum class HandoffFault : std::uint8_t { kNone, kFullVolume, kPurge, kLostFile };
inline constexpr std::array kHandoffFaultNames = {"a whole delivery", "a full volume",
                                                  "a purge after a broken delivery",
                                                  "a queue that a restart loses"};

/// The target's copy must not stand in while it lacks points, and a whole delivery leaves no doubt.
class HandoffScenario : public Stage {
 public:
  explicit HandoffScenario(SimWorld& world) : Stage(world) {
    StartRing(3);
    StartClient();
    RunFor(seconds(20));
  }

  void Run() {
    const auto fault = static_cast<HandoffFault>(random().Below(kHandoffFaultNames.size()));
    const Absence absence = Chance(0.5) ? Absence::kRestart : Absence::kPowerCut;
    Leave(target(), absence);
    RunFor(Between(random(), seconds(25), seconds(40)));
    if (Chance(0.3)) {
      Note("leader change");
      Elect(leader() % kMetaServers + 1);
      RunFor(seconds(25));
    }
    Strike(fault, absence);
    Return(target(), absence);
    for (const Instant returned = now(); now() < returned + seconds(60);
         RunFor(milliseconds(250))) {
      const bool lacks_points =
          !(shards.at(kShard).acknowledged - target().PointsOf(kShard)).empty();
      Expect(!lacks_points || !MayStandIn(target(), kShard, returned), target(),
             "lacks handoff, but may stand in");
    }
    if (MissingPoints() > 0 || fault == HandoffFault::kNone)
      Note(kHandoffFaultNames.at(static_cast<std::size_t>(fault)));
    if (fault == HandoffFault::kNone) {
      Expect(model::DoubtsAsOf(cluster(), kShard) == LogIndex(), target(),
             "is doubted without a loss");
    }
    Order({.kind = supervisor::OrderKind::kRepair}, [](const auto& /*planned*/) {});
    RunFor(seconds(60));
    Expect(MissingPoints() == 0 && MayStandIn(target(), kShard, std::nullopt), target(),
           "is not repaired");
  }

 private:
  static constexpr ShardId kShard{1};

  [[nodiscard]] SimHost& target() { return host(0); }

  void Strike(HandoffFault fault, Absence absence) {
    SimHost& sender = host(1 + random().Below(2));
    if (fault == HandoffFault::kFullVolume) {
      sender.is_handoff_full = true;
      RunFor(Between(random(), seconds(10), seconds(20)));
      sender.is_handoff_full = Chance(0.5);
      RunFor(seconds(20));
      // A known limit: a small loss goes unnoticed if the purge follows the delivery at once.
      sender.queues[{target().id, kShard}].is_kept = true;
      After(seconds(15), [this, &sender] { sender.queues[{target().id, kShard}].is_kept = false; });
    } else if (fault == HandoffFault::kPurge) {
      target().takes_handoff_from = Instant::max();
      Return(target(), absence);
      RunFor(Between(random(), seconds(1), seconds(8)));
      const PointSet queued = sender.QueuedFor(target().id, kShard);
      sender.Deliver(target(), kShard, queued.First(queued.size() / 2));
      Leave(target(), absence);
      if (LosesPower(absence)) RunFor(seconds(10));  // The attempt must time out first.
      sender.queues.erase({target().id, kShard});
      target().takes_handoff_from = {};
      Write(sender, kShard);  // Without a new queue, a quick return can hide the loss.
      RunFor(Between(random(), seconds(4), seconds(30)));
    } else if (fault == HandoffFault::kLostFile) {
      sender.EndNode();
      sender.queues.clear();
      sender.StartNode();
      RunFor(Between(random(), {}, seconds(30)));
    }
  }
};

}  // namespace almanac::testing::sim::absences
