// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Builds requests that are signed with AWS Signature Version 4. libcurl 7.88 has a signer, but it
// neither sorts the query nor sends the payload's hash.
//
// Layer: s3. Pure functions.
#pragma once

#include <map>
#include <string>

#include "base/clock.h"
#include "http/client/client.h"
#include "s3/settings.h"

namespace almanac::s3 {

struct Request {
  std::string method = "GET";
  std::string key = {};  ///< Empty for a request to the bucket itself.
  std::map<std::string, std::string> query = {};
  std::map<std::string, std::string> headers = {};  ///< The names are in lower case.
};

/// The caller must still set the deadline. A body gets a Content-MD5 header, because some servers
/// do not check its SHA-256.
[[nodiscard]] http::ClientRequest Sign(const Settings& settings, Request request, std::string body,
                                       WallTime now);

}  // namespace almanac::s3
