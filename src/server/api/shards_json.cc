// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/api/shards_json.h"

#include <algorithm>
#include <map>
#include <optional>

#include "base/go/go_time.h"
#include "base/numbers.h"
#include "http/error_body.h"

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

class ShardsWriter {
 public:
  ShardsWriter(const model::Cluster& cluster, WallTime now, const Inventory* held,
               bool with_failures)
      : now_(now), held_(held), with_failures_(with_failures) {
    for (const model::Node& node : cluster.public_state().data_nodes->nodes) {
      addresses_.emplace(node.id, node.tcp_address);
    }
  }

  void Add(const model::Database& database, const model::RetentionPolicy& policy,
           const model::ShardGroup& group) {
    const auto expiry = ExpiryOf(group, policy);
    if (!group.is_live() || (expiry && *expiry < now_.unix_nanos)) return;
    // It may lie beyond the times that a group can have.
    const std::string expiry_json =
        expiry ? "\"" + FormatGoTimeAfter(WallTime{group.end_time}, policy.duration) + "\""
               : TimeJson(std::nullopt);
    for (const model::Shard& shard : group.shards) {
      out_ += out_.empty() ? "[" : ",";
      out_ += "{\"id\":" + std::to_string(shard.id.value()) +
              ",\"database\":" + Quote(database.name) +
              ",\"retention-policy\":" + Quote(policy.name) +
              ",\"replica-n\":" + std::to_string(policy.replica_n) +
              ",\"shard-group-id\":" + std::to_string(group.id.value()) +
              ",\"start-time\":" + TimeJson(group.start_time) +
              ",\"end-time\":" + TimeJson(group.end_time) + ",\"expire-time\":" + expiry_json +
              ",\"truncated-at\":" + TimeJson(group.truncated_at) + ",\"owners\":" + Owners(shard) +
              "}";
    }
  }

  [[nodiscard]] std::string Finish() && { return out_.empty() ? "null" : std::move(out_) + "]"; }

 private:
  std::string Owners(const model::Shard& shard) const {
    std::string out = "[";
    for (const model::ShardOwner& owner : shard.owners) {
      const auto address = addresses_.find(owner.node_id);
      out += (out.size() > 1 ? "," : "") + std::string("{\"id\":") +
             std::to_string(owner.node_id.value()) +
             ",\"tcpAddr\":" + Quote(address == addresses_.end() ? "" : address->second) +
             Details(shard.id, owner.node_id) + "}";
    }
    return out + "]";
  }

  std::string Details(ShardId shard, NodeId owner) const {
    HeldShard shown;
    if (held_ != nullptr) {
      const auto held = held_->copies.find({shard, owner});
      if (held != held_->copies.end()) shown = held->second;
      const auto failure = held_->failures.find(owner);
      if (with_failures_ && failure != held_->failures.end()) shown.error = failure->second;
      if (shown.state.empty() && shown.error.empty()) shown.error = "not found";
    }
    return ",\"state\":" + Quote(shown.state) + ",\"last-modified\":" +
           Quote(shown.last_modified.empty() ? std::string(kGoZeroTime) : shown.last_modified) +
           ",\"size\":" + std::to_string(shown.size_bytes) + ",\"err\":" + Quote(shown.error);
  }

  const WallTime now_;
  const Inventory* const held_;
  const bool with_failures_;
  std::map<NodeId, std::string> addresses_;
  std::string out_;
};

}  // namespace

std::string ShardsJson(const model::Cluster& cluster, WallTime now, const Inventory* held,
                       bool with_failures) {
  ShardsWriter writer(cluster, now, held, with_failures);
  cluster.public_state().databases.ForEach([&](const model::Database& database) {
    database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      policy.shard_groups.ForEach([&](const model::Ref<model::ShardGroup>& group) {
        writer.Add(database, policy, *group);
      });
    });
  });
  return std::move(writer).Finish();
}

}  // namespace almanac::server
