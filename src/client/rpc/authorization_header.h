// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Who we are, as a header of every request.
//
// Layer: client.
#pragma once

#include <string>

#include "almanac/options.h"
#include "base/clock.h"

namespace almanac::client {

/// Immutable.
class AuthorizationHeader {
 public:
  /// `clock` outlives it.
  AuthorizationHeader(const Clock& clock, const AuthOptions& options);

  /// The value of Authorization, made anew for each request: tokens last minutes. Empty where there
  /// are no credentials.
  [[nodiscard]] std::string Value() const;

 private:
  const Clock& clock_;
  const std::string secret_;
  const std::string basic_;
};

}  // namespace almanac::client
