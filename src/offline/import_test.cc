// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// `influxd-meta import`: what the new cluster begins with, and what is refused.
//
// Layer: apps (test).
#include "offline/import.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "model/apply/apply.h"
#include "model/apply/retention_rules.h"
#include "store/node_file.h"
#include "store/recovery.h"
#include "store/store.h"
#include "testing/faulty_file_system.h"
#include "testing/kits/offline_test_kit.h"
#include "testing/manual_clock.h"
#include "wire/data_codec.h"

namespace almanac::apps {
namespace {

using testing::Fault;
using testing::FaultyFileSystem;
using ::testing::HasSubstr;

constexpr const char* kFile = "/saved";

class ImportTest : public OfflineTest {
 protected:
  /// As another cluster would have it: its servers are not ours.
  static std::string Saved(const std::string& hash = "$2a$10$x") {
    auto cluster = model::BootstrapCluster(model::GroupId{7}, "old:8091", "old:8089");
    const std::vector<model::Command> commands = {
        model::CreateMetaNode{"old:8091", "old:8089", 42},
        model::CreateDataNode{"d1:8086", "d1:8088"},
        model::CreateDataNode{"d2:8086", "d2:8088"},
        model::CreateDatabase{"db", model::RetentionPolicySpec{"rp", 0, model::kHour, 1}},
        model::CreateShardGroup{"db", "rp", 0},
        model::CreateUser{"ann", hash, true},
    };
    for (const model::Command& command : commands) {
      const model::Applied applied = model::Apply(cluster, command, {});
      EXPECT_EQ(applied.outcome.error, "");
      cluster = applied.next;
    }
    return wire::EncodeData(*cluster);
  }

  [[nodiscard]] Status Run(FileSystem& files) {
    auto state = ReadBackupFile(files, kFile);
    if (!state) return std::unexpected(state.error());
    if (Status checked = Check(files); !checked) return checked;
    return Import(std::move(*state), {kMeta, "n1:8091", "n1:8089"},
                  OfflineEnvironment{files, clock_, random_, caller_, kSegmentBytes});
  }
  [[nodiscard]] Status Check(FileSystem& files) {
    return CheckImportTarget({kMeta, "n1:8091", "n1:8089"},
                             OfflineEnvironment{files, clock_, random_, caller_, kSegmentBytes});
  }
  std::string WhyNot(FileSystem& files) {
    const Status refused = Run(files);
    EXPECT_FALSE(refused);
    return refused ? "" : refused.error().message;
  }

  void ExpectImported(FileSystem& files) {
    const Found found = Look(files);
    const store::NodeIdentity& identity = found.identity;
    EXPECT_EQ(identity.state, store::NodeState::kMember);
    EXPECT_EQ(identity.http, "n1:8091");
    EXPECT_TRUE(store::MetaDirectory::Open(files, kMeta).value()->CheckStart(identity));
    EXPECT_TRUE(found.member.snapshot.configuration.IsExactly(identity.raft_id));
    // Far beyond what the old one may have given out as fencing tokens.
    EXPECT_GT(found.member.last_index, LogIndex(1'700'000'000'000));
    const model::Cluster& cluster = *found.cluster;
    const model::PublicState& state = cluster.public_state();
    const model::PublicState old = wire::DecodeData(Saved()).value();
    EXPECT_EQ(cluster.group_id(), identity.group);
    EXPECT_GT(state.index.value(), old.index.value() + store::kRecoveryGap);
    EXPECT_LT(state.max_node_id, NodeId(2 * store::kRecoveryGap));
    EXPECT_EQ(state.cluster_id, 42U);
    EXPECT_EQ(*state.data_nodes, *old.data_nodes);
    EXPECT_EQ(StateDigest(*state.databases.Find("db")), StateDigest(*old.databases.Find("db")));
    EXPECT_EQ(state.users.Find("ann")->hash, "$2a$10$x");
    ASSERT_EQ(state.meta_nodes->nodes.size(), 1U);
    EXPECT_EQ(state.meta_nodes->nodes[0].http_address, "n1:8091");
  }

