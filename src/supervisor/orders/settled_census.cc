// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/orders/settled_census.h"

#include <algorithm>
#include <cstdint>
#include <vector>

#include "base/os/await.h"
#include "supervisor/fitness/judge.h"

namespace almanac::supervisor {

Census::ReportResult TakeSettledCensus(Census& census, const store::Store& store,
                                       const Clock& clock, fitness::Conditions awaited) {
  constexpr std::chrono::seconds kSettlingPatience{15};
  constexpr std::chrono::milliseconds kSettlingPollInterval{100};
  const auto is_settled = [&](const CensusReport& report) {
    const auto cluster = store.view()->cluster;
    const fitness::Judge judge(fitness::Evidence{report, *cluster});
    return std::ranges::none_of(report.nodes, [&](const DataNodeReport& node) {
      return judge.OfNode(node.node.id).HasAny(awaited);
    });
  };
  const auto epochs = [&] {
    std::vector<std::uint64_t> all;
    const auto cluster = store.view()->cluster;
    for (const model::NodeDisk& disk : model::DisksOf(*cluster).nodes) all.push_back(disk.epoch);
    return all;
  };
  for (const Deadline deadline = clock.Now() + kSettlingPatience;;) {
    const std::vector<std::uint64_t> before = epochs();
    Census::ReportResult report = census.Refresh();
    if (!report || clock.Now() >= deadline || (is_settled(**report) && epochs() == before)) {
      return report;
    }
    // The census checks such nodes frequently on its own, so polling its report is enough.
    static_cast<void>(PollUntil(clock, deadline, kSettlingPollInterval,
                                [&] { return is_settled(*census.report()); }));
  }
}

}  // namespace almanac::supervisor
