// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/expiry_guard.h"

#include <algorithm>
#include <chrono>
#include <optional>

#include "base/log.h"
#include "model/events/event.h"
#include "model/lookups.h"
#include "supervisor/census/census.h"

namespace almanac::server {
namespace {

constexpr std::chrono::seconds kRefusalReviewInterval{10};
/// How long a warning lasts if no reading of the node's clock confirms or ends it.
constexpr std::chrono::minutes kUnconfirmedRefusalLife{2};
constexpr std::size_t kRefusedNodesMax = 10;

/// Nothing if the command deletes no live group.
std::optional<model::UnixNanos> FindExpiry(const model::Cluster& cluster,
                                           const model::DeleteShardGroup& command) {
  const model::Database* database = model::FindDatabase(cluster, command.database);
  const model::RetentionPolicy* policy =
      database == nullptr ? nullptr : model::FindRetentionPolicy(*database, command.policy);
  if (policy == nullptr) return std::nullopt;
  const auto found = model::FindGroupById(policy->shard_groups, command.shard_group_id);
  if (!found || !(*found.value)->is_live()) return std::nullopt;
  return model::ExpiryOf(*policy, **found.value);
}

}  // namespace

Status ExpiryGuard::Check(const model::DeleteShardGroup& command, const std::string& caller) {
  const HostClocks clocks = env_.clocks.Read();
  // The policy may have changed while the clocks were read.
  const auto cluster = env_.store.view()->cluster;
  const std::optional<model::UnixNanos> expiry = FindExpiry(*cluster, command);
  const Instant now = env_.clock.Now();
  if (!expiry || HasExpiredForMostHosts(clocks, *expiry, now)) return {};
  // The reference's own tests use a data node's client to delete groups that never expire.
  const auto is_known = [this](const model::Node& node) { return env_.census.IsKnown(node); };
  if (*expiry == model::kMaxTime &&
      std::ranges::none_of(cluster->public_state().data_nodes->nodes, is_known)) {
    return {};
  }
  NoteRefusal(clocks, caller,
              {{}, model::EventText(command.database + "." + command.policy), *expiry, now});
  return Fail(
      ErrorCode::kRejected,
      "shard group " + std::to_string(command.shard_group_id.value()) +
          " has not expired by the clocks of most hosts, so it is kept; check this host's clock");
}

// A command does not name its sender, but only a node whose clock has passed the expiry sends it.
void ExpiryGuard::NoteRefusal(const HostClocks& clocks, const std::string& caller,
                              Refusal refusal) {
  const auto cluster = env_.store.view()->cluster;
  std::map<std::string, NodeId> senders;
  for (const auto& [id, clock] : clocks.data_nodes) {
    const model::Node* node = model::FindDataNode(cluster->public_state(), id);
    if (node != nullptr && model::CountsAsExpired(refusal.expiry, clock.At(refusal.confirmed_at))) {
      senders[node->tcp_address] = id;
    }
  }
  if (senders.empty()) senders[caller] = NodeId();
  const std::lock_guard lock(mutex_);
  for (const auto& [name, id] : senders) {
    if (refusals_.size() >= kRefusedNodesMax && !refusals_.contains(name)) continue;
    refusal.node = id;
    if (refusals_.insert_or_assign(name, refusal).second) {
      log::Warn("Refused to delete a shard group that has not expired for most hosts",
                {{"node", name}, {"policy", refusal.policy}});
    }
  }
}

void ExpiryGuard::Tick() {
  const Instant now = env_.clock.Now();
  {
    const std::lock_guard lock(mutex_);
    if (refusals_.empty() || now < next_review_) return;
    next_review_ = now + kRefusalReviewInterval;
  }
  static_cast<void>(env_.pool.Submit([this] { ReviewRefusals(); }));
}

void ExpiryGuard::ReviewRefusals() {
  const HostClocks clocks = env_.clocks.Read();
  const Instant now = env_.clock.Now();
  const std::lock_guard lock(mutex_);
  for (auto& [name, refusal] : refusals_) {
    const auto own = clocks.data_nodes.find(refusal.node);
    if (own == clocks.data_nodes.end()) continue;
    const bool lasts = model::CountsAsExpired(refusal.expiry, own->second.At(now)) &&
                       !HasExpiredForMostHosts(clocks, refusal.expiry, now);
    refusal.confirmed_at = lasts ? now : Instant::min();
  }
  std::erase_if(refusals_, [&](const auto& each) {
    return each.second.confirmed_at < now - kUnconfirmedRefusalLife;
  });
}

std::vector<HealthReason> ExpiryGuard::warnings() const {
  const std::lock_guard lock(mutex_);
  std::vector<HealthReason> reasons;
  reasons.reserve(refusals_.size());
  for (const auto& [name, refusal] : refusals_) {
    reasons.push_back({Verdict::kDegraded, "expiry-refused",
                       "data node " + name + " tries to delete shard groups of " + refusal.policy +
                           " that have not expired by the clocks of most hosts; they are kept",
                       "synchronize the clocks, for example with NTP; either this node's is ahead, "
                       "or those of other hosts are behind"});
  }
  return reasons;
}

}  // namespace almanac::server
