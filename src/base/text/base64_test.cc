// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/text/base64.h"

#include <gtest/gtest.h>

#include "base/random.h"

namespace almanac {
namespace {

TEST(Base64, WritesTheVectorsOfTheStandard) {
  const std::pair<std::string_view, std::string_view> vectors[] = {{"", ""},
                                                                   {"f", "Zg=="},
                                                                   {"fo", "Zm8="},
                                                                   {"foo", "Zm9v"},
                                                                   {"foob", "Zm9vYg=="},
                                                                   {"fooba", "Zm9vYmE="},
                                                                   {"foobar", "Zm9vYmFy"}};
  for (const auto& [bytes, text] : vectors) {
    EXPECT_EQ(Base64Encode(bytes, Base64::kStandard), text);
    EXPECT_EQ(Base64Decode(text, Base64::kStandard), std::string(bytes));
  }
  EXPECT_EQ(Base64Encode("\xfb\xff", Base64::kStandard), "+/8=");
  EXPECT_EQ(Base64Encode("\xfb\xff", Base64::kUrl), "-_8");
}

TEST(Base64, AnyBytesGoThereAndBack) {
  SeededRandom random(1);
  for (int i = 0; i < 1000; ++i) {
    std::string bytes(random.Below(40), '\0');
    for (char& c : bytes) c = static_cast<char>(random.Below(256));
    for (const Base64 alphabet : {Base64::kStandard, Base64::kUrl}) {
      EXPECT_EQ(Base64Decode(Base64Encode(bytes, alphabet), alphabet), bytes);
    }
  }
}

TEST(Base64, TakesNothingElse) {
  for (const char* text : {"Zg", "Zg=", "Zg===", "Z", "=", "====", "Zm9v=", "Zm 9v", "Zm9v\n",
                           "!!!", "Zg==Zg==", "-_8=", "Z=g="}) {
    EXPECT_FALSE(Base64Decode(text, Base64::kStandard).has_value()) << text;
  }
  for (const char* text : {"Zg==", "Z", "+/8", "Zm9vZ", "a b"}) {
    EXPECT_FALSE(Base64Decode(text, Base64::kUrl).has_value()) << text;
  }
}

}  // namespace
}  // namespace almanac
