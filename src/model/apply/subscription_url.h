// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which subscription destinations are accepted.
//
// Layer: model. Pure.
#pragma once

#include <string_view>

namespace almanac::model {

/// Whether `url` is one of udp, http or https (in any case) with a port: digits of any number and
/// value.
///
/// The rule is what the open implementation's URL parser lets through, corner by corner, since
/// clients have such destinations stored: an empty host and an IPv6 zone pass, control characters
/// and bad %-escapes don't.
[[nodiscard]] bool IsSubscriptionUrl(std::string_view url);

}  // namespace almanac::model
