// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/commands/access.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>

#include <boost/json.hpp>

#include "base/text/nearest_word.h"
#include "ctl/command_line/new_password.h"
#include "ctl/commands/definitions.h"
#include "ctl/output/access_tables.h"
#include "http/json_fields.h"
#include "http/url.h"
#include "model/access/permissions.h"

namespace almanac::ctl {
namespace {

/// What follows the name on the command line.
enum class AccessOperands { kNone, kPermissions, kOptionalPermissions, kUsers };

struct AccessVerb {
  std::string_view kind;  ///< "user" or "role"; empty: both.
  std::string_view word;
  std::string_view action;  ///< In the API.
  AccessOperands operands;
  std::string_view report;
};

constexpr auto kAccessVerbs = std::to_array<AccessVerb>({
    {"", "create", "create", AccessOperands::kOptionalPermissions, "Created"},
    {"", "delete", "delete", AccessOperands::kNone, "Deleted"},
    {"", "grant", "add-permissions", AccessOperands::kPermissions, "Granted the permissions to"},
    {"", "revoke", "remove-permissions", AccessOperands::kPermissions,
     "Revoked the permissions from"},
    {"user", "passwd", "change-password", AccessOperands::kNone, "Changed the password of"},
    {"role", "add-users", "add-users", AccessOperands::kUsers, "Added the users to"},
    {"role", "remove-users", "remove-users", AccessOperands::kUsers, "Removed the users from"},
});

/// `kind` is "user" or "role".
std::vector<std::string_view> AccessActions(std::string_view kind) {
  std::vector<std::string_view> words = {"list", "show"};
  for (const AccessVerb& verb : kAccessVerbs) {
    if (verb.kind.empty() || verb.kind == kind) words.push_back(verb.word);
  }
  return words;
}

/// "; did you mean x?", or nothing. It never repeats `typed`, which may be a misplaced password.
std::string AccessSuggestion(std::string_view typed, const std::vector<std::string_view>& known) {
  const std::string suggestion = SuggestWord(typed, known);
  return suggestion.empty() ? "" : "; " + suggestion;
}

/// The flag in `word`, without its value; empty unless the word is spelled like a flag.
std::string AccessFlagIn(std::string_view word) {
  const std::string_view name = word.substr(0, word.find('='));
  const bool is_flag = name.starts_with('-') &&
                       name.find_first_not_of("-abcdefghijklmnopqrstuvwxyz") == std::string::npos;
  return is_flag ? std::string(name) : "";
}

/// One run of either command.
class AccessRun {
 public:
  AccessRun(Invocation& invocation, const CommandFlags& flags, std::string kind)
      : invocation_(invocation), flags_(flags), kind_(std::move(kind)) {}

  CommandResult Run(const Arguments& arguments) {
    const std::string word = arguments.empty() ? "list" : arguments[0];
    const auto* verb = std::ranges::find_if(kAccessVerbs, [&](const AccessVerb& each) {
      return each.word == word && (each.kind.empty() || each.kind == kind_);
    });
    const bool is_change = verb != kAccessVerbs.end();
    if (!is_change && word != "list" && word != "show") {
      return Misuse("unknown action: " + word + AccessSuggestion(word, AccessActions(kind_)));
    }
    if (word != "list" && (arguments.size() < 2 || arguments[1].empty())) {
      return Misuse("the " + kind_ + " name is required");
    }
    const std::size_t taken = std::min<std::size_t>(word == "list" ? 1 : 2, arguments.size());
    const Arguments operands(arguments.begin() + static_cast<std::ptrdiff_t>(taken),
                             arguments.end());
    if (!is_change || verb->operands != AccessOperands::kUsers) {
      for (const std::string& operand : operands) {
        const std::string flag = AccessFlagIn(operand);
        if (!flag.empty()) return Misuse("unknown flag, or one without a value: " + flag);
      }
    }
    // They are not repeated in the error: a password typed here must not reach a log.
    if (!operands.empty() && (!is_change || verb->operands == AccessOperands::kNone)) {
      return Misuse("too many arguments for " + word);
    }
    const bool names_permissions = !operands.empty() && verb->operands != AccessOperands::kUsers;
    if (!names_permissions && (flags_.cluster_wide || !flags_.database.empty())) {
      return Misuse("-db and -cluster-wide need a permission to apply to");
    }
    if (flags_.as_admin && (word != "create" || names_permissions)) {
      return Misuse("-as-admin applies only to create, without permissions");
    }
    if (!is_change) return List(word == "show" ? arguments[1] : "");
    if (!std::ranges::all_of(arguments, IsUtf8Text) || !IsUtf8Text(flags_.database)) {
      return Misuse("names must be valid UTF-8");
    }
    return Send(*verb, arguments[1], operands);
  }

