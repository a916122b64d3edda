// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A simulated world: time, chance and a network, all from one seed. Groups of nodes, clients and
// the like live in it.
//
// Layer: testing/sim.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/random.h"
#include "testing/sim/event_queue.h"
#include "testing/sim/network.h"
#include "testing/sim/trace.h"

namespace almanac::testing::sim {

/// The same seed and the same calls give the same world, to the last byte (see Trace). Confined to
/// one thread.
///
/// What is added to the simulator takes a SimWorld& and uses its queue, chance, network and trace
/// for everything that production code takes from outside; it reports what must not happen by
/// Violation().
class SimWorld {
 public:
  explicit SimWorld(std::uint64_t seed)
      : seed_(seed),
        random_(seed),
        trace_(queue_),
        network_(queue_, random_, trace_, coverage_),
        clock_(queue_) {}
  SimWorld(const SimWorld&) = delete;
  SimWorld& operator=(const SimWorld&) = delete;

  [[nodiscard]] std::uint64_t seed() const { return seed_; }
  [[nodiscard]] EventQueue& queue() { return queue_; }
  [[nodiscard]] Random& random() { return random_; }
  [[nodiscard]] Trace& trace() { return trace_; }
  [[nodiscard]] Coverage& coverage() { return coverage_; }
  [[nodiscard]] SimNetwork& network() { return network_; }
  [[nodiscard]] const Clock& clock() const { return clock_; }

  void RunFor(Duration time) { queue_.RunFor(time); }
  /// Something that must never happen has happened. Kept with its time; the run may go on.
  void Violation(std::string what);
  [[nodiscard]] const std::vector<std::string>& violations() const { return violations_; }

 private:
  const std::uint64_t seed_;
  EventQueue queue_;
  SeededRandom random_;
  Trace trace_;
  Coverage coverage_;
  SimNetwork network_;
  SimClock clock_;
  std::vector<std::string> violations_;
};

}  // namespace almanac::testing::sim
