// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reasons and causes as JSON. docs/openapi.yaml describes the fields.
//
// Layer: server/health. Pure.
#pragma once

#include <vector>

#include <boost/json.hpp>

#include "server/health/causes.h"

namespace almanac::server {

/// For GET /health. The key "do" repeats the commands, because older scripts read only that key.
[[nodiscard]] boost::json::array HealthReasonsJson(const std::vector<HealthReason>& reasons);

/// The next two are for GET /cluster-status. Here, "do" is the advice without its commands.
[[nodiscard]] boost::json::array StatusReasonsJson(const std::vector<HealthReason>& reasons);
[[nodiscard]] boost::json::array CausesJson(const std::vector<Cause>& causes);
[[nodiscard]] boost::json::array NotesJson(const std::vector<HealthReason>& notes);

}  // namespace almanac::server
