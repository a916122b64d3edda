// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Valid settings that weaken a server's protection. The server logs them, and check-config prints
// them.
//
// Layer: config.
#pragma once

#include "config/config.h"

namespace almanac::server {

/// One sentence for each. FindExposures() has the unprotected listeners.
[[nodiscard]] Warnings FindRisks(const Config& config);

}  // namespace almanac::server
