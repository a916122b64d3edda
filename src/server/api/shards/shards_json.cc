// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/api/shards/shards_json.h"

#include <utility>

#include "base/go/go_time.h"
#include "base/numbers.h"
#include "http/error_body.h"
#include "model/placement/homes.h"

namespace almanac::server {
namespace {

std::string Quote(std::string_view text) { return http::JsonQuote(text); }

std::string TimeJson(std::optional<model::UnixNanos> time) {
  return "\"" + (time ? FormatGoTime(WallTime{*time}) : std::string(kGoZeroTime)) + "\"";
}

/// When the policy lets go of the group; nothing where it keeps for ever.
std::optional<model::UnixNanos> ExpiryOf(const model::ShardGroup& group,
                                         const model::RetentionPolicy& policy) {
  if (policy.duration == 0) return std::nullopt;
  return ClampedSum(group.end_time, policy.duration);
}

/// The fields that the shards of `group` share, up to the owners.
std::string GroupFields(const model::RetentionPolicy& policy, const model::ShardGroup& group) {
  // The expiry may lie beyond the times that a group can have.
  const std::string expiry =
      policy.duration != 0
          ? "\"" + FormatGoTimeAfter(WallTime{group.end_time}, policy.duration) + "\""
          : TimeJson(std::nullopt);
  return ",\"shard-group-id\":" + std::to_string(group.id.value()) +
         ",\"start-time\":" + TimeJson(group.start_time) +
         ",\"end-time\":" + TimeJson(group.end_time) + ",\"expire-time\":" + expiry +
         ",\"truncated-at\":" + TimeJson(group.truncated_at) + ",\"owners\":[";
}

}  // namespace

ShardsJson::ShardsJson(std::shared_ptr<const model::Cluster> cluster, ShardSelection listing)
    : cluster_(std::move(cluster)), listing_(std::move(listing)) {}

void ShardsJson::FindPolicies() {
  for (const model::Node& node : cluster_->public_state().data_nodes->nodes) {
    addresses_.emplace(node.id, Quote(node.tcp_address));
  }
  cluster_->public_state().databases.ForEach([&](const model::Database& database) {
    if (!listing_.database.empty() && database.name != listing_.database) return;
    database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      if (!listing_.policy.empty() && policy.name != listing_.policy) return;
      if (!policy.shard_groups.empty()) places_.push_back({&database, &policy});
    });
  });
}

std::string ShardsJson::Next(std::size_t bytes) {
  if (has_ended_) return "";
  if (!std::exchange(has_begun_, true)) FindPolicies();
  std::string out;
  if (has_shards_) out.reserve(bytes + bytes / 8);
  while (place_ < places_.size() && out.size() < bytes) {
    const model::RetentionPolicy& policy = *places_[place_].policy;
    if (group_ == 0) {
      policy_fields_ =
          ",\"database\":" + Quote(places_[place_].database->name) +
          ",\"retention-policy\":" + Quote(policy.name) + ",\"replica-n\":" +
          std::to_string(model::ReplicasOf(*cluster_, *places_[place_].database, policy));
    }
    AddGroup(policy, *policy.shard_groups.at(group_), out);
    if (++group_ < policy.shard_groups.size()) continue;
    group_ = 0;
    ++place_;
  }
  has_ended_ = place_ == places_.size();
  // The reference, which has no filters, sends null for an empty list.
  const bool is_filtered =
      !listing_.database.empty() || !listing_.policy.empty() || listing_.owner.has_value();
  const char* const nothing = is_filtered ? "[]\n" : "null\n";
  if (has_ended_) out += has_shards_ ? "]\n" : nothing;
  return out;
}

void ShardsJson::AddGroup(const model::RetentionPolicy& policy, const model::ShardGroup& group,
                          std::string& out) {
  const auto expiry = ExpiryOf(group, policy);
  if (!group.is_live() || (expiry && *expiry < listing_.now.unix_nanos)) return;
  std::string fields;
  for (const model::Shard& shard : group.shards) {
    if (listing_.owner && !shard.owners.Contains(*listing_.owner)) continue;
    if (fields.empty()) fields = GroupFields(policy, group);
    out += std::exchange(has_shards_, true) ? ",{\"id\":" : "[{\"id\":";
    out.append(std::to_string(shard.id.value())).append(policy_fields_).append(fields);
    AddOwners(shard, out);
    out += "]}";
  }
}

void ShardsJson::AddOwners(const model::Shard& shard, std::string& out) const {
  bool is_first = true;
  for (const model::ShardOwner& owner : shard.owners) {
    const auto address = addresses_.find(owner.node_id);
    out += std::exchange(is_first, false) ? "{\"id\":" : ",{\"id\":";
    out.append(std::to_string(owner.node_id.value())).append(",\"tcpAddr\":");
    out +=
        address == addresses_.end() ? std::string_view("\"\"") : std::string_view(address->second);
    AddDetails(shard.id, owner.node_id, out);
  }
}

void ShardsJson::AddDetails(ShardId shard, NodeId owner, std::string& out) const {
  const supervisor::Inventory* const inventory = listing_.held.get();
  if (inventory == nullptr) {
    out.append(R"(,"state":"","last-modified":")")
        .append(kGoZeroTime)
        .append(R"(","size":0,"err":""})");
    return;
  }
  datanode::HeldShard shown;
  const auto held = inventory->copies.find({shard, owner});
  if (held != inventory->copies.end()) shown = held->second;
  const auto failure = inventory->failures.find(owner);
  if (listing_.with_failures && failure != inventory->failures.end()) shown.error = failure->second;
  if (shown.state.empty() && shown.error.empty()) shown.error = "not found";
  out.append(",\"state\":").append(Quote(shown.state)).append(",\"last-modified\":");
  out.append(Quote(shown.last_modified.empty() ? std::string(kGoZeroTime) : shown.last_modified));
  out.append(",\"size\":").append(std::to_string(shown.size_bytes));
  out.append(",\"err\":").append(Quote(shown.error)).append("}");
}

}  // namespace almanac::server
