// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "client/client_errors.h"

#include <array>
#include <memory>
#include <string>

namespace almanac {

std::string_view Name(ClientErrorCode code) {
  switch (code) {
    case ClientErrorCode::kInvalid:
      return "invalid";
    case ClientErrorCode::kUnauthorized:
      return "unauthorized";
    case ClientErrorCode::kNotFound:
      return "not_found";
    case ClientErrorCode::kExists:
      return "exists";
    case ClientErrorCode::kRejected:
      return "rejected";
    case ClientErrorCode::kClosed:
      return "closed";
    case ClientErrorCode::kInternal:
      return "internal";
    case ClientErrorCode::kUnavailable:
      return "unavailable";
    case ClientErrorCode::kTimeout:
      return "timeout";
    case ClientErrorCode::kNotYetVisible:
      return "not_yet_visible";
    case ClientErrorCode::kUnknownOutcome:
      return "unknown_outcome";
  }
  return "unknown";
}

struct BadExpectedAccess::Details {
  ClientError error;
  std::string text;
};

BadExpectedAccess::BadExpectedAccess(const ClientError& error)
    : details_(std::make_shared<const Details>(
          Details{error, std::string(Name(error.code)) + ": " + error.message})) {}

const ClientError& BadExpectedAccess::error() const noexcept { return details_->error; }

const char* BadExpectedAccess::what() const noexcept { return details_->text.c_str(); }

void BadExpectedAccess::Throw(const ClientError& error) { throw BadExpectedAccess(error); }

}  // namespace almanac

namespace almanac::client {
namespace {

struct Phrase {
  std::string_view text;
  bool is_prefix;
  ClientErrorCode code;
};

/// The protocol has texts only; what is not here is kRejected.
constexpr std::array kPhrases = {
    Phrase{"database not found: ", true, ClientErrorCode::kNotFound},
    Phrase{"retention policy not found: ", true, ClientErrorCode::kNotFound},
    Phrase{"shard group not found", false, ClientErrorCode::kNotFound},
    Phrase{"subscription not found", false, ClientErrorCode::kNotFound},
    Phrase{"user not found", false, ClientErrorCode::kNotFound},
    Phrase{"node not found", true, ClientErrorCode::kNotFound},
    Phrase{"node already exists", false, ClientErrorCode::kExists},
    Phrase{"retention policy already exists", false, ClientErrorCode::kExists},
    Phrase{"retention policy name already exists", false, ClientErrorCode::kExists},
    Phrase{"continuous query already exists", false, ClientErrorCode::kExists},
    Phrase{"subscription already exists", false, ClientErrorCode::kExists},
    Phrase{"user already exists", false, ClientErrorCode::kExists},
    // Of Raft, in the answers of the other implementation. The first two may still be committed.
    Phrase{"leadership lost while committing log", false, ClientErrorCode::kUnknownOutcome},
    Phrase{"raft is already shutdown", false, ClientErrorCode::kUnknownOutcome},
    Phrase{"leadership transfer in progress", false, ClientErrorCode::kUnavailable},
    Phrase{"timed out enqueuing operation", false, ClientErrorCode::kUnavailable},
    Phrase{"store not open", false, ClientErrorCode::kUnavailable},
};

}  // namespace

ClientErrorCode CodeFor(ErrorCode code) {
  switch (code) {
    case ErrorCode::kInvalid:
      return ClientErrorCode::kInvalid;
    case ErrorCode::kUnauthenticated:
    case ErrorCode::kDenied:
      return ClientErrorCode::kUnauthorized;
    case ErrorCode::kNotFound:
      return ClientErrorCode::kNotFound;
    case ErrorCode::kExists:
      return ClientErrorCode::kExists;
    case ErrorCode::kPrecondition:
    case ErrorCode::kRejected:
      return ClientErrorCode::kRejected;
    case ErrorCode::kClosed:
      return ClientErrorCode::kClosed;
    case ErrorCode::kCorrupt:
    case ErrorCode::kInternal:
      return ClientErrorCode::kInternal;
    case ErrorCode::kNotLeader:
    case ErrorCode::kUnavailable:
    case ErrorCode::kExhausted:
      return ClientErrorCode::kUnavailable;
    case ErrorCode::kTimeout:
      return ClientErrorCode::kTimeout;
    case ErrorCode::kUnknownOutcome:
      return ClientErrorCode::kUnknownOutcome;
  }
  return ClientErrorCode::kInternal;
}

ClientError ToClientError(const Error& error) {
  return ClientError{CodeFor(error.code), error.message};
}

ClientError Refusal(std::string text) {
  for (const Phrase& phrase : kPhrases) {
    const bool matches = phrase.is_prefix ? text.starts_with(phrase.text) : text == phrase.text;
    if (matches) return ClientError{phrase.code, std::move(text)};
  }
  return ClientError{ClientErrorCode::kRejected, std::move(text)};
}

}  // namespace almanac::client
