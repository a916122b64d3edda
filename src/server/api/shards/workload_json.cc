// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/api/shards/workload_json.h"

#include <algorithm>
#include <chrono>

#include <boost/json.hpp>

#include "base/go/go_time.h"

namespace almanac::server {
namespace {

boost::json::object WorkloadJson(const Workload& workload) {
  boost::json::object out{{"series", workload.series},
                          {"handoff_bytes", workload.handoff_bytes},
                          {"handoff_queues", workload.handoff_queues}};
  if (const auto& rates = workload.rates) {
    out["points_per_second"] = rates->points;
    out["failed_writes_per_second"] = rates->failed_writes;
    out["queries_per_second"] = rates->queries;
    out["query_seconds"] = rates->query_seconds;
  }
  return out;
}

}  // namespace

void AddNodeObservations(const ClusterFacts& facts, const DataNodeReport& node,
                         boost::json::object* out) {
  const auto age = [&](Instant asked_at) {
    return std::max(facts.instant - asked_at, Duration::zero()) / std::chrono::seconds(1);
  };
  (*out)["user_bytes"] = node.listing ? node.bytes() - node.listing->internal_bytes : 0;
  if (node.listing) (*out)["listing_age_seconds"] = age(node.listing->asked_at);
  if (!facts.watches_activity || !node.has_workload()) return;
  boost::json::object workload = WorkloadJson(node.activity->workload);
  workload["age_seconds"] = age(node.activity->asked_at);
  (*out)["workload"] = std::move(workload);
}

boost::json::array WorkloadHistoryJson(const NodeActivity& activity, WallTime now) {
  boost::json::array out;
  for (const Workload& sample : activity.history) {
    if (now.unix_nanos - sample.time.unix_nanos > kHistorySpan.count()) continue;
    boost::json::object one = WorkloadJson(sample);
    one["time"] = FormatGoTime(sample.time);
    out.push_back(std::move(one));
  }
  return out;
}

}  // namespace almanac::server
