// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/auth/web_pages.h"

#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

namespace almanac::server {
namespace {

using Fields = std::vector<std::pair<std::string, std::string>>;

bool Passes(const Fields& fields, HostCheck check = HostCheck::kOfEverybody) {
  http::Headers headers;
  for (const auto& [name, value] : fields) headers.Set(name, value);
  const Status checked =
      CheckWebPage(headers, check, {"", "meta1", "Meta.example.com", "*.corp.example"});
  EXPECT_TRUE(checked || checked.error().code == ErrorCode::kDenied);
  return checked.has_value();
}

TEST(WebPages, OnlyThoseOfTheServiceItselfMayAsk) {
  EXPECT_TRUE(Passes({{"Host", "meta1:8084"}, {"Origin", "http://meta1:8084"}}));
  EXPECT_TRUE(Passes({{"Host", "meta1:8084"}, {"Origin", "https://META1:8084"}}));
  for (const char* origin : {"http://evil.com", "http://meta1:80", "null", "", "file://"}) {
    EXPECT_FALSE(Passes({{"Host", "meta1:8084"}, {"Origin", origin}})) << origin;
    EXPECT_FALSE(Passes({{"Host", "meta1:8084"}, {"Origin", origin}}, HostCheck::kNone)) << origin;
  }
}

TEST(WebPages, TheBrowsersWordCounts) {
  EXPECT_TRUE(Passes({{"Host", "localhost"}, {"Sec-Fetch-Site", "none"}}));
  EXPECT_TRUE(Passes({{"Host", "localhost"}, {"Sec-Fetch-Site", "same-origin"}}));
  EXPECT_FALSE(Passes({{"Host", "localhost"}, {"Sec-Fetch-Site", "same-site"}}));
  EXPECT_FALSE(Passes({{"Host", "localhost"}, {"Sec-Fetch-Site", "cross-site"}}));
}

TEST(WebPages, ANameThatWasMovedHereIsNotOurs) {
  for (const char* host : {"localhost", "LocalHost:8084", "127.0.0.1", "10.1.2.3:8084",
                           "[::1]:8084", "[::1]", "meta1", "META1:8084"}) {
    EXPECT_TRUE(Passes({{"Host", host}})) << host;
  }
  EXPECT_TRUE(Passes({})) << "no browser leaves it out";
  for (const char* host : {"rebind.evil.com", "rebind.evil.com:8084", "127.0.0.1.evil.com:8084",
                           "localhost.evil.com", "[meta1.evil.com]:1", ":8084", "[", "]"}) {
    EXPECT_FALSE(Passes({{"Host", host}})) << host;
  }
  const Fields page = {{"Host", "evil.com:8091"}, {"Origin", "http://evil.com:8091"}};
  EXPECT_FALSE(Passes(page, HostCheck::kOfPages));
  EXPECT_TRUE(Passes({{"Host", "any.name:8091"}}, HostCheck::kOfPages)) << "nodes have no Origin";
  const Fields reading = {{"Host", "evil.com:8091"}, {"Accept-Language", "en"}};
  EXPECT_FALSE(Passes(reading, HostCheck::kOfPages)) << "nor has a page that reads from its own";
}

TEST(WebPages, ServiceNamesAndListedNamesAreOurs) {
  for (const char* host : {"meta:8091", "meta.db.svc", "meta-0.meta.db.svc.cluster.local.:8091",
                           "meta.example.com.", "a.corp.example:443"}) {
    EXPECT_TRUE(Passes({{"Host", host}})) << host;
  }
  for (const char* host : {"svc.evil.com", "x.svc.cluster.local.evil.com", "evilcorp.example",
                           "corp.example", "ai."}) {
    EXPECT_FALSE(Passes({{"Host", host}})) << host;
  }
}

TEST(WebPages, AScriptIsNotAPage) {
  Fields fields = {{"Host", "meta.db:8091"}, {"Accept-Language", "*"}};
  EXPECT_FALSE(Passes(fields, HostCheck::kOfPages)) << "a page can set Accept-Language";
  fields.emplace_back("Sec-Fetch-Mode", "cors");
  EXPECT_TRUE(Passes(fields, HostCheck::kOfPages));
  fields.emplace_back("Sec-Fetch-Site", "same-origin");
  EXPECT_FALSE(Passes(fields, HostCheck::kOfPages));
}

TEST(WebPages, AnIngressMayReplaceTheHost) {
  const auto passes = [](const char* origin, const char* name, const char* value) {
    return Passes({{"Host", "meta.db.svc:8091"}, {"Origin", origin}, {name, value}});
  };
  EXPECT_TRUE(passes("https://meta.example.com", "X-Forwarded-Host", "meta.example.com"));
  EXPECT_TRUE(passes("https://meta.example.com", "Sec-Fetch-Site", "same-origin"));
  EXPECT_FALSE(passes("https://meta.example.com", "Sec-Fetch-Site", "cross-site"));
  EXPECT_FALSE(passes("https://meta.example.com:81", "X-Forwarded-Host", "meta.example.com"));
  EXPECT_FALSE(passes("https://evil.com", "X-Forwarded-Host", "evil.com"));
  EXPECT_FALSE(passes("https://evil.com", "Sec-Fetch-Site", "same-origin"));
}

TEST(WebPages, AnImageChangesNothing) {
  const auto may = [](const Fields& fields) {
    http::Headers headers;
    for (const auto& [name, value] : fields) headers.Set(name, value);
    return CheckChangeByGet(headers).has_value();
  };
  EXPECT_TRUE(may({{"User-Agent", "InfluxDB Cluster Client"}}));
  EXPECT_TRUE(may({{"Accept-Language", "en"}, {"Sec-Fetch-Site", "none"}})) << "typed in";
  EXPECT_FALSE(may({{"Accept-Language", "en"}}));
  EXPECT_FALSE(may({{"Accept-Language", "en"}, {"Sec-Fetch-Site", "cross-site"}}));
}

}  // namespace
}  // namespace almanac::server
