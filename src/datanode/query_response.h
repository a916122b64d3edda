// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A data node's response to one SELECT INTO.
//
// Layer: datanode. Pure.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/error.h"

namespace almanac::datanode {

/// Returns the number of written points. kRejected has the node's error for the statement, and
/// kUnavailable means that the response is none to a statement.
[[nodiscard]] Result<std::uint64_t> ParseWritten(int status, std::string_view body);

}  // namespace almanac::datanode
