// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The operating system's limits on this process: the server works within them or exits with the
// reason.
//
// Layer: apps.
#pragma once

#include <cstddef>

#include "base/error.h"

namespace almanac::apps {

/// Turns a failed allocation or thread start into exit status 1 with a message. Call it first in
/// main().
void ExitWhenExhausted();

/// Raises the limit on open files, and makes `ulimit -f` look like a full disk.
void PrepareForLimits();

/// kExhausted if the limit on open files leaves no room for the log, the peers and some clients.
[[nodiscard]] Status CheckFileLimit();

/// Workers start on demand, so a low limit on threads would otherwise show only at the first join
/// or snapshot. Starts and ends one thread for each pool; kExhausted if that fails.
[[nodiscard]] Status CheckThreadLimit();

/// How many client connections fit beside the server's own files.
[[nodiscard]] std::size_t ConnectionsMax();

}  // namespace almanac::apps
