// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Snapshots: restoring one is the identity, and anything that isn't a whole snapshot is refused.
//
// Layer: wire, test.
#include "wire/snapshot_codec.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <almanac/snapshot.pb.h>
#include <gmock/gmock.h>
#include <google/protobuf/unknown_field_set.h>
#include <gtest/gtest.h>

#include "base/limits.h"
#include "model/backups/restores.h"
#include "model/conditions/doubts.h"
#include "model/conditions/observations.h"
#include "testing/kits/samples.h"
#include "wire/data_codec.h"
#include "wire/schema/data_layouts.h"

namespace almanac::wire {
namespace {

namespace pb = google::protobuf;
using testing::HasSubstr;

using ClusterPtr = std::shared_ptr<const model::Cluster>;

model::PrivateState FullPrivateState() {
  model::PrivateState state;
  state.group_id = {0, 1, 2, 255};
  state.cluster_time = -5;
  state.next_raft_id = RaftId(9);
  state.members = model::Ref(model::MemberList{
      {{RaftId(1), "a:8091", "a:8089", NodeId(1)}, {RaftId(8), "", "b:8089", NodeId(0)}}});
  state.removals = model::Ref(model::RemovalJobs{
      {{RaftId(7), NodeId(3), "c:8091", "c:8089", model::RemovalStep::kFinished, 5, 6, false, "r"},
       {RaftId(8), NodeId(4), "", "b:8089", model::RemovalStep::kMemberOut, -6, -7, true, ""}}});
  state.leases = model::Ref(model::Leases{{{"cq", NodeId(4), 90, 1'000, 60, LogIndex(17)},
                                           {"zero", NodeId(), -5, -6, 1, LogIndex(2)}}});
  state.sessions = model::ClientSessions::FromOldest(
      {{model::ClientId{9}, -8, 3, {{4, MetaIndex(11), {"e", 0}}, {70, MetaIndex(10), {"", 5}}}},
       {model::ClientId{2}, -7, 1, {{1, MetaIndex(12), {"", 0}}}}});
  return state;
}

/// Every field of every message has a value of its own.
ClusterPtr FullCluster() {
  schema::Data data;
  FillSample(Fill::kAll, &data);
  return std::make_shared<const model::Cluster>(DecodeData(data.SerializeAsString()).value(),
                                                FullPrivateState());
}

/// One policy with `groups`.
ClusterPtr ClusterOf(std::vector<model::ShardGroup> groups) {
  model::RetentionPolicy policy;
  policy.name = "policy";
  policy.shard_groups = model::MakeShardGroups(std::move(groups));
  model::Database database;
  database.name = "database";
  database.retention_policies.Append(std::move(policy));
  model::PublicState state;
  state.databases.Append(std::move(database));
  return std::make_shared<const model::Cluster>(std::move(state), model::PrivateState{});
}

std::string Encode(const model::Cluster& cluster) {
  std::string bytes;
  const Status status = EncodeSnapshot(cluster, [&](std::string_view chunk) -> Status {
    bytes += chunk;
    return {};
  });
  EXPECT_TRUE(status);
  return bytes;
}

std::string ErrorOf(std::string_view bytes) {
  const auto cluster = DecodeSnapshot(bytes);
  return cluster ? "" : cluster.error().message;
}

void ExpectIdentity(const model::Cluster& cluster) {
  const std::string bytes = Encode(cluster);
  const auto restored = DecodeSnapshot(bytes);
  ASSERT_TRUE(restored) << restored.error().message;
  EXPECT_EQ((*restored)->full_digest(), cluster.full_digest());
  EXPECT_EQ((*restored)->public_digest(), cluster.public_digest());
  EXPECT_EQ(EncodeData(**restored), EncodeData(cluster));
  EXPECT_EQ(Encode(**restored), bytes);
}

TEST(SnapshotCodec, RestoringIsTheIdentity) {
  ExpectIdentity(*model::EmptyCluster());
  ExpectIdentity(*model::BootstrapCluster(model::GroupId{7}, "h:8091", "h:8089"));
  ExpectIdentity(*FullCluster());
}

TEST(SnapshotCodec, KeepsOpenRestoresAndTheLastBackup) {
  const model::RestoredGroup group{
      ShardGroupId(8), -3, 4, 0, {{ShardId(1), ShardId(6), {NodeId(2)}}}};
  const model::Ref plan(
      model::RestorePlan{{{"db", "rp", {{"rp", 1, 2, 3, {group}}}, {{"q", "t"}}}}});
  model::PrivateState state;
  state.feature_level = model::FeatureLevel::kShardFiles;
  state.restores = std::make_shared<const model::Restores>(model::Restores{
      9,
      10,
      {{1, "s", "b", 2, 3, 4, 11, ShardId(5), ShardId(6), ShardGroupId(7), ShardGroupId(8), plan},
       {.id = 9}},
      12,
      model::DoubtfulBackup{"b", "-db x", 2}});
  const model::Cluster cluster({}, state);
  ExpectIdentity(cluster);
  for (const std::uint64_t id : {5U, 6U, 7U}) {
    EXPECT_EQ(model::IsReservedByRestore(cluster, ShardId(id)), id == 6);
  }
}

TEST(SnapshotCodec, KeepsNotesOnShards) {
  const model::ShardNote note{ShardId(4), model::ShardPresence::kLost, 5, -6, true, 7, {NodeId(2)}};
  model::Observations observations;
  observations.notes.Set(note.shard, note);
  model::PrivateState state;
  state.feature_level = model::FeatureLevel::kShardNotes;
  state.observations = std::make_shared<const model::Observations>(observations);
  const model::Cluster cluster({}, state);
  ExpectIdentity(cluster);
  EXPECT_EQ(*model::ObservationsOf(**DecodeSnapshot(Encode(cluster))).notes.Find(note.shard), note);
}

TEST(SnapshotCodec, KeepsTheRecordOfAbsences) {
  const model::Absence absence{NodeId(1), 2, 3, -4, {{NodeId(5), LogIndex(6), {ShardId(7)}}}};
  model::PrivateState state;
  state.feature_level = model::Absence::kLevel;
  state.observations =
      std::make_shared<const model::Observations>(model::Observations{.absences = {absence}});
  const model::Cluster cluster({}, state);
  ExpectIdentity(cluster);
  EXPECT_EQ(model::ObservationsOf(**DecodeSnapshot(Encode(cluster))).AbsenceOf(NodeId(1)), absence);
}

TEST(SnapshotCodec, KeepsTheRecordOfCopies) {
  const model::Doubt doubt{model::DoubtCause::kUnopened, LogIndex(5), 6, model::JobId(7), -8, 9};
  const model::CopyState copy{ShardId(1), NodeId(2), LogIndex(3), -4, {doubt}};
  model::Observations observations;
  PutState(observations.copies, copy);
  model::PrivateState state;
  state.feature_level = model::FeatureLevel::kDoubts;
  state.observations = std::make_shared<const model::Observations>(observations);
  const model::Cluster cluster({}, state);
  ExpectIdentity(cluster);
  EXPECT_EQ(model::ObservationsOf(**DecodeSnapshot(Encode(cluster))).copies.at(0).value, copy);
}

TEST(SnapshotCodec, TheEpochIsATimeLikeAnyOther) {
  model::ShardGroup group;
  for (const auto& deleted :
       {std::optional<model::UnixNanos>(), std::optional<model::UnixNanos>(0)}) {
    for (const auto& truncated : {deleted, std::optional<model::UnixNanos>(0)}) {
      group.deleted_at = deleted;
      group.truncated_at = truncated;
      ExpectIdentity(*ClusterOf({group}));
    }
  }
}

TEST(SnapshotCodec, WritesWhatTheSchemaSays) {
  const std::string bytes = Encode(*FullCluster());
  schema::Snapshot snapshot;
  ASSERT_TRUE(snapshot.ParseFromString(bytes));
  EXPECT_EQ(snapshot.version(), 1U) << "the first release reads only version 1";
  EXPECT_EQ(snapshot.SerializeAsString(), bytes);
}

/// The digest at the end sees to it, whatever the field.
TEST(SnapshotCodec, NoFieldMayBeMissing) {
  schema::Snapshot snapshot;
  ASSERT_TRUE(snapshot.ParseFromString(Encode(*FullCluster())));
  int removed = 0;
  ForEachField(&snapshot, [&](const std::string& path, pb::Message* message,
                              const pb::FieldDescriptor& field) {
    message->GetReflection()->ClearField(message, &field);
    EXPECT_NE(ErrorOf(snapshot.SerializePartialAsString()), "") << "without " << path;
    ++removed;
  });
  EXPECT_GT(removed, 100);
}

TEST(SnapshotCodec, ChunksMayEndAnywhere) {
  const std::string bytes = Encode(*FullCluster());
  for (const std::size_t size : {std::size_t{1}, std::size_t{7}, bytes.size()}) {
    std::string_view rest = bytes;
    std::string buffer;
    const auto restored = DecodeSnapshot([&]() -> Result<std::string_view> {
      buffer = rest.substr(0, size);
      rest.remove_prefix(buffer.size());
      return buffer;
    });
    ASSERT_TRUE(restored) << restored.error().message;
    EXPECT_EQ((*restored)->full_digest(), FullCluster()->full_digest());
  }
}

TEST(SnapshotCodec, IsWrittenInSmallChunks) {
  std::vector<model::ShardGroup> groups(20'000);
  for (std::size_t i = 0; i < groups.size(); ++i) groups[i].id = ShardGroupId(i);
  std::size_t chunks = 0;
  std::size_t largest = 0;
  const Status status = EncodeSnapshot(*ClusterOf(groups), [&](std::string_view chunk) -> Status {
    ++chunks;
    largest = std::max(largest, chunk.size());
    return {};
  });
  EXPECT_TRUE(status);
  EXPECT_GT(chunks, 1U);
  EXPECT_LT(largest, limits::kSnapshotChunkBytes + 4096);
  ExpectIdentity(*ClusterOf(groups));
}

TEST(SnapshotCodec, AFullTableOfSessionsComesBack) {
  model::PrivateState state;
  std::vector<model::ClientSession> sessions(limits::kClientsMax);
  for (std::size_t i = 0; i < sessions.size(); ++i) {
    sessions[i].client = {1, static_cast<std::uint8_t>(i * 7), static_cast<std::uint8_t>(i >> 8)};
    sessions[i].outcomes = {{i + 1, MetaIndex(i), {i % 9 == 0 ? "user not found" : "", 0}}};
  }
  state.sessions = model::ClientSessions::FromOldest(sessions);
  ExpectIdentity(model::Cluster(model::PublicState{}, state));
  sessions.push_back({model::ClientId{2}, 0, 0, {{1, MetaIndex(1), {}}}});
  state.sessions = model::ClientSessions::FromOldest(sessions);
  EXPECT_EQ(ErrorOf(Encode(model::Cluster(model::PublicState{}, state))),
            "snapshot: too many client sessions");
}

TEST(SnapshotCodec, AnErrorOfTheSinkStopsTheWriting) {
  const Error full{ErrorCode::kExhausted, "disk full"};
  int calls = 0;
  std::vector<model::ShardGroup> groups(20'000);
  const Status status = EncodeSnapshot(*ClusterOf(groups), [&](std::string_view) -> Status {
    ++calls;
    return std::unexpected<Error>(full);
  });
  ASSERT_FALSE(status);
  EXPECT_EQ(status.error(), full);
  EXPECT_EQ(calls, 1);
}

TEST(SnapshotCodec, AnErrorOfTheSourceComesBack) {
  const Error broken{ErrorCode::kUnavailable, "connection closed"};
  const auto restored =
      DecodeSnapshot([&]() -> Result<std::string_view> { return std::unexpected<Error>(broken); });
  ASSERT_FALSE(restored);
  EXPECT_EQ(restored.error(), broken);
}

TEST(SnapshotCodec, ANewerVersionIsRefusedByName) {
  std::string bytes = Encode(*FullCluster());
  bytes[1] = static_cast<char>(kSnapshotVersion + 1);
  EXPECT_EQ(DecodeSnapshot(bytes).error(),
            (Error{ErrorCode::kPrecondition,
                   "snapshot has format version " + std::to_string(kSnapshotVersion + 1) +
                       ", this server reads versions up to " + std::to_string(kSnapshotVersion) +
                       "; run a newer one"}));
}

TEST(SnapshotCodec, TheVersionCarriesTheFeatureLevel) {
  model::PrivateState state = FullPrivateState();
  state.feature_level = model::FeatureLevel::kMetaNodeOrder;
  state.meta_node_order = {NodeId(3), NodeId(1)};
  const model::Cluster cluster(model::PublicState{}, state);
  ExpectIdentity(cluster);
  std::string bytes = Encode(cluster);
  schema::Snapshot snapshot;
  ASSERT_TRUE(snapshot.ParseFromString(bytes));
  EXPECT_EQ(snapshot.version(), 2U);
  EXPECT_EQ(snapshot.SerializeAsString(), bytes);
  bytes[1] = 1;
  EXPECT_THAT(ErrorOf(bytes), HasSubstr("another digest"));
}

TEST(SnapshotCodec, WhatIsCutOffIsRefused) {
  const std::string bytes = Encode(*FullCluster());
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    const auto restored = DecodeSnapshot(std::string_view(bytes).substr(0, size));
    ASSERT_FALSE(restored) << size;
    EXPECT_EQ(restored.error().code, ErrorCode::kCorrupt);
  }
}

TEST(SnapshotCodec, WhatGoesOnIsRefused) {
  const std::string bytes = Encode(*FullCluster());
  EXPECT_EQ(ErrorOf(bytes + bytes.substr(2)), "snapshot: continues after its end");
  EXPECT_EQ(ErrorOf(bytes + std::string("\x18\x01")), "snapshot: not a record");
}

/// Every byte counts: either the message around it breaks, or the digest. (But for the upper bits
/// of a negative 32-bit number, which are cut off and change nothing.)
TEST(SnapshotCodec, NoChangedByteChangesTheState) {
  const std::string bytes = Encode(*FullCluster());
  std::size_t noticed = 0;
  for (std::size_t i = 0; i < bytes.size(); ++i) {
    std::string changed = bytes;
    changed[i] = static_cast<char>(changed[i] ^ 1);
    const auto restored = DecodeSnapshot(changed);
    if (!restored) {
      ++noticed;
      continue;
    }
    EXPECT_EQ(Encode(**restored), bytes) << i;
  }
  EXPECT_GT(noticed, bytes.size() * 9 / 10);
}

class RecordOrder : public testing::Test {
 protected:
  RecordOrder() {
    EXPECT_TRUE(snapshot_.ParseFromString(Encode(*ClusterOf(std::vector<model::ShardGroup>(2)))));
  }
  std::string Error() { return ErrorOf(snapshot_.SerializeAsString()); }

  schema::Snapshot snapshot_;
};

TEST_F(RecordOrder, APolicyNeedsADatabase) {
  snapshot_.mutable_record()->SwapElements(1, 2);
  EXPECT_EQ(Error(), "snapshot: retention policy outside a database");
}

TEST_F(RecordOrder, AGroupNeedsAPolicy) {
  snapshot_.mutable_record()->SwapElements(2, 3);
  EXPECT_EQ(Error(), "snapshot: shard group outside a retention policy");
}

TEST_F(RecordOrder, TheHeadComesOnce) {
  snapshot_.mutable_record(1)->CopyFrom(snapshot_.record(0));
  EXPECT_EQ(Error(), "snapshot: more than one head");
}

TEST_F(RecordOrder, AKindOfALaterVersionIsRefused) {
  schema::SnapshotRecord& record = *snapshot_.mutable_record(1);
  record.Clear();
  record.GetReflection()->MutableUnknownFields(&record)->AddLengthDelimited(23, "");
  EXPECT_EQ(Error(), "snapshot: record of unknown kind 23");
}

/// Sessions as Apply() leaves them, and what must not be done to them.
class SessionRecords : public RecordOrder {
 protected:
  SessionRecords() {
    EXPECT_TRUE(snapshot_.ParseFromString(Encode(*FullCluster())));
    for (int i = 0; i < snapshot_.record_size(); ++i) {
      if (snapshot_.record(i).has_client_session()) sessions_.push_back(i);
    }
    EXPECT_EQ(sessions_.size(), 2U);
  }
  schema::ClientSession& session(std::size_t at) {
    return *snapshot_.mutable_record(sessions_.at(at))->mutable_client_session();
  }

  std::vector<int> sessions_;
};

TEST_F(SessionRecords, ComeInTheOrderOfTheirUse) {
  snapshot_.mutable_record()->SwapElements(sessions_[0], sessions_[1]);
  EXPECT_EQ(Error(), "snapshot: client session out of order");
}

TEST_F(SessionRecords, WereNotUsedInTheFuture) {
  session(1).set_last_used(-4);
  EXPECT_EQ(Error(), "snapshot: client session out of order");
}

TEST_F(SessionRecords, HaveOutcomesInTheirOrder) {
  session(0).mutable_outcomes()->SwapElements(0, 1);
  EXPECT_EQ(Error(), "snapshot: client session out of order");
}

TEST_F(SessionRecords, HaveNoOutcomeThatWasForgotten) {
  session(0).set_forgotten_below(5);
  EXPECT_EQ(Error(), "snapshot: client session out of order");
}

TEST_F(SessionRecords, HaveAnOutcomeAndNotTooMany) {
  session(1).clear_outcomes();
  EXPECT_EQ(Error(), "snapshot: client session out of order");
  for (std::uint64_t i = 1; i <= limits::kOutcomesPerClientMax + 1; ++i) {
    auto* outcome = session(1).add_outcomes();
    outcome->set_sequence(i);
    outcome->set_index(1);
    (void)outcome->mutable_outcome();
  }
  EXPECT_EQ(Error(), "snapshot: client session out of order");
}

TEST_F(SessionRecords, AreOneAClient) {
  session(0).set_client(session(1).client());
  EXPECT_EQ(Error(), "snapshot: two sessions of one client");
}

TEST_F(SessionRecords, ComeAfterThePrivateState) {
  snapshot_.mutable_record()->SwapElements(sessions_[0], sessions_[0] - 1);
  EXPECT_EQ(Error(), "snapshot: client session before the private state");
}

TEST_F(RecordOrder, ARecordIsOneMessage) {
  snapshot_.mutable_record(1)->MergeFrom(snapshot_.record(2));
  EXPECT_EQ(Error(), "snapshot: a record does not hold exactly one message");
}

TEST_F(RecordOrder, TheNumberOfRecordsIsChecked) {
  auto* end = snapshot_.mutable_record(snapshot_.record_size() - 1)->mutable_end();
  end->set_records(end->records() + 1);
  EXPECT_THAT(Error(), HasSubstr("as many records"));
}

/// Commands can build up what no command may bring at once.
TEST(Snapshot, WhateverAServerHoldsCanBeRestored) {
  // Together they take more than what is decoded from one command may.
  constexpr std::size_t kOwners = limits::kDecodedBytesMax / Value<model::ShardOwner>::kBytes + 1;
  model::ShardGroup group;
  group.id = ShardGroupId(1);
  group.shards.push_back(
      {ShardId(1), std::vector<model::ShardOwner>(kOwners, {NodeId(1), {}}), {}});
  std::vector<model::ShardGroup> groups;
  groups.push_back(std::move(group));
  const ClusterPtr cluster = ClusterOf(std::move(groups));
  const auto restored = DecodeSnapshot(Encode(*cluster));
  ASSERT_TRUE(restored) << restored.error().message;
  EXPECT_EQ((*restored)->full_digest(), cluster->full_digest());
}

}  // namespace
}  // namespace almanac::wire
