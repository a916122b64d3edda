// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Encode once: what the state's nodes remember are the right bytes, shared by versions, and gone
// with the last of them.
//
// Layer: wire, test.
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/rope.h"
#include "model/apply/apply.h"
#include "model/apply/retention_rules.h"
#include "model/cluster.h"
#include "testing/kits/random_commands.h"
#include "wire/data_codec.h"

namespace almanac::wire {
namespace {

using ClusterPtr = std::shared_ptr<const model::Cluster>;

ClusterPtr Applied(const ClusterPtr& cluster, const model::Command& command) {
  return model::Apply(cluster, command, model::EntryContext{}).next;
}

/// Two databases, one policy of `groups` shard groups, and as many users.
ClusterPtr LargeCluster(int groups) {
  ClusterPtr cluster = model::BootstrapCluster(model::GroupId{1}, "m1:8091", "m1:8089");
  const auto apply = [&](const model::Command& command) { cluster = Applied(cluster, command); };
  for (const std::string node : {"d1", "d2"}) apply(model::CreateDataNode{node, node});
  for (const std::string name : {"db", "other"}) {
    apply(model::CreateDatabase{name, model::RetentionPolicySpec{"rp", 0, model::kHour, 2}});
  }
  for (int i = 0; i < groups; ++i) {
    apply(model::CreateShardGroup{"db", "rp", i * model::kHour});
    apply(model::CreateUser{"user" + std::to_string(i), "hash", false});
  }
  return cluster;
}

/// The strings of at least that size that a rope consists of, by address.
std::map<const char*, std::size_t> PiecesOf(const Rope& rope, std::size_t bytes_min) {
  std::vector<std::string_view> pieces;
  rope.AppendPiecesTo(0, SIZE_MAX, pieces);
  std::map<const char*, std::size_t> found;
  for (const std::string_view piece : pieces) {
    if (piece.size() >= bytes_min) found[piece.data()] = piece.size();
  }
  return found;
}

TEST(SharedEncoding, IsTheSameBytesForAnyState) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    model::RandomCommands random(seed);
    ClusterPtr cluster = model::BootstrapCluster(model::GroupId{1}, "m1:8091", "m1:8089");
    model::EntryContext context;
    std::vector<std::pair<ClusterPtr, std::string>> versions;
    for (int i = 0; i < 600; ++i) {
      context.log_index = context.log_index.Next();
      context.cluster_time += 1'000'000;
      cluster = model::Apply(cluster, random.Next(), context).next;
      const std::string expected = EncodeData(*cluster);
      ASSERT_EQ(EncodeDataShared(cluster->public_state()).ToString(), expected)
          << "seed " << seed << " command " << i;
      if (i % 100 == 0) versions.emplace_back(cluster, expected);
    }
    // What came later has left the earlier versions' bytes alone.
    for (const auto& [version, bytes] : versions) {
      ASSERT_EQ(EncodeDataShared(version->public_state()).ToString(), bytes);
    }
  }
}

TEST(SharedEncoding, AChangeSharesAllButItsPath) {
  const ClusterPtr before = LargeCluster(3000);
  const Rope old_bytes = EncodeDataShared(before->public_state());
  const std::vector<model::Command> changes = {
      model::CreateShardGroup{"db", "rp", 3000 * model::kHour},
      model::CreateShardGroup{"db", "rp", -model::kHour},
      model::DeleteShardGroup{"db", "rp", ShardGroupId(1500)},
      model::SetAdminPrivilege{"user1234", true},
      model::CreateShardGroup{"other", "rp", 0},
  };
  for (const model::Command& change : changes) {
    const ClusterPtr after = Applied(before, change);
    const Rope bytes = EncodeDataShared(after->public_state());
    EXPECT_EQ(bytes.ToString(), EncodeData(*after));
    const auto shared = PiecesOf(old_bytes, 1024);
    std::size_t fresh = 0;
    for (const auto& [address, size] : PiecesOf(bytes, 0)) {
      if (!shared.contains(address)) fresh += size;
    }
    EXPECT_GT(bytes.size(), 150'000U);
    EXPECT_LT(fresh, 15'000U) << "change " << (&change - changes.data());
  }
}

TEST(SharedEncoding, ASecondTimeNothingIsEncoded) {
  const ClusterPtr cluster = LargeCluster(1000);
  const Rope first = EncodeDataShared(cluster->public_state());
  const Rope second = EncodeDataShared(cluster->public_state());
  const auto pieces = PiecesOf(first, 1024);
  EXPECT_GT(pieces.size(), 30U);
  EXPECT_EQ(PiecesOf(second, 1024), pieces);
}

TEST(SharedEncoding, LivesAsLongAsItsLastUser) {
  struct Note final : Rope::Note {
    explicit Note(int& count) : alive(count) { ++alive; }
    ~Note() override { --alive; }
    Note(const Note&) = delete;
    Note& operator=(const Note&) = delete;
    int& alive;
  };
  int alive = 0;
  const auto mark = [&](const auto& self, const Rope& rope) -> void {
    if (rope.size() >= 1024 && rope.note() == nullptr) {
      (void)rope.Leave(std::make_unique<Note>(alive));
    }
    for (const Rope& part : rope.parts()) self(self, part);
  };
  ClusterPtr cluster = LargeCluster(1000);
  Rope bytes = EncodeDataShared(cluster->public_state());
  mark(mark, bytes);
  const int all = alive;
  EXPECT_GT(all, 30);
  // A reader holds the old bytes while the state moves on: what both need is there once.
  cluster = Applied(cluster, model::CreateShardGroup{"db", "rp", 1000 * model::kHour});
  Rope next = EncodeDataShared(cluster->public_state());
  mark(mark, next);
  EXPECT_LT(alive, all + 10);
  bytes = Rope();
  EXPECT_LE(alive, all + 1);
  EXPECT_GT(alive, 30);
  // The state remembers its bytes without any reader; when it goes, they go.
  next = Rope();
  EXPECT_GT(alive, 30);
  cluster.reset();
  EXPECT_EQ(alive, 0);
}

}  // namespace
}  // namespace almanac::wire
