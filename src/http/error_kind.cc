// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "http/error_kind.h"

#include <array>

namespace almanac::http {
namespace {

struct KindText {
  ErrorKind kind;
  std::string_view text;
};

constexpr std::array kHeaderValues = {
    KindText{ErrorKind::kStarting, "starting"},
    KindText{ErrorKind::kNotDone, "not-done"},
    KindText{ErrorKind::kUnknownOutcome, "unknown-outcome"},
    KindText{ErrorKind::kNoAdminUser, "no-admin-user"},
    KindText{ErrorKind::kRemoved, "removed"},
};

/// How the texts of servers without the header begin. Servers keep sending these beginnings,
/// because the reference's clients compare them.
constexpr std::array kFixedPrefixes = {
    KindText{ErrorKind::kStarting, "not open yet"},
    KindText{ErrorKind::kUnknownOutcome, "outcome unknown"},
    KindText{ErrorKind::kNotDone, "no leader"},
    KindText{ErrorKind::kNotDone, "server closed"},
    KindText{ErrorKind::kNotDone, "not for this server"},
    KindText{ErrorKind::kNoAdminUser, "must create admin user first"},
    KindText{ErrorKind::kRemoved, "Removed meta node from raft cluster"},
};

}  // namespace

std::string_view HeaderValue(ErrorKind kind) {
  for (const KindText& value : kHeaderValues) {
    if (value.kind == kind) return value.text;
  }
  return {};
}

ErrorKind ErrorKindOf(const Headers& headers, std::string_view text) {
  if (const auto named = headers.Get(kErrorKindHeader)) {
    for (const KindText& value : kHeaderValues) {
      if (value.text == *named) return value.kind;
    }
    return ErrorKind::kOther;
  }
  for (const KindText& prefix : kFixedPrefixes) {
    if (text.starts_with(prefix.text)) return prefix.kind;
  }
  return ErrorKind::kOther;
}

}  // namespace almanac::http
