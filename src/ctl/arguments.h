// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Checks of a command's arguments that need no request to a server. The messages and the order of
// the checks match those of the reference, chengshiwen/influxdb-cluster.
//
// Layer: ctl.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "ctl/command_line/command_flags.h"
#include "ctl/errors.h"

namespace almanac::ctl {

using Arguments = std::vector<std::string>;

// The default ports, for hints.
inline constexpr std::string_view kMetaPort = "8091";
inline constexpr std::string_view kRaftPort = "8089";
inline constexpr std::string_view kDataPort = "8088";

/// Requires exactly one argument for each entry of `complaints`, which is the error message if that
/// argument is missing. A surplus argument gives the error "unknown argument: x".
[[nodiscard]] CommandResult TakeArguments(const Arguments& arguments,
                                          const std::vector<std::string>& complaints);
/// Fails unless `address` is host:port or :port. The hint names `default_port`.
[[nodiscard]] CommandResult CheckAddress(const std::string& address, std::string_view default_port);
/// Returns the error "unexpected extra arguments: [a b]".
[[nodiscard]] std::unexpected<CommandError> ExtraArguments(const Arguments& arguments);

/// Returns `earlier` if it is an error. Otherwise runs CheckAddress() on the first `count`
/// arguments.
[[nodiscard]] CommandResult ThenAddresses(CommandResult earlier, const Arguments& arguments,
                                          std::size_t count, std::string_view default_port);

// These two functions can be used as Change::check.

[[nodiscard]] CommandResult CheckNoArguments(const Invocation& invocation,
                                             const CommandFlags& flags, const Arguments& arguments);
[[nodiscard]] CommandResult CheckOptionalMetaAddress(const Invocation& invocation,
                                                     const CommandFlags& flags,
                                                     const Arguments& arguments);

}  // namespace almanac::ctl
