// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/http_address.h"

#include <gtest/gtest.h>

namespace almanac::datanode {
namespace {

TEST(HttpAddressTest, ALoopbackAddressTakesTheHostOfTheTcpAddress) {
  for (const char* http :
       {"127.0.0.1:8086", "127.0.1.1:8086", "localhost:8086", "[::1]:8086", ":8086"}) {
    EXPECT_EQ(RemoteHttpAddress({"data1:8088", http}), "data1:8086");
    EXPECT_EQ(RemoteHttpAddress({"[2001:db8::1]:8088", http}), "[2001:db8::1]:8086");
    EXPECT_EQ(RemoteHttpAddress({"127.0.0.2:8088", http}), http);
    EXPECT_EQ(RemoteHttpAddress({"", http}), http);
  }
  for (const char* http : {"public:8086", "localhost", ""}) {
    EXPECT_EQ(RemoteHttpAddress({"data1:8088", http}), http);
  }
}

TEST(HttpAddressTest, OnlyAnAddressOfThisMachineIsOnThisHost) {
  EXPECT_TRUE(IsOnThisHost("127.0.1.1:8088"));
  EXPECT_FALSE(IsOnThisHost("[2001:db8::1]:8088"));
  EXPECT_FALSE(IsOnThisHost(""));
}

}  // namespace
}  // namespace almanac::datanode
