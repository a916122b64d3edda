// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "http/date.h"

#include <gtest/gtest.h>

namespace almanac::http {
namespace {

TEST(DateOffset, ReadsOnlyTheStandardForm) {
  const auto offset = [](const char* text) {
    Headers headers;
    headers.Set("Date", text);
    return DateOffset(headers, WallTime{784887151'500'000'000});
  };
  EXPECT_EQ(offset("Tue, 15 Nov 1994 08:18:31 GMT"), Duration(std::chrono::minutes(6)));
  EXPECT_EQ(offset("Thu, 15 Sep 1994 08:12:31 GMT"), Duration(std::chrono::days(-61)));
  EXPECT_EQ(offset("Fri, 31 Dec 9999 08:12:31 GMT"), Duration(std::chrono::years(100)));
  for (const char* text :
       {"", "now", "Tue, 15 ovD 1994 08:12:31 GMT", "Tue, 15 Nov 1994 08:1x:31 GMT"}) {
    EXPECT_FALSE(offset(text)) << text;
  }
}

}  // namespace
}  // namespace almanac::http
