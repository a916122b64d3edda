// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "http/dry_run.h"

#include <string>
#include <utility>

#include <gtest/gtest.h>

namespace almanac::http {
namespace {

Request PostOf(std::string query, std::string body = "", const char* type = "text/plain") {
  Request request;
  request.method = "POST";
  request.path = "/drain";
  request.raw_query = std::move(query);
  request.body = std::move(body);
  request.headers.Set("Content-Type", type);
  return request;
}

std::string OnePart(const std::string& name, const std::string& value) {
  return "--b\r\nContent-Disposition: form-data; name=\"" + name + "\"\r\n\r\n" + value +
         "\r\n--b--\r\n";
}

constexpr const char* kFormType = "application/x-www-form-urlencoded";
constexpr const char* kPartsType = "multipart/form-data; boundary=b";

TEST(DryRun, OnlyARouteWithAPlanAcceptsTheExactSpelling) {
  for (const Request& request :
       {PostOf("node=1&dry-run=true"), PostOf("", "dry-run=true", kFormType),
        PostOf("", OnePart("dry-run", "true"), kPartsType), PostOf("dry-run=true&dryRun=true")}) {
    EXPECT_TRUE(CheckDryRun(request, DryRunSupport::kParameter));
    EXPECT_FALSE(CheckDryRun(request, DryRunSupport::kNone));
  }
}

TEST(DryRun, EveryOtherSpellingIsRefused) {
  Request with_header = PostOf("");
  with_header.headers.Set("X-Dry-Run", "true");
  std::string many;
  for (int i = 0; i < 100; ++i) many += "p" + std::to_string(i) + "=1&";
  for (const Request& request : {PostOf("dry_run=true"),
                                 PostOf("dryRun=All"),
                                 PostOf("DRY-RUN=true"),
                                 PostOf("dry-run"),
                                 PostOf("--dry-run="),
                                 PostOf("dry%2Drun=1"),
                                 PostOf("dry+run=yes"),
                                 PostOf("ddryrun=1"),
                                 PostOf("a=1;dry-run=true"),
                                 PostOf("a=1?dry-run=true"),
                                 PostOf("dry-run=%zz"),
                                 PostOf("dry-run=false&dry-run=true"),
                                 PostOf(many + "dry-run=true"),
                                 PostOf("dry-run=true", "dry-run=false", kFormType),
                                 PostOf("", "dry-run=true"),
                                 PostOf("", R"({"dry-run": true})"),
                                 PostOf("", R"({"dry-run": true})", kFormType),
                                 PostOf("", R"({"dryRun": ["All"]})"),
                                 PostOf("", R"({"user": {"dry_run": 1}})"),
                                 PostOf("", R"({"dry\u002drun": "true"})"),
                                 PostOf("", "{dry-run: true}"),
                                 PostOf("", OnePart("dry_run", "true"), kPartsType),
                                 with_header}) {
    for (const DryRunSupport support : {DryRunSupport::kNone, DryRunSupport::kParameter}) {
      EXPECT_FALSE(CheckDryRun(request, support)) << request.raw_query << request.body;
    }
  }
}

TEST(DryRun, ValuesAndNamesOfDatabasesAskForNothing) {
  for (const Request& request :
       {PostOf("dry-run=false"), PostOf("dry_run=0"), PostOf("db=dry-run"),
        PostOf("", "addr=dry-run%3A8091", kFormType), PostOf("", R"({"dry-run": false})"),
        PostOf("", R"({"user": {"name": "dry-run", "password": "a&dry-run=true"}})"),
        PostOf("", R"({"user": {"permissions": {"dry_run": ["ReadData"]}}})")}) {
    EXPECT_TRUE(CheckDryRun(request, DryRunSupport::kNone)) << request.raw_query << request.body;
  }
  EXPECT_TRUE(CheckDryRun(PostOf("",
                                 "\x0a\x07"
                                 "dry-run"),
                          DryRunSupport::kNoneBinaryBody));
  EXPECT_FALSE(CheckDryRun(PostOf("dry-run=true"), DryRunSupport::kNoneBinaryBody));
}

}  // namespace
}  // namespace almanac::http
