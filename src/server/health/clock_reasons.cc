// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/clock_reasons.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "base/go/go_duration.h"
#include "supervisor/census/census_report.h"

namespace almanac::server {
namespace {

constexpr Duration kClockTolerance = std::chrono::minutes(1);
/// Offsets are clamped to this, so that their differences cannot overflow a Duration.
constexpr Duration kOffsetMax = std::chrono::hours(100 * 365 * 24);
constexpr std::size_t kClockReasonsMax = 5;

struct SeenClock {
  std::string name;
  Duration offset{};            ///< The difference from this server's clock.
  std::vector<NodeId> nodes{};  ///< It is empty for the clock of a server.
};

std::vector<SeenClock> SeenClocks(const ClusterFacts& facts) {
  std::vector<SeenClock> clocks;
  for (const supervisor::DataNodeReport& node : facts.health.census->nodes) {
    if (node.state == supervisor::DataNodeState::kDown || !node.activity ||
        node.clock_error != Duration())
      continue;
    if (const auto offset = node.activity->clock_offset) {
      clocks.push_back({"data node " + node.node.tcp_address, *offset, {node.node.id}});
    }
  }
  clocks.push_back({"server " + facts.health.self_http});
  for (const MemberFact& member : facts.health.members) {
    const auto heard = facts.announced.find(member.raft_address);
    if (heard == facts.announced.end()) continue;
    if (const auto offset = heard->second.clock_offset) {
      clocks.push_back({"server " + member.http_address, *offset});
    }
  }
  for (SeenClock& clock : clocks) clock.offset = std::clamp(clock.offset, -kOffsetMax, kOffsetMax);
  return clocks;
}

HealthReason ClockReason(const SeenClock& clock, Duration error) {
  HealthReason reason{
      Verdict::kDegraded, "clock-offset",
      "the clock of " + clock.name + " is " +
          FormatGoDuration(std::chrono::round<std::chrono::seconds>(std::chrono::abs(error))) +
          (error > Duration() ? " ahead of" : " behind") + " the others",
      "synchronize the clocks, for example with NTP; a data node whose clock is "
      "ahead can reject current points, and tries to delete shard groups early"};
  reason.nodes = clock.nodes;
  return reason;
}

}  // namespace

std::vector<HealthReason> ClockReasons(const ClusterFacts& facts) {
  const std::vector<SeenClock> clocks = SeenClocks(facts);
  // The clock with the most others near it counts as correct. A tie goes to a data node, because
  // those set the times of points.
  const Duration usual =
      std::ranges::max(clocks, {}, [&](const SeenClock& clock) {
        return std::ranges::count_if(clocks, [&](const SeenClock& other) {
          return std::chrono::abs(other.offset - clock.offset) <= kClockTolerance / 2;
        });
      }).offset;
  std::vector<HealthReason> reasons;
  for (const supervisor::DataNodeReport& node : facts.health.census->nodes) {
    if (node.clock_error == Duration()) continue;
    reasons.push_back(ClockReason({"data node " + node.node.tcp_address, {}, {node.node.id}},
                                  std::clamp(node.clock_error, -kOffsetMax, kOffsetMax)));
    reasons.back().text += ", so it gets no clients if another node can take them";
  }
  for (const SeenClock& clock : clocks) {
    const Duration error = clock.offset - usual;
    if (std::chrono::abs(error) > kClockTolerance) reasons.push_back(ClockReason(clock, error));
  }
  reasons.resize(std::min(reasons.size(), kClockReasonsMax));
  return reasons;
}

}  // namespace almanac::server
