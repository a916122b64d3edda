// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// influxd-ctl user and influxd-ctl role.
//
// Layer: ctl.
#pragma once

#include "ctl/commands.h"

namespace almanac::ctl {

/// The actions of `kind`, which is "user" or "role".
[[nodiscard]] std::vector<std::string_view> AccessActions(std::string_view kind);
/// Whether permissions follow the name.
[[nodiscard]] bool TakesPermissions(std::string_view action);

/// Their rows of the command table.
[[nodiscard]] Command UserCommand();
[[nodiscard]] Command RoleCommand();

}  // namespace almanac::ctl
