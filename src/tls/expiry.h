// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// When certificates stop being valid.
//
// Layer: tls.
#pragma once

#include <chrono>
#include <optional>
#include <string>

struct ssl_st;

namespace almanac::tls {

/// The earliest expiry among the certificates in a PEM file, because an expired intermediate fails
/// verification too. Empty if the file is unreadable or holds no certificate. Reads the disk.
[[nodiscard]] std::optional<std::chrono::sys_seconds> EarliestExpiry(const std::string& file);

/// The same among the certificates that a server has shown. `connection` may be null.
[[nodiscard]] std::optional<std::chrono::sys_seconds> EarliestPeerExpiry(const ssl_st* connection);

}  // namespace almanac::tls
