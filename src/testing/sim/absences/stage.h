// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the scenarios and the checkers of absences have in common.
//
// Layer: testing/sim. Use it from a thread of a FiberScheduler.
#pragma once

#include <optional>
#include <string>
#include <utility>

#include "testing/sim/supervised/cluster.h"

namespace almanac::testing::sim::absences {

class Stage : public SupervisedCluster {
 public:
  using SupervisedCluster::SupervisedCluster;
  ~Stage() override { Count(world_.coverage()); }

  [[nodiscard]] SimHost& host(std::size_t number) { return hosts[number % hosts.size()]; }
  [[nodiscard]] bool Chance(double chance) { return random().Chance(chance); }
  void Tally(const std::string& kind) { ++world_.coverage()[kind]; }
  void Trace(const std::string& event) { world_.trace().Add(event, {}); }
  void Note(const std::string& event, const SimHost* on = nullptr) {
    Tally(event);
    Trace(on == nullptr ? event : on->name() + ": " + event);
  }
  void Expect(bool holds, const SimHost& of, const std::string& otherwise) {
    if (!holds) world_.Violation(of.name() + " " + otherwise);
  }
  /// Each host shares a shard with the next one.
  void StartRing(std::size_t count) {
    while (hosts.size() < count) StartHost();
    for (SimHost& each : hosts) AddData(each);
    for (std::size_t i = 0; i < count; ++i) AddReplicated({host(i).id, host(i + 1).id});
  }
  /// As `maintenance start` would judge it, if it was called at `since`.
  [[nodiscard]] bool MayStandIn(const SimHost& of, ShardId id, std::optional<Instant> since) const {
    if (leader() == 0) return false;
    const auto census = report();
    const auto judged =
        supervisor::fitness::Judge({*census, cluster(), wall_now(), since}).OfShard(id);
    const supervisor::fitness::JudgedCopy* copy = judged.Find(of.id);
    return copy != nullptr && IsFit(copy->conditions, supervisor::fitness::Purpose::kStandIn);
  }
  void ExpectAllReady() {
    for (const SimHost& each : hosts) {
      const std::string answer(Name(ReadinessOf(each)));
      Expect(answer == "ok", each, "is not ready in the end, but " + answer);
    }
  }
};

/// Runs a task a few times a second, for as long as it lives.
class Repeater {
 public:
  Repeater(Stage& stage, Task task)
      : thread_("repeater", [this, &stage, task = std::move(task)] {
          for (; !is_over_; stage.RunFor(Between(stage.random(), {}, milliseconds(300)))) task();
        }) {}
  ~Repeater() { is_over_ = true; }

 private:
  bool is_over_ = false;
  Thread thread_;
};

}  // namespace almanac::testing::sim::absences
