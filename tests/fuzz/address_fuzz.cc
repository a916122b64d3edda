// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Addresses that are dialled, listened at, redirected to, or put into URLs.
#include <string>
#include <string_view>

#include "base/check.h"
#include "base/os/socket.h"
#include "fuzz_target.h"
#include "http/url.h"

namespace almanac::fuzz {
void RunOne(std::string_view input) {
  (void)ParseHostPort(input);
  if (const auto address = http::ParseHostPort(input)) {
    CHECK(address->port != 0);
    const std::string written = http::FormatHostPort(*address);
    CHECK(written.find_first_of("/?#@ \t\r\n%") == std::string::npos, "breaks out of a URL");
    const auto again = http::ParseHostPort(written);
    CHECK(again.has_value() && *again == *address);
  }
  if (const auto redirect = http::ParseRedirect(input, "http")) {
    CHECK(http::ParseHostPort(redirect->address).has_value(), "a redirect to nowhere");
    CHECK(redirect->target.starts_with('/'));
  }
}

}  // namespace almanac::fuzz
