// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Asks a running cluster, Almanac's or the reference's, which owners lack their copies.
//
// Layer: ctl.
#pragma once

#include "backup/restore/present_owners.h"
#include "ctl/connection/current_metadata.h"

namespace almanac::ctl {

/// `live` was read before the call. The server waits up to 30 s for the data nodes. If it fails,
/// this warns and returns nothing, because an unknown copy is not absent.
[[nodiscard]] backup::AbsentCopies ReadAbsentCopies(Invocation& invocation,
                                                    const CurrentMetadata& live);

}  // namespace almanac::ctl
