// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Events of what operators do to shards. Creation and expiry are routine and cause none.
//
// Layer: model.
#include <string>
#include <string_view>

#include "base/go/go_time.h"
#include "base/text/quantities.h"
#include "model/events/describe.h"
#include "model/lookups.h"

namespace almanac::model {
namespace {

bool HaveDatabasesChanged(const EventScope& scope) {
  return scope.before.public_state().databases.digest() != scope.after.state.databases.digest();
}

void DescribeShard(EventScope& scope, std::string_view action, ShardId id,
                   const std::string& more) {
  const ShardView shard = FindShard(scope.before, id);
  if (!shard || !HaveDatabasesChanged(scope)) return;
  scope.Add(action, shard.database->name, std::to_string(id.value()),
            more + "policy " + shard.policy->name);
}

std::string OwnerText(NodeId id) { return "data node " + std::to_string(id.value()) + ", "; }

}  // namespace

void Describe(EventScope& scope, const DropShard& command) {
  DescribeShard(scope, "shard.drop", command.id, "");
}

void Describe(EventScope& scope, const BeginDelete& command) {
  scope.Add("points.delete", command.statement.database, command.object, command.detail);
}

void Describe(EventScope& scope, const DropEverywhere& command) {
  if (command.shard != ShardId()) return Describe(scope, DropShard{command.shard});
  if (command.policy.empty()) return Describe(scope, DropDatabase{command.database});
  Describe(scope, DropRetentionPolicy{command.database, command.policy});
}

void Describe(EventScope& scope, const CopyShardOwner& command) {
  DescribeShard(scope, "shard.add-owner", command.id, OwnerText(command.node_id));
}

void Describe(EventScope& scope, const RemoveShardOwner& command) {
  DescribeShard(scope, "shard.remove-owner", command.id, OwnerText(command.node_id));
}

void Describe(EventScope& scope, const ChangeShardOwners& command) {
  const ShardView shard = FindShard(scope.before, command.shard);
  if (!shard) return;
  if (command.add != NodeId() && !shard.owners->Contains(command.add)) {
    DescribeShard(scope, "shard.add-owner", command.shard, OwnerText(command.add));
  }
  if (command.remove != NodeId() && shard.owners->Contains(command.remove)) {
    DescribeShard(scope, "shard.remove-owner", command.shard, OwnerText(command.remove));
  }
}

void Describe(EventScope& scope, const TruncateShardGroups& command) {
  if (!HaveDatabasesChanged(scope)) return;
  scope.Add("shard.truncate", "", "all", "at " + FormatGoTime(WallTime{command.timestamp}));
}

void Describe(EventScope& scope, const TruncateGroups& command) {
  if (!HaveDatabasesChanged(scope)) return;
  scope.Add("shard.truncate", "", FormatCount(command.groups.size(), "shard group"),
            "at " + FormatGoTime(WallTime{command.timestamp}));
}

}  // namespace almanac::model
