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

/// The earliest expiry among the certificates that a client needs to verify the first one in a PEM
/// file, with the system's authorities and those in `ca_file`. If that verification fails, every
/// certificate in the file counts. Empty if the file is unreadable or holds none. Reads the disk.
[[nodiscard]] std::optional<std::chrono::sys_seconds> EarliestExpiry(
    const std::string& file, const std::string& ca_file = "");

/// The earliest expiry in the server's verified chain, or else that of its own certificate. A
/// server can send further certificates that no client needs. `connection` may be null.
[[nodiscard]] std::optional<std::chrono::sys_seconds> EarliestPeerExpiry(const ssl_st* connection);

}  // namespace almanac::tls
