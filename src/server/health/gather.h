// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The facts of health.h, from the parts of a running server.
//
// Layer: server/health.
#pragma once

#include <functional>

#include "base/clock.h"
#include "consensus/measurements.h"
#include "server/announcements/announcement_table.h"
#include "server/health/cluster_status.h"
#include "server/health/health.h"
#include "server/membership/member.h"
#include "server/membership/peer/peer_api.h"
#include "store/store.h"

namespace almanac::supervisor {
class Census;
}  // namespace almanac::supervisor

namespace almanac::server {

class ServerWatch;

/// Borrowed. Thread-safe, as all of them are.
struct HealthSources {
  const store::Store& store;
  const Member& member;
  const AnnouncementTable& announcements;
  const consensus::Measurements& consensus;
  PeerApi& peers;
  const Clock& clock;
  /// Whether the meta directory was taken away; never blocks.
  const std::function<bool()>& is_directory_gone;
  /// Names the members that keep the feature level from rising; never blocks.
  std::function<std::string()> upgrade_blockers;
  const supervisor::Census& census;
  ServerWatch& servers;
  std::function<Announcement()> own_announcement;
  std::uint64_t capacity_percent = 100;
  std::function<Duration()> querier_silence = nullptr;  ///< As in ClusterFacts.
  std::function<UnsafeQueriers()> unsafe_queriers = nullptr;
  bool verifies = false;  ///< As in ClusterFacts.
  std::function<supervisor::RunningDeletes()> deletes = nullptr;
  std::function<std::vector<supervisor::DelayedDeletion>()> delayed_deletions = nullptr;
  std::function<std::map<NodeId, std::uint64_t>()> slow_merges = nullptr;
  std::function<std::vector<HealthReason>()> refused_expiries = nullptr;
  bool expects_gateways = true;  ///< As in ClusterFacts.
};

/// Never blocks.
[[nodiscard]] HealthFacts GatherHealth(const HealthSources& sources);

/// Never blocks.
[[nodiscard]] ClusterFacts GatherCluster(const HealthSources& sources);

/// Asks all members in parallel whether they are up, for a status without a leader. Call it on a
/// worker; it takes at most 1.5 s.
void AskMembers(const HealthSources& sources, HealthFacts* facts);

}  // namespace almanac::server
