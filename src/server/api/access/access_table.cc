// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/api/access/access_table.h"

#include <algorithm>
#include <array>
#include <optional>
#include <variant>

#include "base/limits.h"
#include "model/apply/retention_rules.h"
#include "model/commands.h"
#include "model/jobs/barrier_database.h"
#include "model/lookups.h"
#include "server/api/api.h"
#include "store/store.h"
#include "wire/command_codec.h"

namespace almanac::server {
namespace {

struct AdminRouteRow {
  std::string_view method;
  std::string_view path;
  Right right;
};

constexpr auto kAdminRouteRows = std::to_array<AdminRouteRow>({
    {"GET", "/ping", Right::kNone},
    {"GET", "/ui/", Right::kNone},
    {"GET", "/ui/api", Right::kViewAdmin},
    {"POST", "/ui/sign-out", Right::kAuthenticated},
    {"GET", "/show", Right::kAddRemoveNodeHere},
    {"GET", "/remove-meta", Right::kAddRemoveNodeHere},
    {"POST", "/remove-meta", Right::kAddRemoveNodeHere},
});

struct CaseRow {
  std::string_view name;
  Right right;
};

/// In the order of Case.
constexpr auto kCaseRows = std::to_array<CaseRow>({
    {"GET /lease", Right::kAdmin},
    {"POST /announce", Right::kAdmin},
    {"POST /user", Right::kCreateUserAndRole},
});

struct CommandRow {
  int type;
  std::string_view name;
  Right right;
  /// The database on which the permission is enough. Null: it must be held cluster-wide.
  std::string (*database)(const model::Command&);
};

template <typename T>
constexpr CommandRow ClusterWide(Right right) {
  return {T::kType, T::kName, right, nullptr};
}

template <typename T, std::string T::* kDatabase = &T::database>
constexpr CommandRow PerDatabase(Right right) {
  return {T::kType, T::kName, right,
          [](const model::Command& command) { return std::get<T>(command).*kDatabase; }};
}

constexpr std::array kCommandRows = {
    PerDatabase<model::CreateDatabase, &model::CreateDatabase::name>(Right::kCreateDatabase),
    PerDatabase<model::CreateRetentionPolicy>(Right::kCreateDatabase),
    PerDatabase<model::UpdateRetentionPolicy>(Right::kCreateDatabase),
    PerDatabase<model::SetDefaultRetentionPolicy>(Right::kCreateDatabase),
    PerDatabase<model::DropDatabase, &model::DropDatabase::name>(Right::kDropDatabase),
    PerDatabase<model::DropRetentionPolicy>(Right::kDropDatabase),
    // Cluster-wide, because data nodes run the query unauthorized, on any database that it names.
    ClusterWide<model::CreateContinuousQuery>(Right::kManageContinuousQuery),
    PerDatabase<model::DropContinuousQuery>(Right::kManageContinuousQuery),
    PerDatabase<model::CreateSubscription>(Right::kManageSubscription),
    PerDatabase<model::DropSubscription>(Right::kManageSubscription),
    PerDatabase<model::CreateShardGroup>(Right::kManageShard),
    PerDatabase<model::DeleteShardGroup>(Right::kManageShard),
    ClusterWide<model::DropShard>(Right::kManageShard),
    ClusterWide<model::TruncateShardGroups>(Right::kManageShard),
    ClusterWide<model::PruneShardGroups>(Right::kManageShard),
    ClusterWide<model::RemoveShardOwner>(Right::kManageShard),
    ClusterWide<model::CopyShardOwner>(Right::kCopyShard),
    ClusterWide<model::CreateDataNode>(Right::kAddRemoveNode),
    ClusterWide<model::UpdateDataNode>(Right::kAddRemoveNode),
    ClusterWide<model::DeleteDataNode>(Right::kAddRemoveNode),
    // Admin only, because data nodes send the cluster token to every listed meta node.
    ClusterWide<model::CreateMetaNode>(Right::kAdmin),
    ClusterWide<model::SetMetaNode>(Right::kAdmin),
    ClusterWide<model::DeleteMetaNode>(Right::kAdmin),
    ClusterWide<model::CreateNode>(Right::kAdmin),
    ClusterWide<model::UpdateNode>(Right::kAdmin),
    ClusterWide<model::DeleteNode>(Right::kAdmin),
    ClusterWide<model::RemovePeer>(Right::kAdmin),
    // Admin only: these name no actor whose rights Apply could check. Others use POST /user.
    ClusterWide<model::CreateUser>(Right::kAdmin),
    ClusterWide<model::UpdateUser>(Right::kAdmin),
    ClusterWide<model::DropUser>(Right::kAdmin),
    ClusterWide<model::SetPrivilege>(Right::kAdmin),
    ClusterWide<model::SetAdminPrivilege>(Right::kAdmin),
    ClusterWide<model::SetData>(Right::kAdmin),
};

/// The largest command from a non-admin. Larger ones could fill the log and delay other callers.
constexpr std::size_t kUsersCommandMax = 64 * limits::kKiB;

bool ShortensRetention(const model::UpdateRetentionPolicy& command, const model::Cluster& cluster) {
  const model::Database* database = cluster.public_state().databases.Find(command.database);
  if (database == nullptr) return false;
  const model::RetentionPolicy* policy =
      model::FindRetentionPolicyOrDefault(*database, command.name);
  return policy != nullptr &&
         model::IsShorterDuration(command.duration.value_or(0), policy->duration);
}

/// For a user who is no admin, and a row that names a database.
Status CheckOnItsDatabase(const Principal& principal, const CommandRow& row,
                          const model::Command& command, const model::Cluster& cluster) {
  const model::Access& access = cluster.private_state().access;
  const model::User* user = model::FindUser(cluster, principal.user);
  const std::string database = row.database(command);
  // Shard jobs rely on their barrier databases.
  if (user == nullptr || model::IsBarrierDatabase(database)) {
    return CheckRight(principal, Right::kAdmin);
  }
  Principal on_database = principal;
  on_database.permissions = model::HeldOn(access, *user, database);
  Status allowed = CheckRight(on_database, row.right);
  const auto* update = std::get_if<model::UpdateRetentionPolicy>(&command);
  if (!allowed || update == nullptr || !ShortensRetention(*update, cluster)) return allowed;
  allowed = CheckRight(on_database, Right::kDropDatabase);
  if (!allowed) allowed.error().message += ", because a shorter duration deletes points";
  return allowed;
}

}  // namespace

std::vector<AccessRow> AccessTable() {
  std::vector<AccessRow> rows;
  const auto add_route = [&](std::string_view kind, const auto& route) {
    rows.push_back({kind, std::string(route.method) + " " + std::string(route.path), route.right});
  };
  for (const Route& route : Routes()) add_route("meta", route);
  for (const AdminRouteRow& route : kAdminRouteRows) add_route("admin", route);
  for (const CaseRow& row : kCaseRows) rows.push_back({"case", std::string(row.name), row.right});
  for (const CommandRow& row : kCommandRows) {
    rows.push_back({row.database != nullptr ? "database-command" : "command",
                    std::to_string(row.type) + " " + std::string(row.name), row.right});
  }
  return rows;
}

Status CheckCase(const Principal& principal, Case request) {
  return CheckRight(principal, kCaseRows.at(static_cast<std::size_t>(request)).right);
}

Right RightOfAdminRoute(std::string_view method, std::string_view path) {
  for (const AdminRouteRow& row : kAdminRouteRows) {
    if (row.method == method && row.path == path) return row.right;
  }
  return Right::kAdmin;
}

Status CheckCommand(const Principal& principal, std::string_view body, const store::Store& store) {
  Status is_admin = CheckRight(principal, Right::kAdmin);
  if (is_admin || principal.kind != PrincipalKind::kUser) return is_admin;
  // Check the type first, so that a refused command is never decoded, which can take a GiB.
  const auto type = wire::DecodeCommandType(body, wire::Source::kClient);
  if (!type) return {};
  const auto* row = std::ranges::find(kCommandRows, *type, &CommandRow::type);
  if (row == kCommandRows.end() || body.size() > kUsersCommandMax) return is_admin;
  if (row->database == nullptr) return CheckRight(principal, row->right);
  const auto command = wire::DecodeCommand(body, wire::Source::kClient);
  if (!command) return {};
  return CheckOnItsDatabase(principal, *row, *command, *store.view()->cluster);
}

}  // namespace almanac::server
