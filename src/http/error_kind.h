// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The machine-readable meaning of an error response, so that callers do not depend on its wording.
//
// Layer: http.
#pragma once

#include <cstdint>
#include <string_view>

#include "http/message.h"

namespace almanac::http {

inline constexpr std::string_view kErrorKindHeader = "Almanac-Error";

enum class ErrorKind : std::uint8_t {
  kOther,           ///< Only the status is known.
  kStarting,        ///< The server is starting, and did nothing. Retry on the same server.
  kNotDone,         ///< The server did nothing. Retry on any server.
  kUnknownOutcome,  ///< The change may have been made, or may still be made.
  kNoAdminUser,     ///< Authentication is on, and the server has no admin user yet.
  kRemoved,         ///< The node was removed from the cluster, but kept its files.
};

/// The value of kErrorKindHeader; empty for kOther.
[[nodiscard]] std::string_view HeaderValue(ErrorKind kind);

/// The kind that the header names. The reference and the first Almanac release send no header, so
/// their fixed texts are recognized instead; `text` is the error text of the response.
[[nodiscard]] ErrorKind ErrorKindOf(const Headers& headers, std::string_view text);

}  // namespace almanac::http
