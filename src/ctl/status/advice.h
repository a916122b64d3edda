// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The advice and the commands of one reason or cause, as `status` and `health` print them.
//
// Layer: ctl.
#pragma once

#include <cstddef>
#include <functional>
#include <ostream>
#include <string>

#include <boost/json.hpp>

namespace almanac::ctl {

/// Adapts a command that the server advises for printing, for example by adding connection flags.
using CommandAdapter = std::function<std::string(const std::string&)>;

/// Returns the next step. It contains no commands.
[[nodiscard]] std::string AdviceOf(const boost::json::object& reason);

/// Prints the suggested commands: first the safe ones, then the dangerous ones with the loss that
/// they cause, at most `limit` of each. Commands are not wrapped or cut, so they can be copied.
void PrintCommands(const boost::json::object& reason, const CommandAdapter& adapt,
                   std::size_t limit, std::ostream& out);

/// Returns the line that replaces `count` items which `status` leaves out.
[[nodiscard]] std::string MoreText(std::size_t count);

}  // namespace almanac::ctl
