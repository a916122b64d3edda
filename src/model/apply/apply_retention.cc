// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Commands on retention policies.
//
// Layer: model.
#include <utility>

#include "model/apply/apply_to.h"
#include "model/apply/origin_rules.h"
#include "model/apply/rejections.h"
#include "model/apply/retention_rules.h"
#include "model/lookups.h"

namespace almanac::model {
namespace {

/// The text that rejects an update of `policy`, found under command.name; empty if it is fine.
std::string CheckUpdate(const Database& database, const RetentionPolicy& policy,
                        const UpdateRetentionPolicy& command) {
  if (command.new_name && *command.new_name != command.name &&
      ResolveRetentionPolicy(database, *command.new_name)) {
    return text::kPolicyNameExists;
  }
  if (command.duration && *command.duration != 0 && *command.duration < kMinPolicyDuration) {
    return text::kPolicyDurationTooLow;
  }
  // The shard group duration is compared as it was sent, before it is normalised.
  const bool any_given = command.duration || command.shard_group_duration;
  const std::int64_t duration = command.duration.value_or(policy.duration);
  const std::int64_t shard_group_duration =
      command.shard_group_duration.value_or(policy.shard_group_duration);
  if (any_given && duration > 0 && duration < shard_group_duration) {
    return text::kIncompatibleDurations;
  }
  return {};
}

}  // namespace

Outcome ApplyTo(Draft& draft, const CreateRetentionPolicy& command, const EntryContext&) {
  std::string error = CheckPolicySpec(command.retention_policy);
  if (!error.empty()) return Rejected(std::move(error));
  const std::optional<Ordinal> place = draft.state.databases.OrdinalOf(command.database);
  if (!place) return DatabaseNotFound(command.database);
  Database database = *draft.state.databases.Get(*place);
  error = AddPolicy(database, command.retention_policy, command.make_default);
  if (!error.empty()) return Rejected(std::move(error));
  draft.state.databases.Replace(*place, std::move(database));
  return {};
}

// The database's default keeps naming a policy that is dropped.
Outcome ApplyTo(Draft& draft, const DropRetentionPolicy& command, const EntryContext&) {
  const std::optional<Ordinal> place = draft.state.databases.OrdinalOf(command.database);
  if (!place) return {};
  Database database = *draft.state.databases.Get(*place);
  const std::optional<Ordinal> policy = database.retention_policies.OrdinalOf(command.name);
  if (!policy) return {};
  draft.ForgetShardsOf(*place, *policy, *database.retention_policies.Get(*policy));
  database.retention_policies.Erase(*policy);
  draft.state.databases.Replace(*place, std::move(database));
  return {};
}

Outcome ApplyTo(Draft& draft, const SetDefaultRetentionPolicy& command, const EntryContext&) {
  const auto place = draft.FindPolicy(command.database, command.name);
  if (!place) return place.error();
  Database database = *draft.state.databases.Get(place->database);
  database.default_retention_policy = command.name;
  draft.state.databases.Replace(place->database, std::move(database));
  return {};
}

Outcome ApplyTo(Draft& draft, const UpdateRetentionPolicy& command, const EntryContext& entry) {
  const std::optional<Ordinal> place = draft.state.databases.OrdinalOf(command.database);
  if (!place) return DatabaseNotFound(command.database);
  Database database = *draft.state.databases.Get(*place);
  const std::optional<Ordinal> found = ResolveRetentionPolicy(database, command.name);
  if (!found) return RetentionPolicyNotFound(command.name);
  RetentionPolicy policy = *database.retention_policies.Get(*found);
  std::string error = CheckUpdate(database, policy, command);
  if (!error.empty()) return Rejected(std::move(error));
  if (IsShorterDuration(command.duration.value_or(0), policy.duration) &&
      SenderLacks(draft, entry, Permission::kDropDatabase, command.database)) {
    return Rejected("a shorter duration deletes points, so it needs the permission DropDatabase");
  }

  if (command.new_name) policy.name = *command.new_name;
  if (command.duration) policy.duration = *command.duration;
  if (command.replica_n) policy.replica_n = *command.replica_n;
  if (command.shard_group_duration) {
    policy.shard_group_duration =
        NormalisedShardGroupDuration(*command.shard_group_duration, policy.duration);
  }
  if (command.make_default) database.default_retention_policy = policy.name;
  database.retention_policies.Replace(*found, std::move(policy));
  draft.state.databases.Replace(*place, std::move(database));
  return {};
}

}  // namespace almanac::model
