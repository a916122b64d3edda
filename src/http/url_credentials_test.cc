// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "http/url_credentials.h"

#include <gtest/gtest.h>

namespace almanac::http {
namespace {

TEST(HideCredentials, HidesUserAndQueryAndShowsWhereItLeads) {
  EXPECT_EQ(HideCredentials("udp://host:9092"), "udp://host:9092");
  EXPECT_EQ(HideCredentials("http://joe:to@ken@host:9092/x"), "http://...@host:9092/x");
  EXPECT_EQ(HideCredentials("http://host:9092/x?u=joe&p=token"), "http://host:9092/x?...");
}

// By the grammar, host and port end at the first of "/?#", so that these destinations are accepted.
TEST(HideCredentials, HidesAPasswordThatWasNotEscaped) {
  for (const char* url : {"http://joe:1/token@host:9092", "http://joe:1#token@host:9092",
                          "http://joe:1/to?ken@host:9092", "http://joe@corp:1/token@host:9092"}) {
    EXPECT_EQ(HideCredentials(url), "http://...") << url;
  }
}

}  // namespace
}  // namespace almanac::http
