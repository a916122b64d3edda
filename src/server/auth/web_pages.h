// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Whether a request was made by a web page of somebody else, through the browser of a person who
// can reach this server.
//
// Layer: server/auth.
#pragma once

#include <string>
#include <vector>

#include "base/error.h"
#include "http/message.h"

namespace almanac::server {

enum class HostCheck {
  kNone,     ///< Credentials tell who asks; a page that has moved its name here has none.
  kOfPages,  ///< Where a browser asks: nodes may reach this server by any name.
  kOfEverybody,
};

/// kDenied with the reason: an Origin that is not the service itself, a browser's word that another
/// site asks, or a Host by which nobody calls this server: neither an address, nor a Service name,
/// nor one of `names`. The latter is how a page gets around the rest: its own name leads here then.
[[nodiscard]] Status CheckWebPage(const http::Headers& headers, HostCheck check,
                                  const std::vector<std::string>& names);

/// kDenied where a browser asks for a change by GET, unless it says that no other site wants it: an
/// image in any page is such a request.
[[nodiscard]] Status CheckChangeByGet(const http::Headers& headers);

}  // namespace almanac::server
