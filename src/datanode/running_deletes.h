// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The DELETE and DROP statements in a data node's response to SHOW QUERIES.
//
// Layer: datanode. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/error.h"

namespace almanac::datanode {

/// The query's text is omitted, because another statement in the same query can contain a password.
struct RunningDelete {
  std::string database;  ///< The client's default database; may be empty for a DROP.
  Duration age{};
  friend bool operator==(const RunningDelete&, const RunningDelete&) = default;
};

/// Includes killed queries, because a kill does not interrupt a delete. Fails with kCorrupt unless
/// `json` is an object.
[[nodiscard]] Result<std::vector<RunningDelete>> ParseRunningDeletes(std::string_view json);
/// Whether the same list has a SELECT INTO that runs in the database, or has its name.
[[nodiscard]] Result<bool> ListsSelectInto(std::string_view json, std::string_view database);

}  // namespace almanac::datanode
