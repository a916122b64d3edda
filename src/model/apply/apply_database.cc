// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Commands on databases, and SetData, which replaces them all.
//
// Layer: model.
#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/check.h"
#include "base/limits.h"
#include "model/apply/apply_to.h"
#include "model/apply/derived_grants.h"
#include "model/apply/origin_rules.h"
#include "model/apply/rejections.h"
#include "model/apply/restored_databases.h"
#include "model/apply/retention_rules.h"
#include "model/conditions/observations.h"

namespace almanac::model {
namespace {

/// The policy that a database gets by itself where retention-autocreate is on.
RetentionPolicySpec AutoCreatedPolicy(const Draft& draft) {
  constexpr std::size_t kMaxReplicas = 3;
  const std::size_t data_nodes = draft.state.data_nodes->nodes.size();
  RetentionPolicySpec spec;
  spec.name = "autogen";
  spec.replica_n = static_cast<std::uint32_t>(std::clamp(data_nodes, std::size_t{1}, kMaxReplicas));
  return spec;
}

}  // namespace

// Creating a database that exists is no error, and still adds the command's policy. Below the level
// kCreates that includes autogen, which may so come back, become the default, or conflict.
Outcome ApplyTo(Draft& draft, const CreateDatabase& command, const EntryContext& entry) {
  if (command.name.empty()) return Rejected(text::kDatabaseNameRequired);
  if (command.name.size() > limits::kNameBytesMax) return Rejected(text::kNameTooLong);
  if (Outcome free = CheckNameIsFree(draft, command.name); !free.ok()) return free;
  NamedList<Database>& databases = draft.state.databases;
  std::optional<Ordinal> place = databases.OrdinalOf(command.name);
  if (place && !command.retention_policy &&
      draft.internal.feature_level >= FeatureLevel::kCreates) {
    return {};
  }
  Database database;
  if (place) {
    database = *databases.Get(*place);
  } else {
    database.name = command.name;
  }
  std::string error;
  if (command.retention_policy) {
    error = CheckPolicySpec(*command.retention_policy);
    if (error.empty()) error = AddPolicy(database, *command.retention_policy, true);
    if (error == text::kPolicyExists) error = text::kPolicyConflicts;
  } else if (entry.retention_autocreate) {
    error = AddPolicy(database, AutoCreatedPolicy(draft), true);
  }
  if (!error.empty()) return Rejected(std::move(error));
  if (place) {
    const bool adds_policy =
        database.retention_policies.size() != databases.Get(*place)->retention_policies.size();
    if (adds_policy && SenderLacks(draft, entry, Permission::kCreateDatabase, command.name)) {
      return Rejected("the database exists; changing it needs the permission CreateDatabase");
    }
    databases.Replace(*place, std::move(database));
    return {};
  }
  databases.Append(std::move(database));
  return GrantOnNewDatabase(draft, command.name);
}

Outcome ApplyTo(Draft& draft, const DropDatabase& command, const EntryContext&) {
  const std::optional<Ordinal> place = draft.state.databases.OrdinalOf(command.name);
  if (!place) return {};
  (void)draft.state.databases.Get(*place)->retention_policies.ForEachUntil(
      [&](Ordinal policy_place, const RetentionPolicy& policy) {
        draft.ForgetShardsOf(*place, policy_place, policy);
        return false;
      });
  draft.state.databases.Erase(*place);
  ForgetPermissionsOn(draft, command.name);
  ForgetHomesOf(draft, command.name);
  draft.state.users.Transform([&](const User& user) -> std::optional<User> {
    if (user.grants.Find(command.name) == nullptr) return std::nullopt;
    User next = user;
    next.grants.Erase(command.name);
    return next;
  });
  return {};
}

Outcome ApplyTo(Draft& draft, const SetData& command, const EntryContext& entry) {
  CHECK(command.state != nullptr);
  if (command.state->index < draft.state.index && IsSentBy(draft, entry, OriginKind::kDataNode)) {
    return AddRestoredDatabases(draft, *command.state);
  }
  const Users users_before = draft.state.users;
  DropConditions(draft, [&](const NotedCondition& noted) {
    const auto address_in = [&](const PublicState& state) {
      const auto found = std::ranges::find(state.data_nodes->nodes, noted.node, &Node::id);
      return found == state.data_nodes->nodes.end() ? "" : found->tcp_address;
    };
    return address_in(draft.state) != address_in(*command.state);
  });
  // Index and term are put right by Apply().
  const PublicState before = std::exchange(draft.state, *command.state);
  const ShardIndex index_before =
      std::exchange(draft.shard_index, ShardIndex::Build(draft.state.databases));
  draft.internal.copy_records = nullptr;  // Their ids may name other shards and nodes now.
  draft.internal.maintenance = nullptr;
  ReconcileDisksAfterSetData(draft, before, index_before);
  PruneRulesAfterSetData(draft);
  if (Outcome kept = KeepRestores(draft); !kept.ok()) return kept;
  KeepMetaNodeOrder(draft);
  return KeepAccess(draft, users_before);
}

}  // namespace almanac::model
