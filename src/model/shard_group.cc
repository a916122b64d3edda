// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/shard_group.h"

#include <utility>

namespace almanac::model {

Digest StateDigest(const ShardGroup& group) {
  DigestBuilder builder;
  const auto add_time = [&](UnixNanos time) { builder.Add(static_cast<std::uint64_t>(time)); };
  const auto add_optional = [&](const std::optional<UnixNanos>& time) {
    builder.Add(std::uint64_t{time.has_value()});
    add_time(time.value_or(0));
  };
  builder.Add(group.id.value());
  add_time(group.start_time);
  add_time(group.end_time);
  add_optional(group.deleted_at);
  add_optional(group.truncated_at);
  builder.Add(group.shards.size());
  for (const Shard& shard : group.shards) {
    builder.Add(shard.id.value()).Add(shard.owners.size());
    for (const ShardOwner& owner : shard.owners) {
      builder.Add(owner.node_id.value()).Add(owner.unknown_fields.view());
    }
    builder.Add(shard.unknown_fields.view());
  }
  return builder.Add(group.unknown_fields.view()).Finish();
}

ShardGroups MakeShardGroups(std::vector<ShardGroup> groups) {
  std::vector<Ref<ShardGroup>> refs;
  refs.reserve(groups.size());
  for (ShardGroup& group : groups) refs.emplace_back(std::move(group));
  return ShardGroups::FromVector(std::move(refs));
}

}  // namespace almanac::model
