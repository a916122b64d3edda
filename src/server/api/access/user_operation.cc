// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/api/access/user_operation.h"

#include <algorithm>
#include <initializer_list>
#include <utility>

#include <boost/json.hpp>

#include "http/json.h"
#include "http/message.h"

namespace almanac::server {
namespace {

namespace json = boost::json;

constexpr http::JsonComplaints kNotJson{"unexpected end of JSON input",
                                        "unexpected end of JSON input", "body is not JSON"};

Result<std::vector<std::string>> ReadNameList(const json::value& value, const std::string& what) {
  std::vector<std::string> names;
  if (value.is_null()) return names;
  const auto is_text = [](const json::value& each) { return each.is_string(); };
  if (!value.is_array() || !std::ranges::all_of(value.get_array(), is_text)) {
    return Fail(ErrorCode::kInvalid, what + " must be a list of strings");
  }
  for (const json::value& each : value.get_array()) {
    names.emplace_back(each.get_string().data(), each.get_string().size());
  }
  return names;
}

Result<model::Permissions> ReadPermissionMap(const json::value& value) {
  if (!value.is_object()) {
    return Fail(ErrorCode::kInvalid,
                R"("permissions" must be an object of lists by database; "" is cluster-wide)");
  }
  model::Permissions permissions;
  for (const auto& scope : value.get_object()) {
    const auto names = ReadNameList(scope.value(), "each member of \"permissions\"");
    if (!names) return std::unexpected(names.error());
    model::PermissionBits bits = 0;
    for (const std::string& name : *names) {
      if (name == "NoPermissions") continue;  // Chronograf offers it beside the real ones.
      const std::optional<model::Permission> permission = model::ParsePermission(name);
      if (!permission) {
        return Fail(ErrorCode::kInvalid, "unknown permission \"" + name + "\"; use one of " +
                                             model::PermissionList(model::kAllPermissions));
      }
      bits |= model::BitOf(*permission);
    }
    permissions.push_back({std::string(scope.key().data(), scope.key().size()), bits});
  }
  return permissions;
}

bool IsBcryptHash(std::string_view text) {
  constexpr std::size_t kBcryptBytes = 60;
  return text.size() == kBcryptBytes &&
         (text.starts_with("$2a$") || text.starts_with("$2b$") || text.starts_with("$2y$"));
}

Status ReadUserFields(const json::object& fields, UserOperation::Subject& user) {
  Status read = http::ReadJsonText(fields, "password", &user.password);
  if (read) read = http::ReadJsonText(fields, "hash", &user.hash);
  if (!IsBcryptHash(user.hash)) user.hash.clear();
  if (const json::value* admin = http::FindJsonKey(fields, "admin")) {
    if (!admin->is_bool()) return Fail(ErrorCode::kInvalid, "\"admin\" must be true or false");
    user.admin = admin->get_bool();
  }
  return read;
}

Result<UserOperation::Subject> ReadSubject(const json::object& fields, bool is_user) {
  UserOperation::Subject subject;
  Status read = http::ReadJsonText(fields, "name", &subject.name);
  if (read && is_user) read = ReadUserFields(fields, subject);
  if (!read) return std::unexpected(read.error());
  if (const json::value* value = http::FindJsonKey(fields, "permissions")) {
    auto permissions = ReadPermissionMap(*value);
    if (!permissions) return std::unexpected(permissions.error());
    subject.permissions = std::move(*permissions);
  }
  const std::string members_key = is_user ? "roles" : "users";
  if (const json::value* value = http::FindJsonKey(fields, members_key)) {
    auto members = ReadNameList(*value, "\"" + members_key + "\"");
    if (!members) return std::unexpected(members.error());
    subject.members = std::move(*members);
  }
  return subject;
}

std::optional<std::string> KeyBesides(const json::object& fields,
                                      std::initializer_list<std::string_view> known) {
  for (const auto& field : fields) {
    const std::string_view key(field.key().data(), field.key().size());
    const auto matches = [key](std::string_view each) { return http::EqualsIgnoreCase(each, key); };
    if (std::ranges::none_of(known, matches)) return std::string(key);
  }
  return std::nullopt;
}

}  // namespace

Result<UserOperation> ParseUserOperation(std::string_view body, std::string_view subject_key) {
  auto value = http::ReadFirstJson(body, kNotJson);
  if (!value) return std::unexpected(value.error());
  UserOperation out;
  if (value->is_null()) return out;
  if (!value->is_object()) return Fail(ErrorCode::kInvalid, "body is not a JSON object");
  const json::object& object = value->get_object();
  if (const Status read = http::ReadJsonText(object, "action", &out.action); !read) {
    return std::unexpected(read.error());
  }
  const json::value* subject = http::FindJsonKey(object, subject_key);
  if (subject == nullptr) return out;
  if (!subject->is_object()) {
    return Fail(ErrorCode::kInvalid, "\"" + std::string(subject_key) + "\" must be an object");
  }
  auto read = ReadSubject(subject->get_object(), subject_key == "user");
  if (!read) return std::unexpected(read.error());
  out.subject = std::move(*read);
  out.further_key = KeyBesides(subject->get_object(), {"name", "password", "hash"});
  if (!out.further_key) out.further_key = KeyBesides(object, {"action", subject_key});
  return out;
}

}  // namespace almanac::server
