// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Errors by what the caller should do about them, and Result, which carries one across a layer
// boundary.
//
// Layer: base. Nothing here throws; foreign exceptions are caught where the foreign library is
// used.
#pragma once

#include <expected>
#include <string>
#include <string_view>
#include <utility>

namespace almanac {

/// What happened, in three families: *final* (asking again can't help), *did not happen* (safe to
/// try again, perhaps elsewhere) and *may have happened* (kUnknownOutcome: only a command id makes
/// a retry safe).
enum class ErrorCode {
  // Final.
  kInvalid,          ///< The request itself is wrong.
  kUnauthenticated,  ///< Who is asking could not be established.
  kDenied,           ///< The caller may not do this.
  kNotFound,
  kExists,
  kPrecondition,  ///< The state of the system does not allow it now.
  kRejected,      ///< The state machine ordered the command and answered with an error.
  kClosed,        ///< The object was stopped.
  kCorrupt,       ///< Stored or received bytes are not what was written.
  kInternal,      ///< A defect of ours, reported instead of hidden.
  // Certainly did not happen.
  kNotLeader,    ///< Ask the leader.
  kUnavailable,  ///< No leader, no connection, not open yet.
  kExhausted,    ///< A limit of base/limits.h was reached.
  kTimeout,      ///< The deadline passed before anything was sent or ordered.
  // May have happened.
  kUnknownOutcome,
};

/// The code's name as it stands in logs ("not_leader").
[[nodiscard]] std::string_view Name(ErrorCode code);

/// An error with a message for a person: lower case, no trailing stop, what and on which object,
/// and what helps.
struct [[nodiscard]] Error {
  ErrorCode code = ErrorCode::kInternal;
  std::string message;

  friend bool operator==(const Error&, const Error&) = default;
};

template <typename T>
using Result = std::expected<T, Error>;
using Status = Result<void>;

/// Builds the failed side of any Result.
[[nodiscard]] inline std::unexpected<Error> Fail(ErrorCode code, std::string message) {
  return std::unexpected<Error>(Error{code, std::move(message)});
}

/// The same error with "what: " put before its message; how a layer adds its context.
[[nodiscard]] inline std::unexpected<Error> Annotate(Error error, std::string_view what) {
  return std::unexpected<Error>(Error{error.code, std::string(what) + ": " + error.message});
}

}  // namespace almanac
