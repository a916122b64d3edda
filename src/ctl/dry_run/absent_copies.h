// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Asks a running cluster, Almanac's or the reference's, which owners lack their copies.
//
// Layer: ctl.
#pragma once

#include "ctl/current_metadata.h"
#include "ctl/dry_run/present_owners.h"

namespace almanac::ctl {

/// `live` was read before the call. The server waits up to 30 s for the data nodes. If it fails,
/// this warns and returns nothing, because an unknown copy is not absent.
[[nodiscard]] AbsentCopies ReadAbsentCopies(Invocation& invocation, const CurrentMetadata& live);

}  // namespace almanac::ctl
