// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The verdict on the whole cluster. `influxd-ctl status`, the console and the alerts all show this
// one, as the leader computes it.
//
// Layer: server/health. Pure: facts in, verdict out.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "server/announcements/announcement.h"
#include "server/health/health.h"
#include "server/leases/querier_rule.h"
#include "supervisor/census/census_report.h"
#include "supervisor/jobs/driver/delayed_deletion.h"
#include "supervisor/verify/delete_watch.h"

namespace almanac::server {

/// The numbers are a monitoring plugin's exit statuses.
enum class Severity : std::uint8_t { kOk, kWarning, kCritical };

[[nodiscard]] std::string_view Name(Severity severity);
/// Critical: no quorum, points that cannot be read, or a disk that is too full to work.
[[nodiscard]] Severity SeverityOf(const HealthReason& reason);

struct ClusterFacts {
  HealthFacts health;  ///< With a census.
  std::shared_ptr<const model::Cluster> cluster;
  WallTime now;
  std::map<std::string, Announcement> announced{};  ///< By TCP address.
  Instant instant{};                                ///< `now`, for the ages of the census's facts.
  bool watches_activity = false;         ///< Otherwise writes and handoff are not checked.
  std::uint64_t capacity_percent = 100;  ///< A data node that is fuller gets a warning.
  /// For how long continuous queries have existed, and no data node has asked for their lease.
  Duration querier_silence{};
  bool verifies = false;  ///< Whether the leader compares replicas by itself.
  supervisor::RunningDeletes deletes{};
  UnsafeQueriers unsafe_queriers{};
  std::vector<supervisor::DelayedDeletion> delayed_deletions{};
  std::map<NodeId, std::uint64_t> slow_merges{};  ///< See JobDriver::SlowMerges().
  std::vector<HealthReason> refused_expiries{};
  bool expects_gateways = false;  ///< False if the operator accepts data nodes without a gateway.
};

struct ServerStatus {
  std::string http_address;
  std::string tcp_address;
  bool is_leader = false;
  bool is_voter = false;
  bool is_up = false;
};

struct ClusterStatus {
  Severity verdict = Severity::kOk;
  std::vector<HealthReason> reasons;  ///< The worst first.
  std::vector<ServerStatus> servers;
  /// Replicated shards whose replicas are known to hold all acknowledged points.
  std::size_t verified = 0;
  std::size_t verified_percent = 100;  ///< Rounded down.
  /// How many more may fail without loss of the quorum, or of a shard's last complete replica.
  std::size_t spare_servers = 0;
  std::size_t spare_data_nodes = 0;
  std::vector<HealthReason> notes{};  ///< Worth knowing, but they do not change the verdict.
  std::size_t servers_down_for_maintenance = 0;
};

/// Finds it by its addresses, because a member is registered before its meta node has an id.
[[nodiscard]] NodeId MetaNodeIdOf(const model::Cluster& cluster, const model::Member& member);

/// For the leader, or for a server that knows none and has asked the other members.
[[nodiscard]] ClusterStatus AssessCluster(const ClusterFacts& facts);

}  // namespace almanac::server
