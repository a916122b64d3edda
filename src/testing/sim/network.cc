// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What happens to a packet.
//
// Layer: testing/sim.
#include "testing/sim/network.h"

namespace almanac::testing::sim {

void SimNetwork::Send(const Packet& packet, const Task& deliver, const Task& lost) {
  const std::uint64_t number = ++packets_;
  trace_.Add("send", {packet.from, packet.to}, packet.bytes);
  const bool is_cut = IsCut(packet.from, packet.to);
  if (is_cut || random_.Chance(faults_.loss) || (drop_ && drop_(packet))) {
    const char* cut = IsCut(packet.to, packet.from) ? "partition" : "one-way partition";
    ++coverage_[is_cut ? cut : "lost packet"];
    queue_.After(faults_.delay_max, lost);
    return;
  }
  const int copies = random_.Chance(faults_.duplication) ? 2 : 1;
  for (int i = 0; i < copies; ++i) {
    queue_.After(Delay(), [this, from = packet.from, to = packet.to, deliver, lost, number] {
      // A cut takes what is on its way as well.
      if (IsCut(from, to)) return lost();
      std::uint64_t& newest = newest_delivered_[{from, to}];
      if (number <= newest)
        ++coverage_[number == newest ? "duplicated packet" : "reordered packet"];
      newest = std::max(newest, number);
      deliver();
    });
  }
}

Duration SimNetwork::Delay() {
  const auto between = [this](Duration low, Duration high) {
    const auto width = static_cast<std::uint64_t>((high - low).count()) + 1;
    return low + Duration(static_cast<std::int64_t>(random_.Below(width)));
  };
  Duration delay = between(faults_.delay_min, faults_.delay_max);
  if (random_.Chance(faults_.slow)) delay += between(Duration(0), faults_.slow_max);
  return delay;
}

void SimNetwork::CutBoth(Endpoint a, Endpoint b) {
  Cut(a, b);
  Cut(b, a);
}

void SimNetwork::Heal(Endpoint a, Endpoint b) {
  cuts_.erase({a, b});
  cuts_.erase({b, a});
}

}  // namespace almanac::testing::sim
