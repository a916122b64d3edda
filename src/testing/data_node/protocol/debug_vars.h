// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The statistics of a fake data node, in the format of a real one.
//
// Layer: testing.
#pragma once

#include <string>

#include <boost/json/array.hpp>

#include "testing/data_node/data_node.h"

namespace almanac::testing {

/// Returns the body of GET /debug/vars. Call it on the node's event loop.
[[nodiscard]] std::string DebugVarsOf(DataNode& node);
/// Returns the series of SHOW DIAGNOSTICS FOR 'hh'.
[[nodiscard]] boost::json::array QueuePositionsOf(DataNode& node);

}  // namespace almanac::testing
