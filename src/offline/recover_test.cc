// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// `influxd-meta recover` with a power cut at every single operation on the disk.
//
// Layer: apps (test).
#include "offline/recover.h"

#include <memory>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "consensus/raft/node/member_files.h"
#include "consensus/state_files.h"
#include "model/commands.h"
#include "store/meta_directory.h"
#include "store/node_file.h"
#include "store/recovery.h"
#include "store/store.h"
#include "testing/faulty_file_system.h"
#include "testing/kits/offline_test_kit.h"
#include "wire/command_codec.h"
#include "wire/entry_codec.h"

namespace almanac::apps {
namespace {

namespace raft = consensus::raft;
using testing::Fault;
using testing::FaultyFileSystem;
using ::testing::HasSubstr;
using testing::Loss;

const model::GroupId kOldGroup{7};
constexpr std::uint64_t kMaxNodeId = 2;
constexpr std::uint64_t kMaxShardGroupId = 7;

class RecoverTest : public OfflineTest {
 protected:
  template <typename T>
  static void Must(const Result<T>& result) {
    ASSERT_TRUE(result) << result.error().message;
  }

  /// Member 1 of 1 and 2, with an entry behind its snapshot that it does not know to be committed.
  void PutMember(FileSystem& files) {
    Must(store::MetaDirectory::Open(files, kMeta));
    const auto alone = model::BootstrapCluster(kOldGroup, "n1:8091", "n1:8089");
    model::PrivateState internal = alone->private_state();
    model::MemberList members = *internal.members;
    members.members.push_back({RaftId(2), "n2:8091", "n2:8089", NodeId()});
    internal.members = model::Ref<model::MemberList>(std::move(members));
    internal.next_raft_id = RaftId(3);
    model::PublicState state = alone->public_state();
    state.meta_nodes = model::Ref<model::NodeList>(model::NodeList{
        {{NodeId(1), "n1:8091", "n1:8089", {}}, {NodeId(2), "n2:8091", "n2:8089", {}}}});
    state.max_node_id = NodeId(kMaxNodeId);
    state.max_shard_group_id = ShardGroupId(kMaxShardGroupId);
    state.max_shard_id = ShardId(~std::uint64_t{0} - 5);
    store::Store writer(store::ProposerSettings{}, clock_, random_);
    const auto capture =
        writer.Capture(std::make_shared<const model::Cluster>(std::move(state), internal));
    Must(raft::BootstrapMemberFiles(files, kRaft, RaftId(1), *capture, 1, kSegmentBytes));

    auto opened = raft::OpenMemberFiles(files, kRaft, {2, {}, kSegmentBytes});
    Must(opened);
    const std::string payload =
        wire::EncodeEntry(wire::EncodeCommand(model::DropUser{"nobody"}), model::EntryContext{});
    const raft::EntryView entry{LogIndex(2), Term(1), raft::EntryType::kNormal, payload, {}};
    raft::LogWrite write;
    write.entries = {&entry, 1};
    Status written;
    opened->log->Write(write, [&written](Status status) { written = std::move(status); });
    Must(written);
    Must(store::NodeFile(files, kMeta)
             .Save({store::NodeState::kMember, NodeId(1), RaftId(1), kOldGroup, "n1:8091",
                    "n1:8089"}));
  }

  [[nodiscard]] Status Run(FileSystem& files, Answers& answers) {
    const OfflineEnvironment environment{files, clock_, random_, answers, kSegmentBytes};
    return Recover(kMeta, environment);
  }
  [[nodiscard]] Status Run(FileSystem& files) {
    Answers yes(true);
    return Run(files, yes);
  }

  void ExpectRecovered(FileSystem& files) {
    const Found found = Look(files);
    EXPECT_NE(found.identity.group, kOldGroup);
    EXPECT_EQ(found.identity.group, found.cluster->group_id());
    EXPECT_EQ(found.identity.state, store::NodeState::kMember);
    EXPECT_TRUE(found.member.snapshot.configuration.IsExactly(RaftId(1)));
    EXPECT_EQ(found.member.last_index, LogIndex(2 + store::kRecoveryGap));
    EXPECT_GT(found.member.term, Term(1));
    // Two from the beginning, and the entry that may not have been committed.
    EXPECT_EQ(found.cluster->index(), MetaIndex(3 + store::kRecoveryGap));
    EXPECT_EQ(found.cluster->public_state().max_node_id, NodeId(kMaxNodeId + store::kRecoveryGap));
    EXPECT_EQ(found.cluster->public_state().max_shard_group_id,
              ShardGroupId(kMaxShardGroupId + store::kRecoveryGap));
    EXPECT_EQ(found.cluster->public_state().max_shard_id, ShardId(~std::uint64_t{0} - 3))
        << "some are left, and none comes a second time";
    EXPECT_EQ(store::OtherMembers(*found.cluster, RaftId(1)).size(), 0U);
    EXPECT_EQ(found.cluster->private_state().next_raft_id, RaftId(3)) << "ids are not used again";
    ASSERT_EQ(found.cluster->public_state().meta_nodes->nodes.size(), 1U);
    EXPECT_EQ(found.cluster->public_state().meta_nodes->nodes[0].http_address, "n1:8091");
    EXPECT_TRUE(store::MetaDirectory::Open(files, kMeta).value()->CheckStart(found.identity));
  }

