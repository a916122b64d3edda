// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/fitness/claims.h"

#include <algorithm>

#include "base/digest.h"
#include "model/backups/restores.h"
#include "model/events/event.h"
#include "model/lease.h"

namespace almanac::supervisor::fitness {
namespace {

constexpr std::string_view kClaimPrefix = "merge/";
constexpr std::size_t kClaimKeyBytesMax = 200;

}  // namespace

std::string ClaimKey(std::string_view database) {
  std::string key = model::EventText(database);
  if (key.size() <= kClaimKeyBytesMax) return key;
  return std::to_string(DigestBuilder().Add(database).Finish().value);
}

std::string ClaimLeaseName(std::string_view database, std::size_t slot) {
  return std::string(kClaimPrefix) + std::to_string(slot) + "/" + ClaimKey(database);
}

std::set<std::string> HeldClaims(const model::Cluster& cluster, WallTime now) {
  std::set<std::string> keys;
  const std::vector<model::Lease>& leases = cluster.private_state().leases->leases;
  for (auto lease = std::ranges::lower_bound(leases, kClaimPrefix, {}, &model::Lease::name);
       lease != leases.end() && lease->name.starts_with(kClaimPrefix); ++lease) {
    const std::size_t slash = lease->name.find('/', kClaimPrefix.size());
    if (slash != std::string::npos && now.unix_nanos < lease->expires_wall) {
      keys.insert(lease->name.substr(slash + 1));
    }
  }
  return keys;
}

std::vector<std::uint64_t> RestoresLoadingNode(const model::Cluster& cluster, NodeId node,
                                               WallTime now) {
  std::vector<std::uint64_t> ids;
  for (const model::OpenRestore& restore : model::RestoresOf(cluster).open) {
    if (now.unix_nanos >= restore.held_until_wall) continue;
    bool needs_node = false;
    model::ForEachRestoredShard(
        restore.plan->databases, [&](const auto&, const auto&, const model::RestoredShard& shard) {
          needs_node = needs_node || std::ranges::contains(shard.owners, node);
        });
    if (needs_node) ids.push_back(restore.id);
  }
  return ids;
}

}  // namespace almanac::supervisor::fitness
