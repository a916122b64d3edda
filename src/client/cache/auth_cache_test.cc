// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "client/cache/auth_cache.h"

#include <gtest/gtest.h>

namespace almanac::client {
namespace {

model::Cluster ClusterWith(std::vector<model::User> users) {
  model::PublicState state;
  state.users = model::Users::FromVector(std::move(users));
  return model::Cluster(std::move(state), model::PrivateState{});
}

model::User UserNamed(std::string name, std::string hash) {
  model::User user;
  user.name = std::move(name);
  user.hash = std::move(hash);
  return user;
}

TEST(AuthCache, KnowsARightPasswordForTheHashItWasCheckedWith) {
  SeededRandom random(1);
  AuthCache cache(random);
  cache.Remember("u", "hash1", "secret");
  EXPECT_TRUE(cache.Knows("u", "hash1", "secret"));
  EXPECT_FALSE(cache.Knows("u", "hash1", "Secret"));
  EXPECT_FALSE(cache.Knows("u", "hash1", ""));
  EXPECT_FALSE(cache.Knows("u", "hash2", "secret"));
  EXPECT_FALSE(cache.Knows("v", "hash1", "secret"));
}

TEST(AuthCache, M05_DropsChangedUsersOnly) {
  SeededRandom random(1);
  AuthCache cache(random);
  for (const char* name : {"same", "changed", "gone"}) cache.Remember(name, "hash", "p");
  cache.DropChanged(2, ClusterWith({UserNamed("same", "hash"), UserNamed("changed", "other")}));
  EXPECT_EQ(cache.size(), 1U);
  EXPECT_TRUE(cache.Knows("same", "hash", "p"));
}

TEST(AuthCache, IsBounded) {
  SeededRandom random(1);
  AuthCache cache(random);
  cache.Remember("first", "h", "p");
  for (std::size_t i = 0; i < AuthCache::kEntriesMax; ++i) {
    cache.Remember("u" + std::to_string(i), "h", "p");
    EXPECT_TRUE(cache.Knows("first", "h", "p"));
  }
  EXPECT_EQ(cache.size(), AuthCache::kEntriesMax);
  EXPECT_FALSE(cache.Knows("u0", "h", "p"));
}

}  // namespace
}  // namespace almanac::client
