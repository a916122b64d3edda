// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include <string>
#include <utility>
#include <variant>

#include <gtest/gtest.h>

#include "almanac/error.h"

namespace almanac {
namespace {

TEST(ClientErrors, ReadingAMissingValueThrowsTheError) {
  const ClientError error{ClientErrorCode::kNotFound, "user not found"};
  Expected<std::string> failed(error);
  EXPECT_THROW((void)failed.value(), std::bad_variant_access);
  EXPECT_THROW((void)std::as_const(failed)->size(), BadExpectedAccess);
  EXPECT_THROW(Expected<void>(error).value(), BadExpectedAccess);
  EXPECT_NO_THROW(Expected<void>().value());
  try {
    ADD_FAILURE() << *Expected<std::string>(error);
  } catch (const BadExpectedAccess& thrown) {
    EXPECT_EQ(thrown.error(), error);
    EXPECT_STREQ(thrown.what(), "not_found: user not found");
  }
}

}  // namespace
}  // namespace almanac
