// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/go/go_flags.h"

#include <gtest/gtest.h>

namespace almanac {
namespace {

struct GoFlagsTest : ::testing::Test {
  GoFlagsTest() { flags.String("bind", &bind).Bool("y", &yes).DurationValue("exp", &expires); }
  Status Parse(std::vector<std::string> arguments) {
    at = 0;
    return flags.Parse(arguments, &at);
  }
  std::string bind = "default";
  bool yes = false;
  Duration expires{};
  GoFlags flags;
  std::size_t at = 0;
};

TEST_F(GoFlagsTest, TakesBothDashesAndBothForms) {
  ASSERT_TRUE(Parse({"-bind", "a:1", "--y", "-exp=1m"}));
  EXPECT_EQ(bind, "a:1");
  EXPECT_TRUE(yes);
  EXPECT_EQ(expires, std::chrono::minutes(1));
  EXPECT_EQ(at, 4U);
}

TEST_F(GoFlagsTest, StopsAtTheFirstArgument) {
  ASSERT_TRUE(Parse({"-y", "show", "-bind", "x"}));
  EXPECT_EQ(at, 1U);
  EXPECT_EQ(bind, "default");
  ASSERT_TRUE(Parse({"--", "-y"}));
  EXPECT_EQ(at, 1U);
}

TEST_F(GoFlagsTest, RefusesWithGosTexts) {
  EXPECT_EQ(Parse({"-nope"}).error().message, "flag provided but not defined: -nope");
  EXPECT_EQ(Parse({"-bind"}).error().message, "flag needs an argument: -bind");
  EXPECT_EQ(Parse({"-y=maybe"}).error().message,
            "invalid boolean value \"maybe\" for -y: parse error");
  EXPECT_EQ(Parse({"-exp", "x"}).error().message, "invalid value \"x\" for flag -exp: parse error");
  EXPECT_EQ(Parse({"-h"}).error().message, "flag: help requested");
  EXPECT_EQ(Parse({"---x"}).error().message, "bad flag syntax: ---x");
}

TEST_F(GoFlagsTest, NamesWhatWasGivenAndWhatIsWrong) {
  const auto named = [&](const std::vector<std::string>& arguments) {
    std::vector<std::string> out;
    at = 0;
    static_cast<void>(flags.Parse(arguments, &at, &out));
    return out;
  };
  using Names = std::vector<std::string>;
  EXPECT_EQ(named({"-y=false", "--bind", "a", "show", "-exp", "1s"}), (Names{"y", "bind"}));
  EXPECT_EQ(named({"-y", "-exp", "soon"}), (Names{"y", "exp"}));
  EXPECT_EQ(named({"-y", "-bind"}), (Names{"y", "bind"}));
  EXPECT_EQ(named({"-y", "-nope"}), Names{"y"});
}

}  // namespace
}  // namespace almanac