 private:
  [[nodiscard]] std::unexpected<CommandError> Misuse(std::string message) const {
    return NewError(
        {true, std::move(message),
         "for the usage, run: " + invocation_.environment().program + " help " + kind_});
  }

  [[nodiscard]] std::unexpected<CommandError> Refused(const Refusal& refusal) const {
    std::string next;
    if (refusal.is_outcome_unknown()) {
      next = std::string(kMayHaveBeenDone) + invocation_.RunHere(kind_ + " list");
    } else if (refusal.kind == http::ErrorKind::kOther &&
               (refusal.status == 400 || refusal.status == 404)) {
      next = "to see the " + kind_ + "s, run: " + invocation_.RunHere(kind_ + " list");
    }
    return NewError(Failed(invocation_, refusal, std::move(next)).error());
  }

  /// Whether the server lists its databases, and the one that -db names is not among them.
  bool IsDatabaseMissing() {
    if (flags_.database.empty()) return false;
    const auto body = invocation_.Get(kCluster, "/placement");
    if (!body) return false;
    return std::ranges::none_of(http::JsonObjects(http::ParseJsonObject(*body), "databases"),
                                [&](const boost::json::object& database) {
                                  return http::JsonText(database, "name") == flags_.database;
                                });
  }

  /// Asks for a role that cannot exist, because its name exceeds the limit. A server with roles
  /// responds with 404, and one without them with 200.
  Answer AskAbsentRole() {
    const std::string absent(limits::kNameBytesMax + 1, 'x');
    return invocation_.Get(kCluster, "/role?name=" + absent);
  }

  CommandResult List(const std::string& name) {
    const std::string query = name.empty() ? "" : "?name=" + http::Escape(name);
    const auto body = invocation_.Get(kCluster, "/" + kind_ + query);
    if (!body) return Refused(body.error());
    const Status printed = PrintGrantees(*body, kind_, !name.empty(), invocation_.out());
    if (!printed) return NewError(OperationError(printed.error().message).error());
    invocation_.SetAnswer(*body);
    // The reference lists only names, which would pass for users without
    // rights.
    if (kind_ == "user" && body->find("\"permissions\"") == std::string::npos && AskAbsentRole()) {
      invocation_.Warn(invocation_.flags().bind +
                       " does not report admins or permissions; ask an upgraded meta server");
    }
    return {};
  }

  /// After `user create NAME`, the word may be a password, so the error gives only its position.
  [[nodiscard]] CommandError UnknownPermission(const AccessVerb& verb, const std::string& word,
                                               std::size_t position) const {
    const std::string suggestion =
        AccessSuggestion(word, model::PermissionNames(model::kAllPermissions));
    const std::string choices =
        "use all, or any of " + model::PermissionList(model::kAllPermissions);
    if (kind_ != "user" || verb.word != "create") {
      return {true, "unknown permission \"" + word + "\"" + suggestion, choices};
    }
    return {true,
            "word " + std::to_string(position) + " after the user's name is not a permission" +
                suggestion,
            "give a password at the prompt or with -new-pwd-file; as a permission, " + choices};
  }

  /// The scope must be explicit, so that an empty shell variable cannot widen a grant.
  CommandResult AddPermissions(const AccessVerb& verb, const Arguments& names,
                               boost::json::object& subject) const {
    if (names.empty()) return Misuse("name at least one permission");
    model::PermissionBits bits = 0;
    for (std::size_t i = 0; i < names.size(); ++i) {
      const std::optional<model::Permission> permission = model::ParsePermission(names[i]);
      if (!permission && names[i] != "all")
        return NewError(UnknownPermission(verb, names[i], i + 1));
      bits |= permission ? model::BitOf(*permission) : model::kAllPermissions;
    }
    if (flags_.cluster_wide != flags_.database.empty()) {
      return Misuse("give either -db <name> or -cluster-wide");
    }
    boost::json::array& list =
        subject["permissions"].emplace_object()[flags_.database].emplace_array();
    for (const std::string_view name : model::PermissionNames(bits)) {
      list.emplace_back(std::string(name));
    }
    return {};
  }

  CommandResult AddOperands(const AccessVerb& verb, const Arguments& operands,
                            boost::json::object& subject) const {
    if (verb.operands == AccessOperands::kUsers) {
      if (operands.empty()) return Misuse("name at least one user");
      boost::json::array& users = subject["users"].emplace_array();
      for (const std::string& user : operands) users.emplace_back(user);
      return {};
    }
    const bool needs_permissions = verb.operands == AccessOperands::kPermissions;
    return needs_permissions || !operands.empty() ? AddPermissions(verb, operands, subject)
                                                  : CommandResult();
  }

