// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The commands of restore_commands.h.
//
// Layer: model.
#include <algorithm>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "base/limits.h"
#include "model/apply/apply_to.h"
#include "model/apply/derived_grants.h"
#include "model/apply/restore_rules.h"
#include "model/backups/restores.h"
#include "model/conditions/gaps.h"
#include "model/events/event.h"

namespace almanac::model {
namespace {

template <typename EditAll>
void EditRestores(Draft& draft, const EditAll& edit) {
  Restores restores = RestoresOf(draft.internal);
  edit(restores);
  draft.internal.restores = std::make_shared<const Restores>(std::move(restores));
}

void PutRestore(Draft& draft, OpenRestore restore) {
  EditRestores(draft, [&](Restores& restores) {
    restores.last_id = std::max(restores.last_id, restore.id);
    const auto found = std::ranges::find(restores.open, restore.id, &OpenRestore::id);
    (found != restores.open.end() ? *found : restores.open.emplace_back()) = std::move(restore);
  });
}

void EraseRestore(Draft& draft, std::uint64_t id) {
  EditRestores(draft, [&](Restores& restores) {
    std::erase_if(restores.open, [&](const OpenRestore& restore) { return restore.id == id; });
  });
}

Outcome RestoreNotOpen(std::uint64_t id) {
  return RestoreRejected(RestoreRejection::kNotFound,
                         "restore " + std::to_string(id) + " is not open");
}

Outcome RestoreHeldByAnother(std::uint64_t id) {
  return RestoreRejected(RestoreRejection::kHeld,
                         "another process is working on restore " + std::to_string(id));
}

Outcome TakeRestoreHold(const Draft& draft, OpenRestore& restore, std::uint64_t runner,
                        std::int64_t hold, const EntryContext& entry) {
  if (runner == 0 || hold < 0 || hold > kRestoreHoldMax) {
    return Rejected("a restore needs a runner, and a hold of at most 10 minutes");
  }
  const std::int64_t now = std::max(draft.internal.cluster_time, entry.cluster_time);
  if (restore.runner != runner && now < restore.held_until) return RestoreHeldByAnother(restore.id);
  restore.runner = runner;
  restore.held_until = std::min(now, kMaxTime - hold) + hold;
  restore.held_until_wall = std::min(entry.wall_now.unix_nanos, kMaxTime - hold) + hold;
  return {};
}

/// The restore, if `runner` holds it. An expired hold counts until another runner takes it.
std::expected<OpenRestore, Outcome> RestoreOfRunner(const Draft& draft, std::uint64_t id,
                                                    std::uint64_t runner) {
  const OpenRestore* restore = RestoresOf(draft.internal).Find(id);
  if (restore == nullptr) return std::unexpected(RestoreNotOpen(id));
  if (restore->runner != runner) return std::unexpected(RestoreHeldByAnother(id));
  return *restore;
}

Outcome OpenNewRestore(Draft& draft, const BeginRestore& command, const EntryContext& entry,
                       OpenRestore& restore) {
  const Restores& restores = RestoresOf(draft.internal);
  if (Outcome valid = CheckRestoredDatabases(draft, command.databases); !valid.ok()) return valid;
  if (restores.open.size() >= kOpenRestoresMax) {
    return RestoreRejected(RestoreRejection::kConflict, "too many open restores: the limit is " +
                                                            std::to_string(kOpenRestoresMax));
  }
  if (draft.internal.feature_level >= FeatureLevel::kEvidence) {
    if (command.ids_above > kRestoreIdFloorMax) return Rejected("the shard ids are too high");
    draft.state.max_shard_id = std::max(draft.state.max_shard_id, command.ids_above);
  }
  restore.id = restores.last_id + 1;
  restore.source = command.source;
  restore.backup = command.backup;
  restore.begun_at = entry.wall_now.unix_nanos;
  restore.shards_after = draft.state.max_shard_id;
  restore.groups_after = draft.state.max_shard_group_id;
  RestorePlan plan{command.databases};
  if (Outcome placed = PlaceRestoredShards(draft, command.absent, plan); !placed.ok()) {
    return placed;
  }
  restore.last_shard = draft.state.max_shard_id;
  restore.last_group = draft.state.max_shard_group_id;
  restore.plan = Ref(std::move(plan));
  draft.advances_index = true;  // Clients see the counters.
  return {};
}

RetentionPolicy PolicyOfRestored(const RestoredPolicy& restored) {
  std::vector<ShardGroup> groups;
  for (const RestoredGroup& planned : restored.groups) {
    ShardGroup& group = groups.emplace_back();
    group.id = planned.id;
    group.start_time = planned.start_time;
    group.end_time = planned.end_time;
    group.truncated_at = planned.truncated_at;
    for (const RestoredShard& shard : planned.shards) {
      std::vector<ShardOwner> owners;
      owners.reserve(shard.owners.size());
      for (const NodeId owner : shard.owners) owners.push_back({owner, {}});
      group.shards.push_back({shard.id, ShardOwners(std::move(owners)), {}});
    }
  }
  std::ranges::sort(groups, {}, [](const ShardGroup& group) { return KeyOf(group); });
  RetentionPolicy policy;
  policy.name = restored.name;
  policy.duration = restored.duration;
  policy.shard_group_duration = restored.shard_group_duration;
  policy.replica_n = restored.replica_n;
  policy.shard_groups = MakeShardGroups(std::move(groups));
  return policy;
}

Outcome AddRestoredDatabase(Draft& draft, const RestoredDatabase& restored) {
  Database database;
  database.name = restored.name;
  database.default_retention_policy = restored.default_policy;
  for (const RestoredPolicy& policy : restored.policies) {
    database.retention_policies.Append(PolicyOfRestored(policy));
  }
  for (const RestoredQuery& query : restored.queries) {
    database.continuous_queries.Append({query.name, query.query, {}});
  }
  const Ordinal place = draft.state.databases.Append(std::move(database));
  (void)draft.state.databases.Get(place)->retention_policies.ForEachUntil(
      [&](Ordinal policy_place, const RetentionPolicy& policy) {
        policy.shard_groups.ForEach([&](const Ref<ShardGroup>& group) {
          draft.shard_index.AddGroup(place, policy_place, *group);
        });
        return false;
      });
  return GrantOnNewDatabase(draft, restored.name);
}

Outcome CheckRestoredOwners(const Draft& draft, const RestorePlan& plan) {
  std::set<NodeId> owners;
  ForEachRestoredShard(plan.databases, [&](auto&, auto&, const RestoredShard& shard) {
    owners.insert(shard.owners.begin(), shard.owners.end());
  });
  for (const Node& node : draft.state.data_nodes->nodes) owners.erase(node.id);
  if (owners.empty()) return {};
  return RestoreRejected(RestoreRejection::kConflict,
                         "data node " + std::to_string(owners.begin()->value()) +
                             " has left the cluster; repeat the restore");
}

/// Whether new metadata uses a name or an id that `restore` has reserved.
bool CollidesWithRestore(const Draft& draft, const OpenRestore& restore) {
  bool collides = std::ranges::any_of(restore.plan->databases, [&](const RestoredDatabase& each) {
    return draft.state.databases.Find(each.name) != nullptr;
  });
  ForEachRestoredShard(restore.plan->databases, [&](auto&, auto&, const RestoredShard& shard) {
    collides = collides || draft.shard_index.Find(draft.state.databases, shard.id);
  });
  draft.state.databases.ForEach([&](const Database& database) {
    database.retention_policies.ForEach([&](const RetentionPolicy& policy) {
      policy.shard_groups.ForEach([&](const Ref<ShardGroup>& group) {
        collides |= restore.groups_after < group->id && group->id <= restore.last_group;
      });
    });
  });
  return collides;
}

void RecordDoubts(Restores& restores, const RecordBackup& command) {
  const std::string selection = EventText(command.selection);
  const std::optional<DoubtfulBackup>& earlier = restores.doubtful;
  if (earlier && !selection.empty() && selection != earlier->selection) {
    // This backup does not cover the earlier one. Doubts about the whole cluster take precedence.
    if (command.doubts == 0 || earlier->selection.empty()) return;
  }
  restores.doubtful.reset();
  if (command.doubts > 0) {
    restores.doubtful = DoubtfulBackup{EventText(command.name), selection, command.doubts};
  }
}

}  // namespace

Outcome CheckNameIsFree(const Draft& draft, const std::string& database) {
  for (const PendingDrop& drop : GapsOf(draft.internal).drops) {
    if (drop.holds_name && drop.database == database)
      return Rejected("database \"" + database +
                      "\" is being dropped; repeat this when that has ended");
  }
  const OpenRestore* restore = RestoresOf(draft.internal).FindByDatabase(database);
  if (restore == nullptr) return {};
  return Rejected("database \"" + database + "\" is being restored; finish that restore, or run " +
                  "influxd-ctl restore -abort " + std::to_string(restore->id));
}

Outcome KeepRestores(Draft& draft) {
  for (const OpenRestore& restore : RestoresOf(draft.internal).open) {
    if (CollidesWithRestore(draft, restore)) {
      return Rejected("the metadata uses a name or an id of an open restore; finish it, or run " +
                      ("influxd-ctl restore -abort " + std::to_string(restore.id)));
    }
    draft.state.max_shard_id = std::max(draft.state.max_shard_id, restore.last_shard);
    draft.state.max_shard_group_id = std::max(draft.state.max_shard_group_id, restore.last_group);
  }
  return {};
}

Outcome ApplyTo(Draft& draft, const BeginRestore& command, const EntryContext& entry) {
  if (command.source.empty() || command.source.size() > limits::kNameBytesMax ||
      command.backup.size() > limits::kNameBytesMax) {
    return Rejected("a restore needs a source, and names of at most 255 bytes");
  }
  const std::vector<OpenRestore>& open = RestoresOf(draft.internal).open;
  const auto found = std::ranges::find(open, command.source, &OpenRestore::source);
  const bool is_repeated = found != open.end();
  OpenRestore restore = is_repeated ? *found : OpenRestore();
  Outcome outcome = TakeRestoreHold(draft, restore, command.runner, command.hold, entry);
  if (!outcome.ok()) return outcome;
  if (is_repeated) {
    RestorePlan plan = *restore.plan;
    outcome = ReplaceRestoredOwners(draft, command.absent, entry, plan);
    restore.plan = Ref(std::move(plan));
  } else {
    outcome = OpenNewRestore(draft, command, entry, restore);
  }
  if (!outcome.ok()) return outcome;
  outcome.value = restore.id;
  PutRestore(draft, std::move(restore));
  return outcome;
}

Outcome ApplyTo(Draft& draft, const HoldRestore& command, const EntryContext& entry) {
  const OpenRestore* found = RestoresOf(draft.internal).Find(command.id);
  if (found == nullptr) return RestoreNotOpen(command.id);
  if (command.is_renewal && found->runner != command.runner) return RestoreHeldByAnother(found->id);
  OpenRestore restore = *found;
  Outcome outcome = TakeRestoreHold(draft, restore, command.runner, command.hold, entry);
  if (outcome.ok()) PutRestore(draft, std::move(restore));
  return outcome;
}

Outcome ApplyTo(Draft& draft, const FinishRestore& command, const EntryContext& entry) {
  const auto restore = RestoreOfRunner(draft, command.id, command.runner);
  if (!restore) return restore.error();
  if (Outcome owned = CheckRestoredOwners(draft, *restore->plan); !owned.ok()) return owned;
  EraseRestore(draft, command.id);
  for (const RestoredDatabase& database : restore->plan->databases) {
    if (Outcome added = AddRestoredDatabase(draft, database); !added.ok()) return added;
  }
  if (Outcome noted = NoteRestoredShards(draft, command.loaded, entry); !noted.ok()) return noted;
  draft.advances_index = true;
  return AddMissingUsers(draft, command, entry);
}

Outcome ApplyTo(Draft& draft, const AbortRestore& command, const EntryContext& entry) {
  const auto restore = RestoreOfRunner(draft, command.id, command.runner);
  if (!restore) return restore.error();
  const std::set<NodeId> unreached(command.unreached.begin(), command.unreached.end());
  ForEachRestoredShard(restore->plan->databases, [&](auto&, auto&, const RestoredShard& shard) {
    for (const NodeId owner : shard.owners) {
      if (!unreached.contains(owner)) continue;
      RecordCopy(draft, shard.id, owner, CopyOrigin::kUnfinished, entry);
    }
  });
  for (const RestoredDatabase& database : restore->plan->databases) {
    ForgetHomesOf(draft, database.name);
  }
  EraseRestore(draft, command.id);
  return {};
}

Outcome ApplyTo(Draft& draft, const RecordBackup& command, const EntryContext& entry) {
  if (command.name.empty()) return Rejected("a backup needs a name");
  const bool keeps_details = draft.internal.feature_level >= FeatureLevel::kEvidence;
  if (keeps_details) EditRestores(draft, [&](Restores& all) { RecordDoubts(all, command); });
  if (command.doubts > 0 || !command.selection.empty()) return {};
  EditRestores(draft, [&](Restores& restores) {
    restores.last_complete_backup = entry.wall_now.unix_nanos;
    if (!keeps_details) return;
    restores.last_complete_cluster_time = std::max(draft.internal.cluster_time, entry.cluster_time);
  });
  return {};
}

Outcome ApplyTo(Draft& draft, const RecordMerge& command, const EntryContext&) {
  // The end is recorded even if the database was dropped meanwhile.
  if (command.is_finished || draft.state.databases.Find(command.database) != nullptr) return {};
  return RestoreRejected(RestoreRejection::kNotFound, "database not found: " + command.database);
}

}  // namespace almanac::model
