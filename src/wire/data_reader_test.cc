// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Whatever a DataReader has read before, it gives what DecodeData gives.
//
// Layer: wire, test.
#include "wire/data_reader.h"

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.h"
#include "model/apply/apply.h"
#include "model/apply/retention_rules.h"
#include "testing/kits/random_commands.h"
#include "wire/data_codec.h"

namespace almanac::wire {
namespace {

::testing::AssertionResult ReadsAsDecoded(DataReader& reader, const std::string& bytes) {
  const auto expected = DecodeData(bytes);
  const auto found = reader.Read(bytes);
  if (expected.has_value() != found.has_value()) {
    return ::testing::AssertionFailure() << "one of the two fails";
  }
  if (!expected) {
    if (expected.error().message == found.error().message) return ::testing::AssertionSuccess();
    return ::testing::AssertionFailure() << found.error().message;
  }
  if (found->databases.digest() != expected->databases.digest() ||
      found->users.digest() != expected->users.digest() ||
      EncodeData(*found) != EncodeData(*expected)) {
    return ::testing::AssertionFailure() << "another state";
  }
  return ::testing::AssertionSuccess();
}

/// Some versions of one life, each a few commands after the one before.
std::vector<std::string> VersionsOf(std::uint64_t seed) {
  model::RandomCommands random(seed);
  auto cluster = model::BootstrapCluster(model::GroupId{1}, "m1:8091", "m1:8089");
  model::EntryContext context;
  std::vector<std::string> versions;
  for (int i = 0; i < 600; ++i) {
    context.log_index = context.log_index.Next();
    context.cluster_time += 1'000'000;
    cluster = model::Apply(cluster, random.Next(), context).next;
    if (i % 3 == 0) versions.push_back(EncodeData(*cluster));
  }
  return versions;
}

TEST(DataReader, ReadsVersionsInAnyOrder) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    const std::vector<std::string> versions = VersionsOf(seed);
    SeededRandom random(seed);
    DataReader reader;
    for (std::size_t i = 0; i < versions.size(); ++i) {
      ASSERT_TRUE(ReadsAsDecoded(reader, versions[i])) << "seed " << seed << " version " << i;
      if (!random.Chance(0.2)) continue;
      const std::size_t other = random.Below(versions.size());
      ASSERT_TRUE(ReadsAsDecoded(reader, versions[other]))
          << "seed " << seed << " version " << other << " after " << i;
    }
  }
}

TEST(DataReader, RefusesWhatIsDamagedAndGoesOn) {
  const std::vector<std::string> versions = VersionsOf(3);
  SeededRandom random(3);
  DataReader reader;
  int refused = 0;
  for (const std::string& version : versions) {
    for (int i = 0; i < 20; ++i) {
      std::string damaged = version;
      damaged[random.Below(damaged.size())] = static_cast<char>(random.Below(256));
      if (random.Chance(0.2)) damaged.resize(random.Below(damaged.size()));
      ASSERT_TRUE(ReadsAsDecoded(reader, damaged));
      if (!DecodeData(damaged)) ++refused;
    }
    ASSERT_TRUE(ReadsAsDecoded(reader, version));
  }
  EXPECT_GT(refused, 100);
}

TEST(DataReader, SharesWhatIsTheSame) {
  auto cluster = model::BootstrapCluster(model::GroupId{1}, "m1:8091", "m1:8089");
  const auto apply = [&](const model::Command& command) {
    cluster = model::Apply(cluster, command, model::EntryContext{}).next;
  };
  for (const std::string name : {"a", "b", "c", "d"}) {
    apply(model::CreateDatabase{name, model::RetentionPolicySpec{"rp", 0, model::kHour, 1}});
    apply(model::CreateUser{name, "hash", false});
  }
  DataReader reader;
  const model::PublicState before = reader.Read(EncodeData(*cluster)).value();

  apply(model::DropDatabase{"a"});
  apply(model::CreateRetentionPolicy{"c", model::RetentionPolicySpec{"new", 0, model::kHour, 1}});
  apply(model::CreateDatabase{"e", model::RetentionPolicySpec{"rp", 0, model::kHour, 1}});
  apply(model::DropUser{"b"});
  const std::string bytes = EncodeData(*cluster);
  const model::PublicState after = reader.Read(bytes).value();

  EXPECT_EQ(EncodeData(after), bytes);
  for (const std::string name : {"b", "d"}) {
    EXPECT_EQ(after.databases.Find(name), before.databases.Find(name)) << name;
  }
  EXPECT_NE(after.databases.Find("c"), before.databases.Find("c"));
  for (const std::string name : {"a", "c", "d"}) {
    EXPECT_EQ(after.users.Find(name), before.users.Find(name)) << name;
  }
  // The version before is as it was.
  EXPECT_EQ(before.databases.size(), 4U);
}

}  // namespace
}  // namespace almanac::wire