  /// Fails if the server has no permissions and roles. The reference would
  /// respond to such a change with 200, and create an admin or do nothing.
  CommandResult CheckServerEnforces() {
    const auto body = AskAbsentRole();
    if (!body) return body.error().status == 404 ? CommandResult() : Refused(body.error());
    return NewError({false, invocation_.flags().bind + " does not support permissions and roles",
                     "upgrade the meta servers first"});
  }

  CommandResult Send(const AccessVerb& verb, const std::string& name, const Arguments& operands) {
    boost::json::object subject;
    subject["name"] = name;
    if (auto added = AddOperands(verb, operands, subject); !added) return added;
    const bool creates_user = kind_ == "user" && verb.word == "create";
    const bool sets_password = creates_user || verb.word == "passwd";
    const bool is_in_reference =
        flags_.as_admin || verb.word == "passwd" || (kind_ == "user" && verb.word == "delete");
    if (!is_in_reference) {
      if (auto checked = CheckServerEnforces(); !checked) return checked;
    }
    if (creates_user) subject["admin"] = flags_.as_admin;
    if (sets_password) {
      const auto password = ReadNewPassword(invocation_.environment(), flags_.new_password_file);
      if (!password) return NewError(OperationError(password.error().message).error());
      subject["password"] = *password;
    }
    boost::json::object request;
    request["action"] = std::string(verb.action);
    request[kind_] = std::move(subject);
    Question question{"POST", kCluster, "/" + kind_, {}};
    question.body = boost::json::serialize(request);
    const auto response = invocation_.Send(question);
    if (!response && response.error().status == 400 && IsDatabaseMissing()) {
      return NewError(Failed(invocation_, response.error(),
                             "to see the databases, run: " + invocation_.RunHere("placement"))
                          .error());
    }
    if (!response) return Refused(response.error());
    if (const auto warning = response->headers.Get("Almanac-Warning")) invocation_.Warn(*warning);
    std::string report =
        std::string(verb.report) + (flags_.as_admin ? " admin " : " ") + kind_ + " " + name;
    if (flags_.cluster_wide) report += " (cluster-wide)";
    if (!flags_.database.empty()) report += " (database " + flags_.database + ")";
    invocation_.Report(report, JsonObject().Text("action", verb.word).Text("name", name));
    return {};
  }

  Invocation& invocation_;
  const CommandFlags& flags_;
  const std::string kind_;
};

CommandResult ManageUsers(Invocation& invocation, const CommandFlags& flags,
                          const Arguments& arguments) {
  return AccessRun(invocation, flags, "user").Run(arguments);
}

CommandResult ManageRoles(Invocation& invocation, const CommandFlags& flags,
                          const Arguments& arguments) {
  return AccessRun(invocation, flags, "role").Run(arguments);
}

FlagTable<CommandFlags> ScopeFlags() {
  return {{"db", "name", "the database that the permissions apply to", &CommandFlags::database},
          {"database", "name", "the same as -db", &CommandFlags::database},
          {"cluster-wide", "", "apply the permissions to the cluster and to every database",
           &CommandFlags::cluster_wide}};
}

}  // namespace

bool TakesPermissions(std::string_view action) {
  const auto* verb = std::ranges::find(kAccessVerbs, action, &AccessVerb::word);
  return verb != kAccessVerbs.end() && (verb->operands == AccessOperands::kPermissions ||
                                        verb->operands == AccessOperands::kOptionalPermissions);
}

Command UserCommand() {
  FlagTable<CommandFlags> table = ScopeFlags();
  table.push_back({"as-admin", "", "create an admin user", &CommandFlags::as_admin});
  table.push_back({"new-pwd-file", "path",
                   "read the new password here, instead of INFLUXD_CTL_NEW_PWD or a prompt",
                   &CommandFlags::new_password_file});
  return {.name = "user",
          .arguments = "<action> [name] [permission...]",
          .summary = "manage users: list, show, create, delete, passwd, grant, revoke",
          .flags = std::move(table),
          .run = ManageUsers,
          .is_ours = true,
          .actions = AccessActions("user")};
}

Command RoleCommand() {
  return {
      .name = "role",
      .arguments = "<action> [name] [permission|user...]",
      .summary = "manage roles: list, show, create, delete, grant, revoke, add-users, remove-users",
      .flags = ScopeFlags(),
      .run = ManageRoles,
      .is_ours = true,
      .actions = AccessActions("role")};
}

}  // namespace almanac::ctl
