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

/// It omits the statement's text, which can hold a password in another statement of the query.
struct RunningDelete {
  std::string database;  ///< The one that the client has selected; may be empty for a DROP.
  Duration age{};
  friend bool operator==(const RunningDelete&, const RunningDelete&) = default;
};

/// Includes killed queries, because a kill does not interrupt a delete. kCorrupt unless `json` is
/// an object.
[[nodiscard]] Result<std::vector<RunningDelete>> ParseRunningDeletes(std::string_view json);

}  // namespace almanac::datanode
