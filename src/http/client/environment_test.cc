// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "http/client/environment.h"

#include <gtest/gtest.h>

namespace almanac::http {
namespace {

bool IsDirect(const std::string& no_proxy, const std::string& host) {
  return ChooseProxy({"plain:1", "secure:1", no_proxy}, false, {host, 8091}).empty();
}

TEST(ChooseProxy, FollowsTheSchemeAndSkipsLoopback) {
  EXPECT_EQ(ChooseProxy({"plain:1", "secure:1", ""}, false, {"meta", 8091}), "plain:1");
  EXPECT_EQ(ChooseProxy({"plain:1", "secure:1", ""}, true, {"meta", 8091}), "secure:1");
  EXPECT_EQ(ChooseProxy({"plain:1", "", ""}, true, {"meta", 8091}), "");
  for (const char* host : {"localhost", "127.0.0.2", "[::1]"}) EXPECT_TRUE(IsDirect("", host));
}

TEST(ChooseProxy, NoProxyFollowsTheRulesOfGo) {
  for (const char* list : {"*", "a.svc", "x, SVC", ".svc", "*.svc", "a.svc:8091"}) {
    EXPECT_TRUE(IsDirect(list, "a.svc")) << list;
  }
  for (const char* list : {"", ",", "vc", ".a.svc", "a.svc:80", "10.0.0.0/0"}) {
    EXPECT_FALSE(IsDirect(list, "a.svc")) << list;
  }
  for (const char* list : {"10.1.2.3", "10.1.2.3:8091", "10.0.0.0/15"}) {
    EXPECT_TRUE(IsDirect(list, "10.1.2.3")) << list;
  }
  for (const char* list : {"2.3", "10.0.0.0/16", "10.0.0.0/33", "10.0.0.0/", "::/0"}) {
    EXPECT_FALSE(IsDirect(list, "10.1.2.3")) << list;
  }
  for (const char* list : {"fd00:0::1", "[fd00::1]:8091", "fd00::/8"}) {
    EXPECT_TRUE(IsDirect(list, "[fd00::1]")) << list;
  }
}

}  // namespace
}  // namespace almanac::http
