// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The bodies of GET /user and GET /role. They contain no password hash.
//
// Layer: server/api. Listing takes a pass over all users, so it belongs on a worker.
#pragma once

#include <string>
#include <string_view>

#include "model/cluster.h"

namespace almanac::server {

/// The user called `name`, or all users if that is empty. "permissions" are those held directly;
/// an admin is shown with all of them. Empty members are omitted.
[[nodiscard]] std::string UsersJson(const model::Cluster& cluster, std::string_view name);
/// The role called `name`, or all roles if that is empty.
[[nodiscard]] std::string RolesJson(const model::Cluster& cluster, std::string_view name);

}  // namespace almanac::server
