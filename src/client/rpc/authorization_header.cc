// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "client/rpc/authorization_header.h"

#include "base/text/base64.h"
#include "credentials/token.h"

namespace almanac::client {
namespace {

std::string BasicValue(const AuthOptions& options) {
  if (options.username.empty()) return "";
  return "Basic " + Base64Encode(options.username + ":" + options.password, Base64::kStandard);
}

}  // namespace

AuthorizationHeader::AuthorizationHeader(const Clock& clock, const AuthOptions& options)
    : clock_(clock), secret_(options.internal_shared_secret), basic_(BasicValue(options)) {}

std::string AuthorizationHeader::Value() const {
  return secret_.empty() ? basic_ : credentials::InternalAuthorization(secret_, clock_.WallNow());
}

}  // namespace almanac::client
