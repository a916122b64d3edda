// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Chooses one server from the list of -bind.
//
// Layer: ctl.
#pragma once

#include <chrono>
#include <string>
#include <string_view>
#include <vector>

#include "ctl/errors.h"

namespace almanac::ctl {

/// The delay that a frozen server adds to every command. It leaves ample time for a server's first
/// check of a password.
inline constexpr std::chrono::seconds kChoiceTimeout{3};

/// The comma-separated items of `list`, without the spaces around them. At least one, which may be
/// empty.
[[nodiscard]] std::vector<std::string> SplitServers(std::string_view list);

/// Chooses the cluster, and the server for the first request: the first listed one that knows a
/// leader, or else the first member, or else the first that responds. Fails if the list leads to
/// two clusters that both have a leader. A single server is not probed.
[[nodiscard]] CommandResult ChooseServer(Invocation& invocation);

/// The error for a chosen cluster without data nodes, if -bind also lists one without a leader:
/// that one is probably the real cluster. For commands whose success would hide its outage.
[[nodiscard]] CommandResult RefuseEmptyCluster(const Invocation& invocation);
/// The same, but it first asks whether the chosen cluster has a data node.
[[nodiscard]] CommandResult CheckChosenClusterIsUsed(Invocation& invocation);

}  // namespace almanac::ctl
