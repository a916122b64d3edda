// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "http/error_kind.h"

#include <gtest/gtest.h>

namespace almanac::http {
namespace {

TEST(ErrorKinds, TheHeaderDecidesWhateverTheText) {
  for (const ErrorKind kind : {ErrorKind::kStarting, ErrorKind::kNotDone, ErrorKind::kRemoved,
                               ErrorKind::kUnknownOutcome, ErrorKind::kNoAdminUser}) {
    Headers headers;
    headers.Set(kErrorKindHeader, HeaderValue(kind));
    EXPECT_EQ(ErrorKindOf(headers, "no leader"), kind);
    EXPECT_EQ(ErrorKindOf(headers, "any new wording"), kind);
  }
  Headers newer;
  newer.Set(kErrorKindHeader, "a-later-kind");
  EXPECT_EQ(ErrorKindOf(newer, "no leader"), ErrorKind::kOther);
}

TEST(ErrorKinds, ServersWithoutTheHeaderAreUnderstoodByTheirFixedTexts) {
  EXPECT_EQ(ErrorKindOf({}, "not open yet\n"), ErrorKind::kStarting);
  EXPECT_EQ(ErrorKindOf({}, "no leader"), ErrorKind::kNotDone);
  EXPECT_EQ(ErrorKindOf({}, "outcome unknown: no leader"), ErrorKind::kUnknownOutcome);
  EXPECT_EQ(ErrorKindOf({}, "must create admin user first"), ErrorKind::kNoAdminUser);
  EXPECT_EQ(ErrorKindOf({}, "node not found: no leader"), ErrorKind::kOther);
}

}  // namespace
}  // namespace almanac::http
