// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Detects a request for a dry run in any spelling, so that no route mistakes it for an order.
//
// Layer: http. Pure.
#pragma once

#include "base/error.h"
#include "http/message.h"

namespace almanac::http {

enum class DryRunSupport {
  kNone,
  kNoneBinaryBody,  ///< The body holds the user's bytes and is not searched.
  kParameter,       ///< The route responds to `dry-run=true` with a plan.
};

/// kInvalid if the request asks for a dry run that its route would not perform.
///
/// A request asks for one with a query parameter, form field, JSON key or header whose name
/// contains "dryrun", ignoring case and punctuation, unless the value is false, 0, no, off or null.
/// The search includes what the routes' own parser drops: repeated and malformed pairs, and bodies
/// of another Content-Type.
[[nodiscard]] Status CheckDryRun(const Request& request, DryRunSupport support);

}  // namespace almanac::http
