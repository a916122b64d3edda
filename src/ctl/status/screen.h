// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The response of GET /cluster-status as one screen of text.
//
// Layer: ctl.
#pragma once

#include <ostream>
#include <string>
#include <string_view>

#include <boost/json.hpp>

#include "ctl/status/advice.h"

namespace almanac::ctl {

/// "WARNING: text" as printable text. A "|" is escaped too: a monitor reads metrics after it.
[[nodiscard]] std::string VerdictLine(std::string_view verdict, std::string_view text);

struct ScreenOptions {
  bool lists_all = false;
  CommandAdapter adapt_command;
};

/// Accepts any object; a part that is missing is left out.
void PrintStatusScreen(const boost::json::object& status, const ScreenOptions& options,
                       std::ostream& out);

}  // namespace almanac::ctl
