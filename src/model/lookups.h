// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What readers ask of a snapshot: databases, policies, users by name, groups by time, shards by id.
//
// Layer: model. Logarithmic, without allocation or locks; pointers live as long as the snapshot
// asked.
#pragma once

#include <optional>
#include <string_view>

#include "model/cluster.h"

namespace almanac::model {

[[nodiscard]] const Database* FindDatabase(const Cluster& cluster, std::string_view name);
[[nodiscard]] const User* FindUser(const Cluster& cluster, std::string_view name);
/// The first one listed with that TCP address.
[[nodiscard]] const Node* FindDataNode(const Cluster& cluster, std::string_view tcp_address);
[[nodiscard]] const Node* FindDataNode(const PublicState& state, NodeId id);

/// Whether `id` was given to a node that is none of the cluster any more.
[[nodiscard]] bool WasRemoved(const PublicState& state, NodeId id);

/// By exact name; "" finds none.
[[nodiscard]] const RetentionPolicy* FindRetentionPolicy(const Database& database,
                                                         std::string_view name);
/// In these two, "" is the database's default.
[[nodiscard]] const RetentionPolicy* FindRetentionPolicyOrDefault(const Database& database,
                                                                  std::string_view name);
[[nodiscard]] std::optional<Ordinal> ResolveRetentionPolicy(const Database& database,
                                                            std::string_view name);

/// The group that a point at `time` belongs to; null if there is none.
[[nodiscard]] const ShardGroup* FindGroupAt(const ShardGroups& groups, UnixNanos time);
/// The first group of that id, deleted or not.
[[nodiscard]] ShardGroups::Found FindGroupById(const ShardGroups& groups, ShardGroupId id);

/// visit(group) for each group that isn't deleted and has part in [min, max], truncations aside, in
/// stored order.
template <typename Visit>
void ForEachGroupIn(const ShardGroups& groups, UnixNanos min, UnixNanos max, Visit&& visit) {
  (void)groups.Scan(
      [&](const ShardGroupSummary& summary) {
        return summary.live_count > 0 && summary.live_starts.min <= max &&
               summary.live_end_time_max > min;
      },
      [&](std::size_t, const Ref<ShardGroup>& group) {
        if (group->is_live() && group->start_time <= max && group->end_time > min) visit(*group);
        return false;
      });
}

/// A shard with everything around it.
struct ShardView {
  const Database* database = nullptr;
  const RetentionPolicy* policy = nullptr;
  const ShardGroup* group = nullptr;
  const ShardOwners* owners = nullptr;  ///< Null, as all of it: there is none.
  bool is_live = false;                 ///< The group is.
  explicit operator bool() const { return owners != nullptr; }
};
[[nodiscard]] ShardView FindShard(const Cluster& cluster, ShardId id);

}  // namespace almanac::model
