// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Starts a data node on other ports than those that it advertises, so that its gateway can take
// those without privileges. The node's program and configuration stay as they are.
//
// Layer: gateway. A seccomp filter stops each bind() of the node, and a helper process changes the
// port in the call's argument. That needs Linux 5.5, and the right to trace one's own processes.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/error.h"

namespace almanac::gateway {

/// For each port that the program asks for, the port that it gets.
using PortChanges = std::map<std::uint16_t, std::uint16_t>;

/// Takes a list such as "8088=8087,8086=8085".
[[nodiscard]] Result<PortChanges> ParsePortChanges(const std::string& list);

/// Replaces this process by `command`, and returns only if that fails. The helper ends with the
/// process. Call it before any thread exists.
[[nodiscard]] Status ExecRebound(const PortChanges& changes, std::vector<std::string> command);

}  // namespace almanac::gateway
