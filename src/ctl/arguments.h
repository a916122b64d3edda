// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Checks of a command's arguments that need no request. The texts, and the order of the checks, are
// the reference's.
//
// Layer: ctl.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "ctl/command_flags.h"
#include "ctl/errors.h"

namespace almanac::ctl {

using Arguments = std::vector<std::string>;

// The default ports, for hints.
inline constexpr std::string_view kMetaPort = "8091";
inline constexpr std::string_view kRaftPort = "8089";
inline constexpr std::string_view kDataPort = "8088";

/// Requires one argument for each of `complaints`. The error is the complaint of the first missing
/// argument, or "unknown argument: x" for the first surplus one.
[[nodiscard]] CommandResult TakeArguments(const Arguments& arguments,
                                          const std::vector<std::string>& complaints);
/// Fails unless `address` is host:port or :port. The hint names `default_port`.
[[nodiscard]] CommandResult CheckAddress(const std::string& address, std::string_view default_port);
/// "unexpected extra arguments: [a b]"
[[nodiscard]] tl::unexpected<CommandError> ExtraArguments(const Arguments& arguments);

/// `earlier` if that is an error; otherwise CheckAddress() of the first `count` arguments.
[[nodiscard]] CommandResult ThenAddresses(CommandResult earlier, const Arguments& arguments,
                                          std::size_t count, std::string_view default_port);

// Values for Change::check.

[[nodiscard]] CommandResult CheckNoArguments(const Invocation& invocation,
                                             const CommandFlags& flags, const Arguments& arguments);
[[nodiscard]] CommandResult CheckOptionalMetaAddress(const Invocation& invocation,
                                                     const CommandFlags& flags,
                                                     const Arguments& arguments);

}  // namespace almanac::ctl
