// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// GET and POST /user and /role, in the form that Chronograf uses.
//
// The order of the checks and their texts are the recorded reference's. The state machine decides
// whether the caller may make a change (model/apply/access_authority.h).
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <boost/json.hpp>

#include "model/apply/rejections.h"
#include "model/lookups.h"
#include "server/api/access/access_json.h"
#include "server/api/access/access_table.h"
#include "server/api/access/command_guards.h"
#include "server/api/access/user_operation.h"
#include "server/api/caught_up.h"
#include "server/api/on_worker.h"
#include "server/api/routes.h"
#include "server/watch/poll_barrier.h"

namespace almanac::server::routes {
namespace {

using model::AccessAction;
using model::ChangeAccess;

std::optional<AccessAction> UserAction(std::string_view action) {
  if (action == "create") return AccessAction::kCreateUser;
  if (action == "delete") return AccessAction::kDeleteUser;
  if (action == "change-password") return AccessAction::kChangePassword;
  if (action == "add-permissions") return AccessAction::kAddUserPermissions;
  if (action == "remove-permissions") return AccessAction::kRemoveUserPermissions;
  return std::nullopt;
}

std::optional<AccessAction> RoleAction(std::string_view action) {
  if (action == "create") return AccessAction::kCreateRole;
  if (action == "delete") return AccessAction::kDeleteRole;
  if (action == "add-users") return AccessAction::kAddRoleUsers;
  if (action == "remove-users") return AccessAction::kRemoveRoleUsers;
  if (action == "add-permissions") return AccessAction::kAddRolePermissions;
  if (action == "remove-permissions") return AccessAction::kRemoveRolePermissions;
  return std::nullopt;
}

bool SetsPassword(AccessAction action) {
  return action == AccessAction::kCreateUser || action == AccessAction::kChangePassword;
}

bool IsCreation(AccessAction action) {
  return action == AccessAction::kCreateUser || action == AccessAction::kCreateRole;
}

bool AddsPermissions(AccessAction action) {
  return action == AccessAction::kAddUserPermissions || action == AccessAction::kAddRolePermissions;
}

bool ChangesPermissions(AccessAction action) {
  return AddsPermissions(action) || action == AccessAction::kRemoveUserPermissions ||
         action == AccessAction::kRemoveRolePermissions;
}

bool ChangesMembers(AccessAction action) {
  return action == AccessAction::kAddRoleUsers || action == AccessAction::kRemoveRoleUsers;
}

/// A "create" of a user that says nothing about its rights.
bool IsBareCreation(AccessAction action, const UserOperation::Subject& subject) {
  return action == AccessAction::kCreateUser && !subject.admin && !subject.permissions &&
         !subject.members;
}

/// Takes only the fields that the action uses.
ChangeAccess CommandOf(const CallPtr& call, AccessAction action,
                       const UserOperation::Subject& subject) {
  ChangeAccess command;
  command.action = action;
  command.actor = call->principal().user;
  command.name = subject.name;
  if (SetsPassword(action)) command.hash = subject.hash;
  if (subject.permissions && (IsCreation(action) || ChangesPermissions(action))) {
    command.permissions = *subject.permissions;
  }
  if (subject.members && (IsCreation(action) || ChangesMembers(action))) {
    command.members = *subject.members;
  }
  const ApiContext& context = call->context();
  if (IsBareCreation(action, subject)) {
    command.admin =
        context.access.are_new_users_admins || !context.store.view()->cluster->admin_user_exists();
  } else {
    command.admin = action == AccessAction::kCreateUser && subject.admin.value_or(false);
  }
  return command;
}

/// A misspelled key must not pass for a request that changes nothing.
std::string_view FindMissingList(const ChangeAccess& command) {
  if (ChangesPermissions(command.action) && command.permissions.empty()) {
    return "permissions required";
  }
  return ChangesMembers(command.action) && command.members.empty() ? "users required" : "";
}

/// A field whose effect the action does not have; empty if there is none.
std::string_view FindUnusedField(AccessAction action, const UserOperation::Subject& subject) {
  const bool is_deletion =
      action == AccessAction::kDeleteUser || action == AccessAction::kDeleteRole;
  if (IsCreation(action) || is_deletion) return "";
  if (subject.admin) return "admin";
  if (!SetsPassword(action) && !subject.password.empty()) return "password";
  if (!SetsPassword(action) && !subject.hash.empty()) return "hash";
  if (!ChangesPermissions(action) && subject.permissions && !subject.permissions->empty()) {
    return "permissions";
  }
  if (!ChangesMembers(action) && subject.members && !subject.members->empty()) {
    return action < AccessAction::kCreateRole ? "roles" : "users";
  }
  return "";
}

/// Why the request would not do what its fields ask for; empty if it would.
std::string FindIgnoredField(const UserOperation& operation, const UserOperation::Subject& subject,
                             const ChangeAccess& command) {
  if (const std::string_view field = FindUnusedField(command.action, subject); !field.empty()) {
    return operation.action + " does not take \"" + std::string(field) + "\"; nothing was changed";
  }
  if (!IsBareCreation(command.action, subject) || !operation.further_key) return "";
  return "the key \"" + *operation.further_key +
         "\" is unknown, misplaced or null, so this would create " +
         (command.admin ? "an admin" : "a user without permissions") +
         R"(; correct it, or set "admin" in "user" to true or false)";
}

/// What is wrong with a change to a user as far as this server can tell; empty: nothing.
std::string_view FindFault(const CallPtr& call, const ChangeAccess& command, bool has_password) {
  if (command.name.empty()) return model::text::kUsernameRequired;
  const auto view = call->context().store.view();
  const bool exists = model::FindUser(*view->cluster, command.name) != nullptr;
  const bool is_new = command.action == AccessAction::kCreateUser;
  if (!is_new && !exists) return model::text::kUserNotFound;
  if (SetsPassword(command.action) && !has_password && command.hash.empty()) {
    return "password or hash required";
  }
  return is_new && exists ? model::text::kUserExists : FindMissingList(command);
}

/// Permissions that no route or command accepts on a single database.
constexpr model::PermissionBits kClusterWideOnly =
    BitOf(model::Permission::kViewAdmin) | BitOf(model::Permission::kCreateUserAndRole) |
    BitOf(model::Permission::kAddRemoveNode) | BitOf(model::Permission::kRebalance) |
    BitOf(model::Permission::kMonitor) | BitOf(model::Permission::kCopyShard);

/// Names the granted permissions that data nodes do not enforce, or that their scope leaves without
/// effect; empty if there are none.
std::string UnenforcedNote(const ChangeAccess& command) {
  if (!IsCreation(command.action) && !AddsPermissions(command.action)) return "";
  model::PermissionBits own = 0;
  model::PermissionBits idle = 0;
  for (const model::ScopedPermissions& scope : command.permissions) {
    const model::PermissionBits misplaced = scope.database.empty() ? 0 : kClusterWideOnly;
    idle |= scope.bits & misplaced;
    own |= scope.bits & ~misplaced & ~model::kDataPermissions;
  }
  std::string note;
  if (own != 0) {
    note = model::PermissionList(own) +
           ": applied to Almanac's own routes only; data nodes enforce just ReadData and WriteData";
  }
  if (idle == 0) return note;
  return note + (note.empty() ? "" : ". ") + model::PermissionList(idle) +
         ": stored, but without effect unless granted cluster-wide";
}

std::string DemotionNote(const ChangeAccess& command) {
  model::PermissionBits removed = 0;
  for (const model::ScopedPermissions& scope : command.permissions) removed |= scope.bits;
  if (removed == model::kAllPermissions) return "the user is no longer an admin";
  return "the user is no longer an admin, and holds the remaining permissions cluster-wide; data "
         "nodes enforce just ReadData and WriteData, the others apply to Almanac's own routes only";
}

void AnswerChange(const CallPtr& call, const ChangeAccess& command,
                  const Result<store::Executed>& executed) {
  if (!executed && executed.error().code == ErrorCode::kPrecondition) {
    return call->Fail(409, executed.error().message);
  }
  if (!executed) return call->Fail(executed.error());
  const model::Outcome& outcome = executed->outcome;
  if (!outcome.ok()) {
    return call->Fail(outcome.value == ChangeAccess::kDenied ? 403 : 400, outcome.error);
  }
  std::string note = UnenforcedNote(command);
  if (outcome.value == ChangeAccess::kDemoted) {
    note = DemotionNote(command);
  } else if (outcome.value == ChangeAccess::kStillHeld) {
    note = "a removed permission is still held through a role or in another scope";
  }
  if (note.empty()) return call->Empty(200);
  call->SetHeader(kWarningHeader, note);
  boost::json::object body;
  body["warning"] = note;
  call->Json(boost::json::serialize(body));
}

/// Whether the change ends the admin status of its user, if that is an admin.
bool RemovesAdmin(const ChangeAccess& command) {
  return command.action == AccessAction::kDeleteUser ||
         (command.action == AccessAction::kRemoveUserPermissions &&
          !model::Union(command.permissions, {}).empty());
}

void ProposeChange(const CallPtr& call, const ChangeAccess& command) {
  store::Store& store = call->context().store;
  // The state machine keeps the last admin too, but cannot see removals on their way to /execute.
  AdminRemovals::Removal removal;
  if (CheckRight(call->principal(), Right::kAdmin) && RemovesAdmin(command)) {
    removal = call->context().admin_removals->Begin(store, command.name);
    const bool is_exempt = command.action == AccessAction::kDeleteUser && command.actor.empty();
    if (removal.leaves_no_admin && !is_exempt) return call->Fail(400, model::text::kLastAdmin);
  }
  store.ExecuteOwn(command, call->origin(),
                   [call, command, hold = removal.hold](const Result<store::Executed>& executed) {
                     if (!executed || !executed->outcome.ok())
                       return AnswerChange(call, command, executed);
                     call->context().reads.barrier.Await(
                         executed->index, call->exchange().loop(),
                         [call, command, executed] { AnswerChange(call, command, executed); });
                   });
}

void OrderUserChange(const CallPtr& call, const ChangeAccess& command,
                     const std::string& password) {
  const std::string_view fault = FindFault(call, command, !password.empty());
  if (!fault.empty()) return call->Fail(400, fault);
  if (!call->context().member.leadership().is_serving) return call->RedirectToLeader();
  if (!SetsPassword(command.action) || password.empty()) return ProposeChange(call, command);
  call->context().access.passwords.Hash(password, [call, command](Result<std::string> hash) {
    if (hash) {
      ChangeAccess with_hash = command;
      with_hash.hash = std::move(*hash);
      ProposeChange(call, with_hash);
    } else if (hash.error().code == ErrorCode::kExhausted ||
               hash.error().code == ErrorCode::kInvalid) {
      call->Fail(hash.error());
    } else {
      call->Fail(500, hash.error().message);
    }
  });
}

/// Callers compute their next change from the response, so a follower catches up first.
void AnswerListing(const CallPtr& call,
                   std::string (*render)(const model::Cluster&, std::string_view),
                   const char* not_found) {
  const auto work = [call, render, not_found] {
    const auto view = call->context().store.view();
    const std::string name(
        http::QueryParameters(call->request().raw_query).Get("name").value_or(""));
    std::string body = render(*view->cluster, name);
    if (!name.empty() && body == "{}") return call->Fail(404, not_found);
    call->Json(std::move(body));
  };
  AnswerCaughtUp(call, [call, work] { OnBulkWorker(call, work); });
}

}  // namespace

void GetUsers(const CallPtr& call) { AnswerListing(call, UsersJson, model::text::kUserNotFound); }

void GetRoles(const CallPtr& call) { AnswerListing(call, RolesJson, model::text::kRoleNotFound); }

void ChangeUser(const CallPtr& call) {
  const auto parsed = ParseUserOperation(call->request().body, "user");
  if (!parsed) return call->Fail(400, parsed.error().message);
  const std::optional<UserOperation::Subject>& user = parsed->subject;
  const std::optional<AccessAction> action = UserAction(parsed->action);
  const bool is_own_password =
      action == AccessAction::kChangePassword && user && user->name == call->principal().user;
  if (const Status may = CheckCase(call->principal(), Case::kChangeOtherUser);
      !may && !is_own_password) {
    return call->Fail(may.error());
  }
  if (!action) return call->Fail(400, "invalid action: " + parsed->action);
  if (!user) return call->Fail(400, "invalid user");
  if (const Status fits = CheckNewName("user", user->name); !fits && IsCreation(*action)) {
    return call->Fail(400, fits.error().message);
  }
  if (const Status fits = CheckNewHash(user->hash); !fits)
    return call->Fail(400, fits.error().message);
  const ChangeAccess command = CommandOf(call, *action, *user);
  if (const std::string ignored = FindIgnoredField(*parsed, *user, command); !ignored.empty()) {
    return call->Fail(400, ignored);
  }
  const std::string_view fault = FindFault(call, command, !user->password.empty());
  const bool may_be_old = fault == model::text::kUserExists || fault == model::text::kUserNotFound;
  if (!may_be_old) return OrderUserChange(call, command, user->password);
  AnswerCaughtUp(call, [call, command, password = user->password] {
    OrderUserChange(call, command, password);
  });
}

void ChangeRole(const CallPtr& call) {
  const auto parsed = ParseUserOperation(call->request().body, "role");
  if (!parsed) return call->Fail(400, parsed.error().message);
  const std::optional<UserOperation::Subject>& role = parsed->subject;
  const std::optional<AccessAction> action = RoleAction(parsed->action);
  if (!action) return call->Fail(400, "invalid action: " + parsed->action);
  if (!role) return call->Fail(400, "invalid role");
  if (role->name.empty()) return call->Fail(400, model::text::kRoleNameRequired);
  const ChangeAccess command = CommandOf(call, *action, *role);
  if (const std::string ignored = FindIgnoredField(*parsed, *role, command); !ignored.empty()) {
    return call->Fail(400, ignored);
  }
  if (const std::string_view fault = FindMissingList(command); !fault.empty()) {
    return call->Fail(400, fault);
  }
  if (!call->context().member.leadership().is_serving) return call->RedirectToLeader();
  ProposeChange(call, command);
}

}  // namespace almanac::server::routes
