// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/backups/backup_extras.h"

#include <map>
#include <optional>
#include <string_view>
#include <variant>

#include "model/access/access.h"
#include "model/placement/homes.h"
#include "model/placement/placement.h"

namespace almanac::model {
namespace {

RestoreNodeLabels LabelsForBackup(const Placement& placement) {
  RestoreNodeLabels command;
  for (const NodeMarks& marks : placement.nodes) {
    if (!marks.labels.empty())
      command.nodes.push_back({.node = marks.node, .labels = marks.labels});
  }
  return command;
}

}  // namespace

std::vector<Command> BackupExtras(const PrivateState& state) {
  std::vector<Command> commands;
  commands.emplace_back(LabelsForBackup(PlacementOf(state)));
  commands.emplace_back(RestoreAccessOf(state.access));
  RestorePlacement placement{RulesOf(state)};
  placement.rules.unsettled_raises = 0;
  commands.emplace_back(std::move(placement));
  return commands;
}

User WithDirectGrantsOnly(User user, const Grantee& account) {
  user.grants = {};
  for (const ScopedPermissions& scope : account.permissions) {
    const std::int32_t privilege = scope.database.empty() ? 0 : PrivilegeOf(scope.bits);
    if (privilege != 0) user.grants.Set({scope.database, privilege, {}});
  }
  return user;
}

void RemoveInheritedGrants(PublicState& state, const std::vector<Command>& extras) {
  std::map<std::string_view, const Grantee*> accounts;
  for (const Command& command : extras) {
    if (const auto* access = std::get_if<RestoreAccess>(&command)) {
      for (const Grantee& account : access->accounts) accounts[account.name] = &account;
    }
  }
  state.users.Transform([&](const User& user) -> std::optional<User> {
    const auto found = accounts.find(user.name);
    if (found == accounts.end()) return std::nullopt;
    return WithDirectGrantsOnly(user, *found->second);
  });
}

}  // namespace almanac::model
