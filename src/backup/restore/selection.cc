// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/restore/selection.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/numbers.h"
#include "base/text/quantities.h"
#include "datanode/fixed_texts.h"
#include "model/access/access.h"
#include "model/jobs/barrier_database.h"

namespace almanac::backup {
namespace {

class RestoreSelector {
 public:
  RestoreSelector(const BackupCoverage& coverage, const RestoreOptions& options, WallTime now)
      : coverage_(coverage), options_(options), now_(now) {}

  void AddDatabase(const model::Database& saved) {
    if (saved.name == datanode::kMonitorDatabaseName || model::IsBarrier(saved)) return;
    if (!options_.database.empty() && saved.name != options_.database) return;
    std::vector<std::string> warnings;
    model::RestoredDatabase database{
        options_.new_database.empty() ? saved.name : options_.new_database,
        saved.default_retention_policy};
    bool has_points = false;
    saved.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      if (!options_.policy.empty() && policy.name != options_.policy) return;
      database.policies.push_back(PolicyOf(policy));
      if (options_.is_cluster) AddSubscriptions(saved.name, policy);
      has_points = has_points || !database.policies.back().groups.empty();
      WarnAbout(saved.name + "." + policy.name, policy, database.policies.back(), &warnings);
    });
    if (!has_points && !coverage_.has_all_databases) return;
    if (!options_.policy.empty()) {
      if (database.policies.empty()) return;
      database.default_policy = database.policies.front().name;
    }
    // A continuous query names its database and policies in its text, so it is restored only if
    // none of them is renamed or left out.
    if (database.name == saved.name && options_.policy.empty()) {
      saved.continuous_queries.ForEach([&](const model::ContinuousQuery& query) {
        database.queries.push_back({query.name, query.query});
      });
    } else if (!saved.continuous_queries.empty()) {
      warnings.push_back("the continuous queries of " + saved.name +
                         " are not restored with -newdb or -rp; create them again");
    }
    selection_.databases.push_back(std::move(database));
    selection_.warnings.insert(selection_.warnings.end(), warnings.begin(), warnings.end());
  }

  void AddUsers(const wire::Backup& backup) {
    model::FinishRestore& finish = selection_.finish;
    backup.state.users.ForEach([&](const model::User& user) {
      finish.users.push_back(
          {user.name, user.hash, user.admin, model::AccountOf(model::Access(), user).permissions});
    });
    for (const model::Command& extra : backup.extras) {
      if (const auto* access = std::get_if<model::RestoreAccess>(&extra)) {
        finish.accounts = access->accounts;
        finish.roles = access->roles;
      }
    }
  }

  void AddMinimums(const model::PlacementRules& saved) {
    selection_.minimums[""] = saved.min_replicas;
    for (const model::RestoredDatabase& database : selection_.databases) {
      const model::DatabaseHomes entry = saved.EntryOf(database.name);
      if (entry.min_replicas == 0 || entry.is_inherited) continue;
      selection_.minimums[database.name] = entry.min_replicas;
    }
  }

  /// Call it after the databases have been added.
  void AddRules(const model::PlacementRules& stored, const model::PublicState& state) {
    const model::PlacementRules saved = model::WithDefaults(stored, state);
    const auto add = [&](const std::string& database, model::PlacementRule rule) {
      if (rule != model::PlacementRule::kUnset) selection_.rules.push_back({database, rule});
    };
    if (options_.is_cluster) {
      if (stored.has_defaults()) AddMinimums(stored);
      add("", saved.fallback);
      saved.databases.ForEach(
          [&](const model::DatabaseHomes& each) { add(each.database, each.rule); });
      return;
    }
    for (const model::RestoredDatabase& database : selection_.databases) {
      const std::string& name = SavedNameOf(database);
      if (const std::uint32_t minimum = saved.MinReplicasOf(name);
          minimum > model::kDefaultMinReplicas) {
        selection_.warnings.push_back("the minimum of " + std::to_string(minimum) +
                                      " replicas of " + database.name +
                                      " is not restored; set it again with min-replicas");
      }
      if (saved.IsTogether(name)) {
        add(database.name, model::PlacementRule::kTogether);
      } else if (model::IsSplit(*state.databases.Find(name))) {
        add(database.name, model::PlacementRule::kSpread);
      }
    }
  }

