// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Tells a fault of the name server from a name that does not exist.
//
// Layer: base. Blocking: for worker threads.
#pragma once

#include <string>
#include <vector>

namespace almanac {

/// Whether the lookup of the host in HOST:PORT fails temporarily, or takes more than a second.
///
/// systemd-resolved reports an unknown name without a dot as a temporary failure. Such a name
/// therefore counts as unknown if a name in `others` resolves within the same second. The names of
/// this host, such as that in `own_address`, prove nothing, because they need no name server.
[[nodiscard]] bool IsDnsFailing(const std::string& own_address, const std::string& address,
                                const std::vector<std::string>& others);

}  // namespace almanac
