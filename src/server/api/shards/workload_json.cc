// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/api/shards/workload_json.h"

#include <algorithm>
#include <chrono>

#include <boost/json.hpp>

#include "base/go/go_time.h"
#include "server/health/disks.h"

namespace almanac::server {
namespace {

boost::json::object WorkloadJson(const supervisor::Workload& workload) {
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

boost::json::object SizeJson(const supervisor::NamedSize& size) {
  return {{"name", size.name}, {"bytes", size.bytes}, {"all-bytes", size.all_bytes}};
}

}  // namespace

void AddNodeObservations(const ClusterFacts& facts, const supervisor::DataNodeReport& node,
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

boost::json::array DisksJson(const ClusterFacts& facts) {
  boost::json::array out;
  for (const MemberDisk& disk : DisksOfMembers(facts)) {
    boost::json::object one{
        {"address", disk.address},
        {"directories", boost::json::array(disk.directories.begin(), disk.directories.end())}};
    if (disk.space) {
      one["size"] = disk.space->size;
      one["free"] = disk.space->free;
    }
    out.push_back(std::move(one));
  }
  return out;
}

boost::json::array WorkloadHistoryJson(const supervisor::NodeActivity& activity, WallTime now) {
  boost::json::array out;
  for (const supervisor::Workload& sample : activity.history) {
    if (now.unix_nanos - sample.time.unix_nanos > supervisor::kHistorySpan.count()) continue;
    boost::json::object one = WorkloadJson(sample);
    one["time"] = FormatGoTime(sample.time);
    out.push_back(std::move(one));
  }
  return out;
}

boost::json::object UsageJson(const supervisor::CensusReport& census, bool has_statistics,
                              std::size_t limit) {
  auto series = has_statistics ? supervisor::SeriesOfDatabases(census) : std::nullopt;
  auto rates = has_statistics ? supervisor::RatesOfDatabases(census) : std::nullopt;
  boost::json::array databases;
  for (const supervisor::DatabaseSize& size : census.shards->databases) {
    if (databases.size() == limit) break;
    boost::json::object one = SizeJson(size.total);
    if (rates) one["points-per-second"] = (*rates)[size.total.name];
    if (series) one["series"] = (*series)[size.total.name];
    boost::json::array policies;
    for (const supervisor::NamedSize& policy : size.policies) policies.push_back(SizeJson(policy));
    one["policies"] = std::move(policies);
    databases.push_back(std::move(one));
  }
  boost::json::array unlisted;
  for (const supervisor::DataNodeReport& node : census.nodes) {
    if (!node.is_listed()) unlisted.emplace_back(node.node.tcp_address);
  }
  return {{"total", census.shards->databases.size()},
          {"unlisted", std::move(unlisted)},
          {"databases", std::move(databases)}};
}

}  // namespace almanac::server
