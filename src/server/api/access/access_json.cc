// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/api/access/access_json.h"

#include <map>
#include <utility>
#include <vector>

#include <boost/json.hpp>

namespace almanac::server {
namespace {

boost::json::object GranteeJson(const model::Grantee& grantee) {
  boost::json::object object;
  object["name"] = grantee.name;
  boost::json::object scopes;
  for (const model::ScopedPermissions& scope : grantee.permissions) {
    boost::json::array& names = scopes[scope.database].emplace_array();
    for (const std::string_view name : model::PermissionNames(scope.bits)) {
      names.emplace_back(std::string(name));
    }
  }
  if (!scopes.empty()) object["permissions"] = std::move(scopes);
  boost::json::array roles;
  for (const std::string& role : grantee.roles) roles.emplace_back(role);
  if (!roles.empty()) object["roles"] = std::move(roles);
  return object;
}

/// {"key":[...]}, or {} without elements. Each element is serialized when it is added, so that a
/// long list is never held as a tree.
class ListText {
 public:
  explicit ListText(std::string_view key) : opening_("{\"" + std::string(key) + "\":[") {}
  void Add(const boost::json::object& element) {
    text_.append(text_.empty() ? opening_ : ",").append(boost::json::serialize(element));
  }
  [[nodiscard]] std::string Finish() const { return text_.empty() ? "{}" : text_ + "]}"; }

 private:
  std::string opening_;
  std::string text_;
};

}  // namespace

std::string UsersJson(const model::Cluster& cluster, std::string_view name) {
  ListText list("users");
  const auto add = [&](const model::User& user) {
    model::Grantee account = model::AccountOf(cluster.private_state().access, user);
    if (user.admin) account.permissions = {{"", model::kAllPermissions}};
    boost::json::object object = GranteeJson(account);
    if (user.admin) object["admin"] = true;
    list.Add(object);
  };
  if (name.empty()) {
    cluster.public_state().users.ForEach(add);
  } else if (const model::User* user = cluster.public_state().users.Find(name)) {
    add(*user);
  }
  return list.Finish();
}

std::string RolesJson(const model::Cluster& cluster, std::string_view name) {
  const model::Access& access = cluster.private_state().access;
  std::map<std::string_view, boost::json::array> members;
  access.accounts.ForEach([&](const model::Grantee& account) {
    for (const std::string& role : account.roles) {
      if (name.empty() || role == name) members[role].emplace_back(account.name);
    }
  });
  ListText list("roles");
  access.roles.ForEach([&](const model::Grantee& role) {
    if (!name.empty() && role.name != name) return;
    boost::json::object object = GranteeJson(role);
    if (const auto found = members.find(role.name); found != members.end()) {
      object["users"] = std::move(found->second);
    }
    list.Add(object);
  });
  return list.Finish();
}

}  // namespace almanac::server
