// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The HTTP API of a fake data node, with the statuses and bodies of a real one.
//
// Layer: testing.
#pragma once

#include <memory>

#include "http/server/exchange.h"
#include "testing/data_node/data_node.h"

namespace almanac::testing {

/// Serves /write, /query (one statement: see statement_commands.h and statement_listings.h, or
/// SELECT count(field) FROM [policy.]measurement) and /debug/vars (the statistic cq.queryOk). Other
/// paths get 204, as /ping does. Call it on the node's loop.
void AnswerUser(DataNode& node, const std::shared_ptr<http::Exchange>& exchange);

}  // namespace almanac::testing