  testing::ManualClock clock_;
  SeededRandom random_{12};
  Answers caller_{std::nullopt};
};

TEST_F(ImportTest, FoundsAClusterWithWhatAnotherOneHad) {
  FaultyFileSystem files;
  files.SetContents(kFile, Saved());
  const Status done = Run(files);
  ASSERT_TRUE(done) << done.error().message;
  EXPECT_THAT(caller_.told, HasSubstr("1 database, 2 shards, 1 user, 2 data nodes"));
  ExpectImported(files);
  EXPECT_THAT(WhyNot(files), HasSubstr("belongs to a cluster already"));
  ExpectImported(files);
}

// What the first one led to is on data nodes still.
TEST_F(ImportTest, ASecondOneBeginsBeyondWhatTheFirstGaveOut) {
  std::vector<std::shared_ptr<const model::Cluster>> imported;
  for (int i = 0; i < 2; ++i) {
    FaultyFileSystem files;
    files.SetContents(kFile, Saved());
    ASSERT_TRUE(Run(files));
    imported.push_back(Look(files).cluster);
    clock_.Advance(std::chrono::hours(1));
  }
  const model::PublicState& first = imported[0]->public_state();
  const model::PublicState& second = imported[1]->public_state();
  constexpr std::uint64_t kGivenOut = 3'000'000;
  EXPECT_GT(second.index.value(), first.index.value() + kGivenOut);
  EXPECT_GT(second.max_shard_id.value(), first.max_shard_id.value() + kGivenOut);
  EXPECT_GT(second.max_shard_group_id.value(), first.max_shard_group_id.value() + kGivenOut);
}

TEST_F(ImportTest, RefusesWhatNoClusterCanBeginWith) {
  FaultyFileSystem files;
  EXPECT_THAT(WhyNot(files), HasSubstr(kFile));
  files.SetContents(kFile, "<html>");
  EXPECT_THAT(WhyNot(files), HasSubstr("does not contain cluster metadata"));
  files.SetContents(kFile, wire::EncodeData(*model::EmptyCluster()));
  EXPECT_THAT(WhyNot(files), HasSubstr("holds no database, user or data node"));
  files.SetContents(kFile, Saved() + Saved());
  EXPECT_THAT(WhyNot(files), HasSubstr("lists database \"db\" twice"));
  files.SetContents(kFile, Saved(""));
  EXPECT_THAT(WhyNot(files), HasSubstr("has no password hash for user \"ann\""));
  EXPECT_EQ(files.Stat(kMeta)->kind, FileKind::kNone) << "nothing was made";
  files.SetContents(kFile, Saved());
  EXPECT_TRUE(Run(files));
}

TEST_F(ImportTest, RefusesAFileThatWasCutOffWhereverThatLosesSomething) {
  const std::string whole = Saved();
  const model::PublicState state = wire::DecodeData(whole).value();
  std::size_t between_records = 0;
  for (std::size_t length = 0; length < whole.size(); ++length) {
    FaultyFileSystem files;
    files.SetContents(kFile, whole.substr(0, length));
    if (wire::DecodeData(whole.substr(0, length))) ++between_records;
    ASSERT_THAT(WhyNot(files), HasSubstr("is truncated")) << length;
    EXPECT_EQ(files.Stat(kMeta)->kind, FileKind::kNone) << "nothing was made";
  }
  EXPECT_EQ(between_records, 1 + state.data_nodes->nodes.size()) << "readable, and yet not whole";
}

TEST_F(ImportTest, TheCheckWritesNothingAndRefusesTheDirectoryOfTheReference) {
  FaultyFileSystem files;
  EXPECT_TRUE(Check(files));
  EXPECT_EQ(files.Stat(kMeta)->kind, FileKind::kNone);
  ASSERT_TRUE(files.MakeDirectory(kMeta));
  EXPECT_TRUE(Check(files));
  EXPECT_TRUE(files.List(kMeta)->empty());
  files.SetContents("/meta/raft.db", "x");
  const Status refused = Check(files);
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message, HasSubstr("raft.db"));
  EXPECT_THAT(refused.error().message, HasSubstr("INFLUXDB_META_DIR"));
}

TEST_F(ImportTest, TakesTheMetadataOfInfluxDbWithoutACluster) {
  model::PublicState state = wire::DecodeData(Saved()).value();
  state.meta_nodes = state.data_nodes = model::Ref<model::NodeList>(model::NodeList{});
  state.max_node_id = NodeId();
  FaultyFileSystem files;
  files.SetContents(kFile, wire::EncodeData(state));
  EXPECT_TRUE(Run(files));
}

TEST_F(ImportTest, CanBeRunAgainAfterAPowerCutAtEveryOperation) {
  std::uint64_t points = 0;
  for (std::uint64_t n = 1;; ++n) {
    FaultyFileSystem files(n);
    files.SetContents(kFile, Saved());
    files.FailAt(files.operations() + n, Fault::kPowerCut);
    const Status first = Run(files);
    if (!files.fault_happened()) break;
    ++points;
    files.Reboot(testing::Loss::kAll);
    files.SetContents(kFile, Saved());
    const auto identity = store::NodeFile(files, kMeta).Load();
    const bool is_done =
        identity && identity->value_or(store::NodeIdentity{}).state == store::NodeState::kMember;
    if (!is_done) {
      const Status second = Run(files);
      ASSERT_TRUE(second) << n << ": " << second.error().message;
    }
    ExpectImported(files);
    if (HasFailure()) return;
  }
  EXPECT_GT(points, 20U);
}

}  // namespace
}  // namespace almanac::apps
