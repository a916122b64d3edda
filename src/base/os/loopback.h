// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Addresses that only this machine can reach.
//
// Layer: base.
#pragma once

#include <span>
#include <string>
#include <string_view>

namespace almanac {

/// localhost, 127.0.0.0/8 and ::1, the latter also in brackets. Any other name may lead anywhere.
[[nodiscard]] bool IsLoopbackHost(std::string_view host);

/// Which of `known`, "host:port" each, is meant by `address`; empty: none. All loopback hosts count
/// as one, unless several of them are known with that port: then only the very same text is meant.
[[nodiscard]] std::string FindAddress(std::span<const std::string> known, std::string_view address);

}  // namespace almanac
