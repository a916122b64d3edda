// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include <map>
#include <string>

#include <gtest/gtest.h>

#include "server/api/api.h"

namespace almanac::server {
namespace {

// docs/http_api.md, "Who may ask". A route that is not named takes an authenticated caller.
TEST(Routes, TakeTheRightsOfTheDocumentation) {
  const std::map<std::string_view, Right> special = {
      {"/ping", Right::kNone},
      {"/live", Right::kNone},
      {"/ready", Right::kNone},
      {"/health", Right::kNone},
      {"/join", Right::kAddRemoveNode},
      {"/leave", Right::kAddRemoveNode},
      {"/transfer-leader", Right::kAdmin},
      {"/remove", Right::kAddRemoveNode},
      {"/remove-meta", Right::kAddRemoveNodeHere},
      {"/enlist", Right::kInternal},
      {"/readdress", Right::kInternal},
      {"/confirm-removal", Right::kInternal},
      {"/add-data", Right::kAdmin},
      {"/remove-data", Right::kAdmin},
      {"/update-data", Right::kAdmin},
      {"/copy-shard", Right::kAdmin},
      {"/remove-shard", Right::kAdmin},
      {"/truncate-shards", Right::kAdmin},
  };
  std::size_t found = 0;
  for (const Route& route : Routes()) {
    // The one path whose methods differ.
    if (route.path == "/role" && route.method == "POST") {
      EXPECT_EQ(route.right, Right::kAdmin);
      continue;
    }
    const auto expected = special.find(route.path);
    if (expected != special.end()) ++found;
    EXPECT_EQ(route.right, expected != special.end() ? expected->second : Right::kAuthenticated)
        << route.method << " " << route.path;
  }
  EXPECT_GE(found, special.size());
}

TEST(Routes, AreNamedOnce) {
  std::map<std::string, int> count;
  for (const Route& route : Routes()) {
    EXPECT_EQ(++count[std::string(route.method) + " " + std::string(route.path)], 1) << route.path;
  }
}

}  // namespace
}  // namespace almanac::server
