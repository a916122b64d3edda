// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "http/url_credentials.h"

#include <gtest/gtest.h>

namespace almanac::http {
namespace {

TEST(HideCredentials, HidesUserAndQueryAndShowsWhereItLeads) {
  EXPECT_EQ(HideCredentials("udp://host:9092"), "udp://host:9092");
  EXPECT_EQ(HideCredentials("http://joe:to@ken@host:9092/x@y"), "http://...@host:9092/x@y");
  EXPECT_EQ(HideCredentials("http://host:9092/x?u=joe@there&p=token"), "http://host:9092/x?...");
}

// By the grammar "joe:1" is host and port here, so that such a destination is accepted.
TEST(HideCredentials, HidesAPasswordWhoseSlashOrHashWasNotEscaped) {
  EXPECT_EQ(HideCredentials("http://joe:1/token@host:9092"), "http://...@host:9092");
  EXPECT_EQ(HideCredentials("http://joe:1#token@host:9092?p=token"), "http://...@host:9092?...");
}

}  // namespace
}  // namespace almanac::http
