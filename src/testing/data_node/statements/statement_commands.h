// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The InfluxQL statements that change metadata, as the commands that a data node sends for them.
//
// Layer: testing.
#pragma once

#include <string_view>

#include "base/error.h"
#include "model/commands.h"

namespace almanac::testing {

/// CREATE and DROP of databases, retention policies, continuous queries, users and subscriptions;
/// GRANT; REVOKE ALL; SET PASSWORD. kInvalid for any other statement.
[[nodiscard]] Result<model::Command> ParseStatement(std::string_view text);

}  // namespace almanac::testing