  SystemClock clock_;
  SeededRandom random_{11};
};

TEST_F(RecoverTest, MakesAClusterOfOne) {
  FaultyFileSystem files;
  PutMember(files);
  Answers yes(true);
  Must(Run(files, yes));
  EXPECT_THAT(yes.told, HasSubstr("n2:8091"));
  EXPECT_THAT(yes.told, HasSubstr("ids of new nodes, shard groups and shards increase by 1000000"));
  EXPECT_THAT(yes.told, HasSubstr("log entries 2 to 2 are not known to be committed"));
  ExpectRecovered(files);
  Answers again(true);
  Must(Run(files, again));
  EXPECT_EQ(again.questions, 0);
  ExpectRecovered(files);
}

TEST_F(RecoverTest, ChangesNothingUnlessToldTo) {
  for (const std::optional<bool> answer : {std::optional<bool>(false), std::optional<bool>()}) {
    FaultyFileSystem files;
    PutMember(files);
    Answers answers(answer);
    const Status refused = Run(files, answers);
    ASSERT_FALSE(refused);
    EXPECT_THAT(refused.error().message, HasSubstr("Nothing has been changed"));
    const Found found = Look(files);
    EXPECT_EQ(found.identity.group, kOldGroup);
    EXPECT_EQ(found.cluster->group_id(), kOldGroup);
    EXPECT_TRUE(store::MetaDirectory::Open(files, kMeta).value()->CheckStart(found.identity));
  }
}

// Its votes are gone: it must not be let back among the others by a look at it.
TEST_F(RecoverTest, AMemberWithoutItsLogStaysRefusedUnlessItIsRecovered) {
  FaultyFileSystem files;
  PutMember(files);
  const std::string log = JoinPath(kRaft, consensus::kLogDirectoryName);
  const auto segments = files.List(log);
  Must(segments);
  for (const DirectoryEntry& entry : *segments) Must(files.RemoveFile(JoinPath(log, entry.name)));
  const auto starts = [&] {
    const auto identity = store::NodeFile(files, kMeta).Load().value().value();
    return static_cast<bool>(
        store::MetaDirectory::Open(files, kMeta).value()->CheckStart(identity));
  };
  ASSERT_FALSE(starts());
  Answers nobody(std::nullopt);
  EXPECT_FALSE(Run(files, nobody));
  EXPECT_THAT(nobody.told, HasSubstr("its log is gone"));
  EXPECT_FALSE(starts());
  Must(Run(files));
  EXPECT_TRUE(starts());
  EXPECT_GT(Look(files).cluster->index().value(), store::kRecoveryGap);
}

TEST_F(RecoverTest, ACutOffRecoveryIsCalledOffByANo) {
  int called_off = 0;
  for (std::uint64_t n = 1;; ++n) {
    FaultyFileSystem files(n);
    PutMember(files);
    files.FailAt(files.operations() + n, Fault::kDiskFull);
    static_cast<void>(Run(files));
    if (!files.fault_happened()) break;
    files.SetFull(false);
    Answers no(false);
    const Status second = Run(files, no);
    if (no.questions == 0) {
      // Its state had been changed already: there is only the way forward.
      Must(second);
      ExpectRecovered(files);
      continue;
    }
    ASSERT_FALSE(second);
    called_off += second.error().message.find("is cancelled") != std::string::npos ? 1 : 0;
    const Found found = Look(files);
    EXPECT_EQ(found.cluster->group_id(), kOldGroup) << n;
    const Status starts =
        store::MetaDirectory::Open(files, kMeta).value()->CheckStart(found.identity);
    EXPECT_TRUE(starts) << n << ": " << starts.error().message;
  }
  EXPECT_GT(called_off, 3);
}

TEST_F(RecoverTest, EndsWellAfterAPowerCutAtEveryOperation) {
  std::uint64_t points = 0;
  std::uint64_t refusals = 0;
  for (const Loss loss : {Loss::kNothing, Loss::kAll, Loss::kTorn}) {
    for (std::uint64_t n = 1;; ++n) {
      FaultyFileSystem files(n);
      PutMember(files);
      files.FailAt(files.operations() + n, Fault::kPowerCut);
      const Status first = Run(files);
      if (!files.fault_happened()) {
        Must(first);
        break;
      }
      ++points;
      files.Reboot(loss);
      {
        const auto directory = store::MetaDirectory::Open(files, kMeta);
        ASSERT_TRUE(directory) << n;
        const auto identity = store::NodeFile(files, kMeta).Load();
        ASSERT_TRUE(identity) << n << ": " << identity.error().message;
        refusals += (*directory)->CheckStart(**identity) ? 0U : 1U;
      }
      const Status second = Run(files);
      ASSERT_TRUE(second) << n << ": " << second.error().message;
      ExpectRecovered(files);
      if (HasFatalFailure() || HasFailure()) return;
    }
  }
  EXPECT_GT(points, 100U);
  EXPECT_GT(refusals, 20U) << "in between no server starts";
}

}  // namespace
}  // namespace almanac::apps
