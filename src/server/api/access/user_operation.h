// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The JSON bodies of POST /user and POST /role, read as Go's decoder reads them.
//
// Layer: server/api.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"
#include "model/access/permissions.h"

namespace almanac::server {

/// {"action": "..", "user": {"name": "..", "password": ".."}}, or "role" in the place of "user".
struct UserOperation {
  struct Subject {
    std::string name;
    std::string password;
    std::string hash;  ///< Empty unless it has the form of a bcrypt hash.
    std::optional<bool> admin;
    /// As sent: a scope without permissions is kept.
    std::optional<model::Permissions> permissions;
    /// The "users" of a role, or the "roles" of a user.
    std::optional<std::vector<std::string>> members;
  };
  std::string action;
  std::optional<Subject> subject;
  /// A key besides the action and the subject's name, password and hash, even one that is unknown
  /// or null.
  std::optional<std::string> further_key;
};

/// `subject_key`: "user" or "role". Keys match without regard to case, unknown ones and whatever
/// follows the first value are ignored, null counts as missing. kInvalid for what is no JSON, or of
/// another type, and for an unknown permission.
[[nodiscard]] Result<UserOperation> ParseUserOperation(std::string_view body,
                                                       std::string_view subject_key);

}  // namespace almanac::server
