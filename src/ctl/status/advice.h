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

/// Turns a command of the server's into the one to print.
using CommandAdapter = std::function<std::string(const std::string&)>;

/// The next step, without the commands where the server states them separately.
[[nodiscard]] std::string AdviceOf(const boost::json::object& reason);

/// Prints the ordinary commands and then, set apart and with what they lose, the dangerous ones: at
/// most `limit` of each. A command is neither wrapped nor cut, so that it can be copied.
void PrintCommands(const boost::json::object& reason, const CommandAdapter& adapt,
                   std::size_t limit, std::ostream& out);

/// The line that stands for what `status` leaves out.
[[nodiscard]] std::string MoreText(std::size_t count);

}  // namespace almanac::ctl
