// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/restore/cluster_restore.h"

#include <algorithm>
#include <utility>

#include "base/text/lists.h"
#include "ctl/restore/abandon.h"
#include "http/url_credentials.h"
#include "model/jobs/barrier_database.h"

namespace almanac::ctl {
namespace {

constexpr std::size_t kExistingDatabasesNamedMax = 10;

std::string DescribeSubscription(const model::CreateSubscription& subscription) {
  std::vector<std::string> shown;
  shown.reserve(subscription.destinations.size());
  for (const std::string& url : subscription.destinations) {
    shown.push_back(http::HideCredentials(url));
  }
  return "subscription " + subscription.name + " of " + subscription.database + "." +
         subscription.retention_policy + ", which sends writes to " + FormatList(shown);
}

bool HasRoleNamed(const std::vector<model::Grantee>& roles, const std::string& name) {
  return std::ranges::contains(roles, name, &model::Grantee::name);
}

/// Counts the admins of `live` that are ordinary users in the backup.
std::size_t CountDemotedAdmins(const std::vector<model::RestoredUser>& saved,
                               const model::PublicState& live) {
  return static_cast<std::size_t>(std::ranges::count_if(saved, [&](const auto& user) {
    const model::User* present = live.users.Find(user.name);
    return !user.admin && present != nullptr && present->admin;
  }));
}

}  // namespace

std::string FollowUpRestoreSource(const std::string& source) { return source + "-rest"; }

CommandResult CheckClusterRestore(const Invocation& invocation, const backup::SavedBackup& saved) {
  const backup::Manifest& manifest = saved.manifest;
  if (const std::string limit = backup::Describe(manifest.selection);
      !limit.empty() || !manifest.is_almanacs()) {
    return std::unexpected(
        CommandError{false,
                     "-cluster needs a backup of a whole cluster, and " + manifest.name +
                         (limit.empty() ? " was not made by influxd-ctl" : " holds only " + limit) +
                         "; nothing was restored",
                     "to restore what it holds, leave out -cluster"});
  }
  if (invocation.auth() == AuthType::kNone ||
      (invocation.auth() == AuthType::kJwt && invocation.flags().user.empty())) {
    return {};
  }
  return std::unexpected(CommandError{
      false,
      "-cluster needs the cluster token, because it replaces the passwords and rights of users; "
      "nothing was restored",
      "run: " + invocation.RunHereAs(kByClusterToken, invocation.command_line())});
}

ClusterRestore::ClusterRestore(Invocation& invocation, const backup::SavedBackup& saved,
                               const backup::RestoreSelection& selection)
    : invocation_(invocation),
      saved_(saved),
      selection_(selection),
      meta_(invocation, NewRestoreRunnerId()) {}

void ClusterRestore::Review(const RestoreTarget& target, RestoreReview* review) {
  source_ = FollowUpRestoreSource(review->source);
  ReviewClusterIsEmpty(target, review);
  ReviewUsersAndRoles(target, review);
  const bool omits = selection_.options.omits_subscriptions;
  for (const model::CreateSubscription& subscription : selection_.subscriptions) {
    std::vector<std::string>& list = omits ? review->unrestored.others : review->would;
    list.push_back((omits ? "" : "create ") + DescribeSubscription(subscription));
  }
  has_other_cluster_id_ = saved_.manifest.cluster_id != target.state.cluster_id;
  review->would.emplace_back("keep this cluster's id, nodes and labels");
}

void ClusterRestore::ReviewClusterIsEmpty(const RestoreTarget& target, RestoreReview* review) {
  const auto follow_up = std::ranges::find(target.open, source_, &ShownRestore::source);
  has_databases_ = follow_up != target.open.end() &&
                   !std::ranges::contains(target.open, review->source, &ShownRestore::source) &&
                   std::ranges::all_of(selection_.databases, [&](const auto& database) {
                     return target.state.databases.Find(database.name) != nullptr;
                   });
  if (has_databases_) {
    review->would = {"continue restore " + std::to_string(follow_up->id) +
                     ", whose databases exist"};
    return;
  }
  for (const ShownRestore& open : target.open) {
    if (open.source == review->source || open.source == source_) continue;
    const std::string id = std::to_string(open.id);
    review->against.push_back(
        {false, "restore " + id + " of " + open.backup + " is open",
         "repeat it with that manifest and its options, or run restore -abort " + id});
  }
  std::vector<std::string> names;
  target.state.databases.ForEach([&](const model::Database& database) {
    if (database.name == model::kInternalDatabase || model::IsBarrier(database)) return;
    names.push_back(database.name);
  });
  if (names.empty()) return;
  review->against.push_back(
      {false,
       "-cluster needs an empty cluster, and this one has the " +
           NameList("database", names, kExistingDatabasesNamedMax),
       "check that this is the new cluster, and stop its clients. To keep their points, run "
       "`backup NEW-DIRECTORY` now. Then run DROP DATABASE, repeat this command, and bring the "
       "points back with `restore -merge -db NAME NEW-DIRECTORY`; see "
       "docs/rebuild.md#if-clients-wrote-before-the-restore"});
}

void ClusterRestore::ReviewUsersAndRoles(const RestoreTarget& target, RestoreReview* review) {
  const model::FinishRestore& finish = selection_.finish;
  for (const model::RestoredUser& user : finish.users) {
    if (target.state.users.Find(user.name) == nullptr) {
      review->would.push_back((user.admin ? "add admin user " : "add user ") + user.name);
      continue;
    }
    replaced_users_.push_back(user.name);
    review->would.push_back("replace the password and rights of the existing user " + user.name);
  }
  target.state.users.ForEach([&](const model::User& user) {
    if (saved_.metadata.state.users.Find(user.name) != nullptr) return;
    review->kept_users.push_back(user.name);
    review->would.push_back("keep the existing user " + user.name + ", which the backup lacks");
  });
  for (const model::Grantee& role : finish.roles) {
    if (!HasRoleNamed(target.roles, role.name)) {
      review->would.push_back("add role " + role.name);
      continue;
    }
    replaced_roles_.push_back(role.name);
    review->would.push_back("replace the permissions and members of the existing role " +
                            role.name);
  }
  for (const model::Grantee& role : target.roles) {
    if (HasRoleNamed(finish.roles, role.name)) continue;
    review->kept_roles.push_back(role.name);
    review->would.push_back("keep the existing role " + role.name + ", which the backup lacks");
  }
  const std::size_t demoted = CountDemotedAdmins(finish.users, target.state);
  if (demoted > 0 && demoted == target.state.users.summary().admin_count &&
      std::ranges::none_of(finish.users, &model::RestoredUser::admin)) {
    review->against.push_back({false, "the backup has no admin, and would demote every present one",
                               "create an admin under a name that the backup does not have"});
  }
}

CommandResult ClusterRestore::Begin() {
  return meta_.Begin({.source = source_, .backup = saved_.manifest.name});
}

CommandResult ClusterRestore::Finish() {
  // Create the subscriptions before the users, so that they receive every write of a restored user.
  CommandResult done =
      meta_.ReadMetadata()
          .and_then([&](const model::PublicState& live) {
            return AddSubscriptions(live).and_then([&] { return PrepareUserReplacement(live); });
          })
          .and_then([&] { return DeleteReplacedRoles(); })
          .and_then([&] { return meta_.Finish(selection_.finish); });
  if (done) return done;
  meta_.Release();
  done.error().message.insert(
      0, "the databases were restored, but users, roles or subscriptions may be missing: ");
  done.error().next =
      "repeat the command if status reports restore " + std::to_string(meta_.id()) + " as open";
  return done;
}

CommandResult ClusterRestore::AddSubscriptions(const model::PublicState& live) {
  if (selection_.options.omits_subscriptions) return {};
  for (const model::CreateSubscription& subscription : selection_.subscriptions) {
    const model::Database* database = live.databases.Find(subscription.database);
    const model::RetentionPolicy* policy =
        database == nullptr ? nullptr
                            : database->retention_policies.Find(subscription.retention_policy);
    if (policy != nullptr && policy->subscriptions.Find(subscription.name) != nullptr) continue;
    if (CommandResult added = meta_.Apply(subscription); !added) return added;
  }
  return {};
}

/// FinishRestore adds only the users that are missing, so existing ones are dropped first. Admins
/// are changed in place instead: while a cluster has no admin, a data node lets any client create
/// one.
CommandResult ClusterRestore::PrepareUserReplacement(const model::PublicState& live) {
  const std::vector<model::RestoredUser>& users = selection_.finish.users;
  const bool loses_admins = CountDemotedAdmins(users, live) > 0;
  std::vector<model::Command> commands;
  for (const model::RestoredUser& user : users) {
    if (!user.admin) continue;
    if (const model::User* present = live.users.Find(user.name)) {
      commands.emplace_back(model::UpdateUser{user.name, user.hash});
      if (!present->admin) commands.emplace_back(model::SetAdminPrivilege{user.name, true});
    } else if (loses_admins) {
      commands.emplace_back(model::CreateUser{user.name, user.hash, true});
    }
  }
  for (const model::RestoredUser& user : users) {
    if (user.admin || live.users.Find(user.name) == nullptr) continue;
    commands.emplace_back(model::DropUser{user.name});
  }
  for (const model::Command& command : commands) {
    if (CommandResult applied = meta_.Apply(command); !applied) return applied;
  }
  return {};
}

CommandResult ClusterRestore::DeleteReplacedRoles() {
  const auto present = meta_.ReadRoles();
  if (!present) return std::unexpected(present.error());
  for (const model::Grantee& role : selection_.finish.roles) {
    if (!HasRoleNamed(*present, role.name)) continue;
    if (CommandResult deleted = meta_.DeleteRole(role.name); !deleted) return deleted;
  }
  return {};
}

void ClusterRestore::Report() {
  const bool omits = selection_.options.omits_subscriptions;
  invocation_.Extend(JsonObject()
                         .Texts("replaced-users", replaced_users_)
                         .Texts("replaced-roles", replaced_roles_)
                         .Number("subscriptions", omits ? 0 : selection_.subscriptions.size())
                         .Flag("needs-new-directory", has_other_cluster_id_));
  if (!has_other_cluster_id_) return;
  invocation_.out() << "This cluster has a new id, so its backups need a new directory or prefix\n";
}

}  // namespace almanac::ctl
