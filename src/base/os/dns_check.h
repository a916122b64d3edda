// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Tells a fault of the name server from a name that does not exist.
//
// Layer: base. Blocking: for worker threads.
#pragma once

#include <string>

namespace almanac {

/// Whether the lookup of the host in HOST:PORT fails temporarily, or takes more than a second.
[[nodiscard]] bool IsDnsFailing(const std::string& address);

}  // namespace almanac
