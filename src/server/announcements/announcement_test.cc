// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/announcements/announcement.h"

#include <gtest/gtest.h>

#include "base/limits.h"

namespace almanac::server {
namespace {

Announcement Sample(std::string tcp) {
  Announcement out;
  out.tcp_address = std::move(tcp);
  out.http_address = "d:8086";
  out.http_scheme = "http";
  out.time = WallTime{1'500'000'000'000'000'000};
  out.node_type = "data";
  out.status = "joined";
  out.version = "1 <2>";
  return out;
}

TEST(AnnounceRequest, IsWrittenAsTheProtocolHasIt) {
  AnnounceRequest request{Sample("m:8089"), {}};
  request.own.time.reset();
  EXPECT_EQ(FormatAnnounceRequest(request),
            R"({"tcpAddr":"m:8089","httpAddr":"d:8086","httpScheme":"http",)"
            R"("time":"0001-01-01T00:00:00Z","nodeType":"data","status":"joined",)"
            R"("context":null,"version":"1 <2>"})");
  request.heard.push_back(Sample("d:8088"));
  const auto again = ParseAnnounceRequest(FormatAnnounceRequest(request));
  ASSERT_TRUE(again) << again.error().message;
  EXPECT_EQ(again->own, request.own);
  EXPECT_EQ(again->heard, request.heard);
}

TEST(AnnounceRequest, IsReadAsGoReadsIt) {
  const auto request = ParseAnnounceRequest(
      R"({"TCPADDR":"d:8088","Version":"v","extra":[1],"status":null,"time":null} rest)");
  ASSERT_TRUE(request) << request.error().message;
  EXPECT_EQ(request->own.tcp_address, "d:8088");
  EXPECT_EQ(request->own.version, "v");
  EXPECT_FALSE(request->own.time);
  EXPECT_TRUE(ParseAnnounceRequest("null"));
  for (const char* bad :
       {"", "{", "[]", "x", "5", R"({"tcpAddr":5})", R"({"time":"yesterday"})", R"({"time":""})",
        R"({"time":7})", R"({"context":"x"})", R"({"context":[]})"}) {
    EXPECT_FALSE(ParseAnnounceRequest(bad)) << bad;
  }
}

TEST(AnnounceRequest, GossipThatIsNoneIsIgnored) {
  for (const char* context : {"null", "{}", R"({"gossip":5})", R"({"gossip":{"a":5}})",
                              R"({"gossip":{"a":{"tcpAddr":"a"},"b":{"version":1}}})"}) {
    const auto request =
        ParseAnnounceRequest(std::string(R"({"tcpAddr":"d:1","context":)") + context + "}");
    ASSERT_TRUE(request) << context;
    EXPECT_TRUE(request->heard.empty()) << context;
  }
}

TEST(AnnounceRequest, EverythingHasABound) {
  const std::string long_text(limits::kAnnouncementTextBytesMax + 1, 'x');
  EXPECT_FALSE(ParseAnnounceRequest(R"({"version":")" + long_text + "\"}"));
  std::string gossip;
  AnnounceRequest large{Sample("m:1"), {}};
  for (std::size_t i = 0; i <= limits::kAnnouncementsMax; ++i) {
    gossip += (i == 0 ? "\"" : ",\"") + std::to_string(i) + "\":{}";
    large.heard.push_back(Sample(std::to_string(i)));
    large.heard.back().version = long_text;
  }
  EXPECT_FALSE(ParseAnnounceRequest(R"({"context":{"gossip":{)" + gossip + "}}}"));
  EXPECT_LT(FormatAnnounceRequest(large).size(), limits::kGossipBytesMax + 1024);
}

}  // namespace
}  // namespace almanac::server