  [[nodiscard]] RestoreSelection Take() { return std::move(selection_); }

 private:
  [[nodiscard]] const std::string& SavedNameOf(const model::RestoredDatabase& database) const {
    return options_.database.empty() ? database.name : options_.database;
  }

  void AddSubscriptions(const std::string& database, const model::RetentionPolicy& policy) {
    policy.subscriptions.ForEach([&](const model::Subscription& each) {
      selection_.subscriptions.push_back(
          {each.name, database, policy.name, each.mode, each.destinations});
    });
  }

  [[nodiscard]] model::RestoredPolicy PolicyOf(const model::RetentionPolicy& saved) const {
    model::RestoredPolicy policy{options_.new_policy.empty() ? saved.name : options_.new_policy,
                                 options_.duration ? options_.duration->count() : saved.duration,
                                 saved.shard_group_duration,
                                 options_.replicas.value_or(saved.replica_n)};
    // A policy's duration must not be shorter than that of its shard groups.
    if (policy.duration > 0) {
      policy.shard_group_duration = std::min(policy.shard_group_duration, policy.duration);
    }
    saved.shard_groups.ForEach([&](const model::Ref<model::ShardGroup>& group) {
      const auto is_archived = [&](const model::Shard& shard) {
        return coverage_.archived.contains(shard.id);
      };
      if (!group->is_live() || std::ranges::none_of(group->shards, is_archived)) return;
      policy.groups.push_back({{}, group->start_time, group->end_time, group->truncated_at});
      for (const model::Shard& shard : group->shards) {
        policy.groups.back().shards.push_back({shard.id});
      }
    });
    return policy;
  }

  void WarnAbout(const std::string& name, const model::RetentionPolicy& saved,
                 const model::RestoredPolicy& policy, std::vector<std::string>* warnings) const {
    const auto expired = std::ranges::count_if(policy.groups, [&](const auto& group) {
      return policy.duration > 0 && ClampedSum(group.end_time, policy.duration) < now_.unix_nanos;
    });
    if (expired > 0) {
      warnings->push_back("the data nodes will delete " +
                          FormatCount(static_cast<std::uint64_t>(expired), "expired shard group") +
                          " of " + name + "; to keep them, add -newduration INF");
    }
    if (!saved.subscriptions.empty() && !options_.is_cluster) {
      warnings->push_back("the subscriptions of " + name +
                          " are restored only with -cluster; create them again");
    }
  }

  const BackupCoverage& coverage_;
  const RestoreOptions& options_;
  const WallTime now_;
  RestoreSelection selection_;
};

}  // namespace

Result<RestoreSelection> SelectForRestore(const wire::Backup& backup,
                                          const BackupCoverage& coverage,
                                          const RestoreOptions& options, WallTime now) {
  RestoreSelector selector(coverage, options, now);
  backup.state.databases.ForEach([&](const model::Database& each) { selector.AddDatabase(each); });
  if (options.database.empty()) selector.AddUsers(backup);
  for (const model::Command& extra : backup.extras) {
    if (const auto* placement = std::get_if<model::RestorePlacement>(&extra)) {
      selector.AddRules(placement->rules, backup.state);
    }
  }
  RestoreSelection selection = selector.Take();
  selection.options = options;
  if (!selection.databases.empty() || !selection.finish.users.empty()) return selection;
  std::string wanted = "database";
  if (!options.database.empty()) wanted += " \"" + options.database + "\"";
  if (!options.policy.empty()) wanted += " with the retention policy \"" + options.policy + "\"";
  return Fail(ErrorCode::kNotFound, "the backup holds no " + wanted);
}

}  // namespace almanac::backup
