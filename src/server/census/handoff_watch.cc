// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/census/handoff_watch.h"

namespace almanac::server {
namespace {

/// Three retries at a data node's default retry-max-interval.
constexpr std::chrono::seconds kStalledAfter{30};
/// A queue that has dropped its points stays listed, without further attempts.
constexpr std::chrono::seconds kFailureLife{60};

}  // namespace

HandoffFaults HandoffWatch::Observe(const std::map<NodeId, datanode::HandoffQueues>& listed,
                                    const CensusReport& report, Instant now) {
  const auto earlier = std::exchange(histories_, {});
  HandoffFaults faults;
  for (const auto& [sender, response] : listed) {
    if (response.state != datanode::HandoffQueues::State::kListed) {
      faults.unknown[sender] = response.reason;
    }
    for (const auto& [queue, deliveries] : response.queues) {
      const DataNodeReport* target = report.Find(queue.first);
      if (target == nullptr || target->state == DataNodeState::kDown) continue;
      const std::tuple key(sender, queue.first, queue.second);
      History& history = histories_[key] = {deliveries, now};
      const auto found = earlier.find(key);
      if (found == earlier.end()) continue;
      const History& last = found->second;
      if (deliveries.succeeded != last.deliveries.succeeded ||
          deliveries.failed < last.deliveries.failed || target->returned_at > last.listed_at) {
        continue;
      }
      if (last.failing && now - last.failing->second < kFailureLife) history.failing = last.failing;
      if (deliveries.failed > last.deliveries.failed) {
        history.failing = {history.failing ? history.failing->first : now, now};
      }
      if (history.failing && history.failing->second - history.failing->first >= kStalledAfter) {
        ++faults.stalled[{sender, queue.first}];
      }
    }
  }
  return faults;
}

}  // namespace almanac::server
