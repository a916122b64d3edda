// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/metrics/cluster_metrics.h"

#include <algorithm>
#include <functional>
#include <map>
#include <optional>

#include "base/text/lists.h"
#include "server/health/disks.h"
#include "supervisor/census/census_report.h"
#include "supervisor/placement/capacity.h"

namespace almanac::server::metrics {
namespace {

void AddCensus(const supervisor::CensusReport& report, Families& to) {
  const supervisor::ShardTally& tally = *report.shards;
  to.Begin("shards", "Shards by health, without _internal.", MetricType::Gauge);
  to.Value(Number(tally.total - tally.under_replicated - tally.unavailable - tally.ownerless),
           {{"health", "healthy"}});
  to.Value(Number(tally.under_replicated - tally.in_maintenance), {{"health", "under-replicated"}});
  to.Value(Number(tally.in_maintenance), {{"health", "maintenance"}});
  to.Value(Number(tally.unavailable), {{"health", "unavailable"}});
  to.Value(Number(tally.ownerless), {{"health", "ownerless"}});
  to.Gauge("shards_replicated", "Shards with several owners.", Number(tally.replicated));
  to.Begin("shards_compared", "Replicated shards by the result of verification.",
           MetricType::Gauge);
  to.Value(Number(tally.verified), {{"result", "verified"}});
  to.Value(Number(tally.incomplete), {{"result", "incomplete"}});
  to.Value(Number(tally.conflicting), {{"result", "conflict"}});
  to.Value(Number(tally.incomparable), {{"result", "incomparable"}});
}

/// Adds a value for each data node. `value_of` returns nothing for a node whose value is unknown.
template <typename ValueOf>
void AddByNode(const supervisor::CensusReport& report, std::string_view name, std::string_view help,
               const ValueOf& value_of, Families& to) {
  bool has_begun = false;
  for (const supervisor::DataNodeReport& node : report.nodes) {
    const std::optional<double> value = value_of(node);
    if (!value) continue;
    if (!std::exchange(has_begun, true)) {
      to.Begin(name, help, name.ends_with("_total") ? MetricType::Counter : MetricType::Gauge);
    }
    to.Value(*value,
             {{"id", std::to_string(node.node.id.value())}, {"address", node.node.tcp_address}});
  }
}

void AddDataNodes(const supervisor::CensusReport& report, Instant now, Families& to) {
  const auto by_node = [&](std::string_view name, std::string_view help, const auto& value_of) {
    AddByNode(report, name, help, value_of, to);
  };
  by_node("data_node_up", "1 unless the data node is down.",
          [](const supervisor::DataNodeReport& each) {
            return each.state == supervisor::DataNodeState::kDown ? 0.0 : 1.0;
          });
  by_node("data_node_hung", "1 if the data node responds to pings, but its storage hangs.",
          [](const supervisor::DataNodeReport& each) { return each.is_hung ? 1.0 : 0.0; });
  by_node("data_node_restarts_total", "Restarts of the data node that this server has proved.",
          [](const supervisor::DataNodeReport& each) { return Number(each.presence.restarts); });
  by_node("data_node_gateway", "1 if the data node has last answered through a gateway.",
          [](const supervisor::DataNodeReport& each) { return each.gateway_start ? 1.0 : 0.0; });
  by_node(
      "data_node_gateway_silent", "1 on the leader if the node's gateway does not reach it.",
      [](const supervisor::DataNodeReport& each) { return each.is_gateway_silent ? 1.0 : 0.0; });
  by_node(
      "data_node_maintenance", "1 while the data node is in maintenance.",
      [](const supervisor::DataNodeReport& each) { return each.is_in_maintenance ? 1.0 : 0.0; });
  by_node("data_node_certificate_expiry_time_seconds",
          "Earliest expiry in the certificate chains of the data node's ports, in Unix seconds.",
          [](const supervisor::DataNodeReport& each) {
            const std::optional<WallTime> expiry = each.certificate_expiry;
            return expiry ? std::optional(Seconds(Duration(expiry->unix_nanos))) : std::nullopt;
          });
  by_node("data_node_shards", "Shards that the data node owns, without _internal.",
          [](const supervisor::DataNodeReport& each) { return Number(each.shard_count); });
  by_node("data_node_bytes", "Size of the shards that the data node listed last.",
          [](const supervisor::DataNodeReport& each) {
            return each.listing ? std::optional(Number(each.bytes())) : std::nullopt;
          });
  by_node("data_node_capacity_bytes", "The data node's label `capacity`.",
          [&](const supervisor::DataNodeReport& each) {
            const auto capacity = supervisor::placement::CapacityOf(*report.cluster, each.node.id);
            return capacity ? std::optional(Number(*capacity)) : std::nullopt;
          });
  by_node("data_node_listing_age_seconds", "Age of the data node's last listing of its shards.",
          [&](const supervisor::DataNodeReport& each) {
            return each.listing ? std::optional(Seconds(now - each.listing->asked_at))
                                : std::nullopt;
          });
  if (!report.is_current) return;
  by_node("data_node_stray_copies", "Copies on the data node that only an operator can clear.",
          [](const supervisor::DataNodeReport& each) {
            return static_cast<double>(
                std::ranges::count_if(each.unowned, &supervisor::UnownedCopy::is_stray));
          });
}

void AddWorkload(const supervisor::CensusReport& report, Instant now, Families& to) {
  const auto amount = [&](std::string_view name, std::string_view help, auto member) {
    const auto value_of = [&](const supervisor::DataNodeReport& each) {
      return each.has_workload() ? std::optional(Number(each.activity->workload.*member))
                                 : std::nullopt;
    };
    AddByNode(report, name, help, value_of, to);
  };
  const auto rate = [&](std::string_view name, std::string_view help, auto member) {
    const auto value_of = [&](const supervisor::DataNodeReport& each) -> std::optional<double> {
      if (!each.has_workload()) return std::nullopt;
      const std::optional<supervisor::WorkloadRates>& rates = each.activity->workload.rates;
      return rates ? std::optional((*rates).*member) : std::nullopt;
    };
    AddByNode(report, name, help, value_of, to);
  };
  rate("data_node_points_per_second", "Points that the data node stores, without _internal.",
       &supervisor::WorkloadRates::points);
  rate("data_node_failed_writes_per_second", "Writes that fail by the data node's fault.",
       &supervisor::WorkloadRates::failed_writes);
  rate("data_node_queries_per_second", "Queries that the data node finishes.",
       &supervisor::WorkloadRates::queries);
  rate("data_node_query_seconds", "Mean duration of those queries.",
       &supervisor::WorkloadRates::query_seconds);
  amount("data_node_series", "Series on the data node, without _internal.",
         &supervisor::Workload::series);
  amount("data_node_handoff_bytes", "Size of the data node's handoff queues that hold points.",
         &supervisor::Workload::handoff_bytes);
  amount("data_node_handoff_queues", "Number of those queues.",
         &supervisor::Workload::handoff_queues);
  const auto age = [&](const supervisor::DataNodeReport& each) {
    return each.activity ? std::optional(Seconds(now - each.activity->asked_at)) : std::nullopt;
  };
  AddByNode(report, "data_node_statistics_age_seconds", "Age of the data node's last statistics.",
            age, to);
}

void AddDiskSpace(const ClusterFacts& facts, Families& to) {
  std::vector<MemberDisk> disks = DisksOfMembers(facts);
  std::erase_if(disks, [](const MemberDisk& disk) { return !disk.space; });
  if (disks.empty()) return;
  const auto add = [&](std::string_view name, std::string_view help, auto member) {
    to.Begin(name, help, MetricType::Gauge);
    for (const MemberDisk& disk : disks) {
      to.Value(Number(disk.space.value_or(DiskSpace()).*member),
               {{"address", disk.address}, {"directories", FormatList(disk.directories, ",")}});
    }
  };
  add("disk_size_bytes", "Size of a file system of a data node or a server.", &DiskSpace::size);
  add("disk_free_bytes", "Free space on that file system.", &DiskSpace::free);
}

/// Limits the number of time series in each metric that has a database label.
constexpr std::size_t kDatabasesWithMetricsMax = 100;

/// `values` has one entry for each database. Only the largest values are reported.
void AddByDatabase(std::string_view name, std::string_view help,
                   std::vector<std::pair<std::uint64_t, std::string_view>> values, Families& to) {
  if (values.empty()) return;
  const std::size_t count = std::min(values.size(), kDatabasesWithMetricsMax);
  std::ranges::partial_sort(values, values.begin() + static_cast<std::ptrdiff_t>(count),
                            std::greater());
  values.resize(count);
  to.Begin(name, help, MetricType::Gauge);
  for (const auto& [value, database] : values)
    to.Value(Number(value), {{"database", std::string(database)}});
}

void AddDatabases(const ClusterFacts& facts, Families& to) {
  const supervisor::CensusReport& report = *facts.health.census;
  auto counted = facts.watches_activity ? supervisor::SeriesOfDatabases(report) : std::nullopt;
  std::vector<std::pair<std::uint64_t, std::string_view>> bytes;
  std::vector<std::pair<std::uint64_t, std::string_view>> series;
  for (const supervisor::DatabaseSize& size : report.shards->databases) {
    const std::string& name = size.total.name;
    if (name == datanode::kMonitorDatabaseName) continue;
    // Omit a metric while an owner's report is missing. Otherwise the value would seem to grow when
    // that owner returns.
    const auto all_owners_have = [&](auto report_of) {
      return std::ranges::all_of(size.total.owners, [&](NodeId id) {
        const supervisor::DataNodeReport* owner = report.Find(id);
        return owner == nullptr || owner->*report_of != nullptr;
      });
    };
    if (all_owners_have(&supervisor::DataNodeReport::listing))
      bytes.emplace_back(size.total.all_bytes, name);
    if (counted && all_owners_have(&supervisor::DataNodeReport::activity)) {
      series.emplace_back((*counted)[name], name);
    }
  }
  AddByDatabase("database_bytes", "Size of all replicas of the 100 largest databases.",
                std::move(bytes), to);
  AddByDatabase("database_series", "Series on the node with the most, for the top 100 databases.",
                std::move(series), to);
}

/// A server that knows of another leader reports no verdict, because the leader reports it.
void AddVerdict(const ClusterFacts& facts, Families& to) {
  const std::optional<consensus::MemberStatus>& raft = facts.health.raft;
  if (!raft || (raft->leadership.leader != RaftId() && raft->leadership.leader != raft->self))
    return;
  const ClusterStatus status = AssessCluster(facts);
  to.Gauge("cluster_verdict", "The verdict of influxd-ctl status: 0 ok, 1 warning, 2 critical.",
           static_cast<double>(status.verdict));
  to.Gauge("servers_down_for_maintenance", "Meta servers that are down and in maintenance.",
           Number(status.servers_down_for_maintenance));
  if (status.reasons.empty()) return;
  std::map<std::string, Severity> by_code;
  for (const HealthReason& reason : status.reasons)
    by_code.emplace(reason.code, SeverityOf(reason));
  to.Begin("cluster_reason", "The reasons for the verdict: 1 warning, 2 critical.",
           MetricType::Gauge);
  for (const auto& [code, severity] : by_code) {
    to.Value(static_cast<double>(severity), {{"code", code}});
  }
}

}  // namespace

void AddClusterMetrics(const ClusterFacts& facts, Families& to) {
  AddCensus(*facts.health.census, to);
  AddDataNodes(*facts.health.census, facts.instant, to);
  if (facts.watches_activity) AddWorkload(*facts.health.census, facts.instant, to);
  AddDiskSpace(facts, to);
  AddDatabases(facts, to);
  AddVerdict(facts, to);
}

}  // namespace almanac::server::metrics
