// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A data node's response to one statement.
//
// Layer: datanode. Pure.
#pragma once

#include <cstdint>
#include <set>
#include <string_view>

#include "base/error.h"

namespace almanac::datanode {

/// The times of a result's rows, in Unix nanoseconds. A SELECT INTO has one row, with its count.
using RowTimes = std::set<std::int64_t>;

/// kInvalid: the node cannot parse the statement. kRejected: the statement has failed.
/// kUnavailable: the response is none to a statement.
[[nodiscard]] Result<RowTimes> ParseRowTimes(int status, std::string_view body);

}  // namespace almanac::datanode
