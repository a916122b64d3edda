// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The SHOW statements of a fake data node, answered from its copy of the metadata.
//
// Layer: testing. Pure functions.
#pragma once

#include <boost/json/array.hpp>

#include <cstdint>
#include <optional>
#include <string_view>

#include "base/error.h"
#include "model/cluster.h"

namespace almanac::testing {

/// Whether `user` has at least one bit of `privilege` on `database`. A null user stands for a node
/// without authentication and may do everything.
[[nodiscard]] bool HasPrivilege(const model::User* user, std::string_view database,
                                std::int32_t privilege);

/// The series that answer SHOW DATABASES, RETENTION POLICIES ON, USERS, GRANTS FOR, CONTINUOUS
/// QUERIES or SUBSCRIPTIONS; nothing for any other statement.
[[nodiscard]] std::optional<Result<boost::json::array>> AnswerListing(
    std::string_view statement, const model::PublicState& state, const model::User* user);

}  // namespace almanac::testing
