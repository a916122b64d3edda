// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The network of a simulated world: loses, delays, duplicates, reorders and cuts, but never alters.
//
// Layer: testing/sim. Knows neither Raft nor HTTP: a packet is something to run at the other end.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string_view>
#include <utility>

#include "base/clock.h"
#include "base/os/thread.h"
#include "base/random.h"
#include "testing/coverage.h"
#include "testing/sim/event_queue.h"
#include "testing/sim/trace.h"

namespace almanac::testing::sim {

/// A place packets come from and go to: one process.
using Endpoint = std::uint64_t;

struct NetworkFaults {
  double loss = 0;
  double duplication = 0;
  Duration delay_min = std::chrono::milliseconds(1);
  Duration delay_max = std::chrono::milliseconds(10);
  /// So many packets take up to slow_max longer: they arrive behind later ones.
  double slow = 0;
  Duration slow_max = std::chrono::milliseconds(500);
};

struct Packet {
  Endpoint from = 0;
  Endpoint to = 0;
  std::string_view bytes;  ///< For the trace and the predicates; valid during Send only.
  bool is_bulk = false;    ///< A snapshot or the like, not a message.
};

/// Thread-compatible.
class SimNetwork {
 public:
  using DropPredicate = std::function<bool(const Packet&)>;

  SimNetwork(EventQueue& queue, Random& random, Trace& trace, Coverage& coverage)
      : queue_(queue), random_(random), trace_(trace), coverage_(coverage) {}

  /// `deliver` runs at the other end, twice if the packet is duplicated; `lost` runs later if a
  /// copy never arrives.
  void Send(const Packet& packet, const Task& deliver, const Task& lost);

  NetworkFaults& faults() { return faults_; }
  /// Packets that it is true for are lost. Null: none.
  void SetDrop(DropPredicate drop) { drop_ = std::move(drop); }
  /// One way only.
  void Cut(Endpoint from, Endpoint to) { cuts_.insert({from, to}); }
  void CutBoth(Endpoint a, Endpoint b);
  void Heal(Endpoint a, Endpoint b);
  void HealAll() { cuts_.clear(); }
  [[nodiscard]] bool IsCut(Endpoint from, Endpoint to) const { return cuts_.contains({from, to}); }

 private:
  [[nodiscard]] Duration Delay();

  EventQueue& queue_;
  Random& random_;
  Trace& trace_;
  Coverage& coverage_;
  NetworkFaults faults_;
  DropPredicate drop_;
  std::set<std::pair<Endpoint, Endpoint>> cuts_;
  std::uint64_t packets_ = 0;
  std::map<std::pair<Endpoint, Endpoint>, std::uint64_t> newest_delivered_;
};

}  // namespace almanac::testing::sim
