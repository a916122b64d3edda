// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/orders/settled_census.h"

#include <algorithm>

#include "base/os/await.h"
#include "server/fitness/judge.h"

namespace almanac::server {

Census::ReportResult TakeSettledCensus(Census& census, const store::Store& store,
                                       const Clock& clock, fitness::Conditions awaited) {
  constexpr std::chrono::seconds kSettlingPatience{15};
  constexpr std::chrono::milliseconds kSettlingPollInterval{300};
  Census::ReportResult report;
  const auto is_settled = [&] {
    const auto disks = store.view()->cluster->private_state().disks;
    report = census.Refresh();
    if (!report) return true;
    const auto cluster = store.view()->cluster;
    const fitness::Judge judge(fitness::Evidence{**report, *cluster});
    return cluster->private_state().disks == disks &&
           std::ranges::none_of((*report)->nodes, [&](const DataNodeReport& node) {
             return judge.OfNode(node.node.id).HasAny(awaited);
           });
  };
  static_cast<void>(
      PollUntil(clock, clock.Now() + kSettlingPatience, kSettlingPollInterval, is_settled));
  return report;
}

}  // namespace almanac::server
