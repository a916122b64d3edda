// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The decode rules of the metadata: times, legacy fields, repeated privileges, bounds.
//
// Layer: wire, test. That every field is bound right is schema_test.cc's part.
#include "wire/data_codec.h"

#include <limits>
#include <string>

#include <almanac/data.pb.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "testing/kits/samples.h"
#include "wire/schema/data_conversions.h"

namespace almanac::wire {
namespace {

schema::Data Minimal() {
  schema::Data data;
  FillSample(Fill::kRequired, &data);
  return data;
}

/// A state with one shard group, and that group.
schema::ShardGroupInfo* AddGroup(schema::Data* data) {
  auto* database = data->add_databases();
  FillSample(Fill::kRequired, database);
  auto* policy = database->add_retentionpolicies();
  FillSample(Fill::kRequired, policy);
  auto* group = policy->add_shardgroups();
  FillSample(Fill::kRequired, group);
  return group;
}

model::PublicState Decode(const schema::Data& data) {
  auto state = DecodeData(data.SerializeAsString());
  EXPECT_TRUE(state) << state.error().message;
  return state ? *state : model::PublicState{};
}

schema::Data Encode(const model::PublicState& state) {
  schema::Data data;
  EXPECT_TRUE(data.ParseFromString(EncodeData(state)));
  return data;
}

const model::ShardGroup& OnlyGroup(const model::PublicState& state) {
  return *state.databases.Find("")->retention_policies.Find("")->shard_groups.at(0);
}

TEST(DataCodec, ZeroTimesAreUnset) {
  schema::Data data = Minimal();
  schema::ShardGroupInfo* group = AddGroup(&data);
  group->set_truncatedat(0);
  const model::PublicState state = Decode(data);
  EXPECT_EQ(OnlyGroup(state).deleted_at, std::nullopt);
  EXPECT_EQ(OnlyGroup(state).truncated_at, std::nullopt);
  EXPECT_EQ(OnlyGroup(state).start_time, 0);
  group->clear_truncatedat();
  EXPECT_EQ(EncodeData(state), data.SerializeAsString());
}

TEST(DataCodec, TimesGoThroughTheirWholeRange) {
  for (const std::int64_t time : {std::numeric_limits<std::int64_t>::min(), std::int64_t{-1},
                                  std::numeric_limits<std::int64_t>::max()}) {
    schema::Data data = Minimal();
    schema::ShardGroupInfo* group = AddGroup(&data);
    group->set_starttime(time);
    group->set_endtime(time);
    group->set_deletedat(time);
    group->set_truncatedat(time);
    const model::PublicState state = Decode(data);
    EXPECT_EQ(OnlyGroup(state).deleted_at, time);
    EXPECT_EQ(EncodeData(state), data.SerializeAsString());
  }
}

/// As the reference does: the truncation is shown, as 0, until it is read back.
TEST(DataCodec, TheEpochIsLostToClients) {
  schema::Data data = Minimal();
  AddGroup(&data);
  const model::PublicState state = Decode(data);
  model::ShardGroup group = OnlyGroup(state);
  group.deleted_at = 0;
  group.truncated_at = 0;
  BackwardWriter out;
  EncodeFields(group, Form::kPublic, out);
  schema::ShardGroupInfo written;
  ASSERT_TRUE(written.ParseFromString(out.str()));
  EXPECT_TRUE(written.has_truncatedat());
  EXPECT_EQ(written.truncatedat(), 0);
  EXPECT_FALSE(written.has_deletedatepoch());
  EXPECT_FALSE(written.has_truncatedatepoch());
}

TEST(DataCodec, FieldsOfOursMeanNothingFromOutside) {
  schema::Data data = Minimal();
  schema::ShardGroupInfo* group = AddGroup(&data);
  group->set_deletedatepoch(true);
  group->GetReflection()->MutableUnknownFields(group)->AddVarint(1234, 1);
  const model::PublicState state = Decode(data);
  EXPECT_EQ(OnlyGroup(state).deleted_at, std::nullopt);
  group->clear_deletedatepoch();
  group->GetReflection()->MutableUnknownFields(group)->Clear();
  EXPECT_EQ(EncodeData(state), data.SerializeAsString());
}

TEST(DataCodec, LegacyNodesStandForDataNodes) {
  schema::Data data = Minimal();
  data.add_datanodes()->set_id(1);
  data.add_nodes()->set_id(2);
  const schema::Data written = Encode(Decode(data));
  EXPECT_EQ(written.nodes_size(), 0);
  ASSERT_EQ(written.datanodes_size(), 1);
  EXPECT_EQ(written.datanodes(0).id(), 2U);
  EXPECT_TRUE(written.datanodes(0).has_addr());
  EXPECT_TRUE(written.datanodes(0).has_tcpaddr());
}

TEST(DataCodec, LegacyOwnerIdsStandForOwners) {
  schema::Data data = Minimal();
  schema::ShardInfo* shard = AddGroup(&data)->add_shards();
  shard->set_id(9);
  shard->add_owners()->set_nodeid(1);
  shard->add_ownerids(2);
  // Packed as well: readers of the protocol take both.
  shard->GetReflection()->MutableUnknownFields(shard)->AddLengthDelimited(2, "\x03\x04");
  const schema::Data data_written = Encode(Decode(data));
  const schema::ShardInfo& written =
      data_written.databases(0).retentionpolicies(0).shardgroups(0).shards(0);
  EXPECT_EQ(written.ownerids_size(), 0);
  ASSERT_EQ(written.owners_size(), 3);
  EXPECT_EQ(written.owners(0).nodeid(), 2U);
  EXPECT_EQ(written.owners(2).nodeid(), 4U);
}

TEST(DataCodec, TheLastPrivilegeForADatabaseCounts) {
  schema::Data data = Minimal();
  schema::UserInfo* user = data.add_users();
  FillSample(Fill::kRequired, user);
  for (const auto& [database, privilege] : {std::pair{"b", 1}, {"a", 2}, {"b", 3}}) {
    schema::UserPrivilege* grant = user->add_privileges();
    grant->set_database(database);
    grant->set_privilege(privilege);
  }
  const schema::Data data_written = Encode(Decode(data));
  const schema::UserInfo& written = data_written.users(0);
  ASSERT_EQ(written.privileges_size(), 2);
  EXPECT_EQ(written.privileges(0).database(), "a");
  EXPECT_EQ(written.privileges(1).database(), "b");
  EXPECT_EQ(written.privileges(1).privilege(), 3);
}

TEST(DataCodec, NamesNeedNotBeUnique) {
  schema::Data data = Minimal();
  AddGroup(&data);
  AddGroup(&data);
  EXPECT_EQ(EncodeData(Decode(data)), data.SerializeAsString());
}

TEST(DataCodec, SaysWhichFieldIsMissing) {
  schema::Data data = Minimal();
  AddGroup(&data)->add_shards();
  EXPECT_EQ(DecodeData(data.SerializePartialAsString()).error(),
            (Error{ErrorCode::kCorrupt,
                   "metadata: Databases: RetentionPolicies: ShardGroups: Shards: required field "
                   "\"ID\" not set"}));
}

/// Why `data` can't be decoded into `bytes_left` of memory; empty if it can.
std::string ErrorWithin(std::size_t bytes_left, const schema::Data& data) {
  DecodeScope scope;
  DataMessage message;
  scope.bytes_left = bytes_left;
  const bool is_decoded = DecodeMessage(data.SerializeAsString(), scope, &message);
  EXPECT_EQ(is_decoded, scope.error.empty());
  return scope.error;
}

/// Few bytes can ask for large structs: they are refused before they have them.
TEST(DataCodec, MemoryIsBounded) {
  schema::Data data = Minimal();
  for (int i = 0; i < 100; ++i) AddGroup(&data);
  EXPECT_EQ(ErrorWithin(10'000, data), "too many messages");
  EXPECT_EQ(ErrorWithin(1'000'000, data), "");
}

/// Each id of the old form becomes an owner.
TEST(DataCodec, MemoryForOwnersOfTheOldFormIsBounded) {
  schema::Data data = Minimal();
  schema::ShardInfo* shard = AddGroup(&data)->add_shards();
  shard->set_id(1);
  for (std::uint64_t id = 1; id <= 1000; ++id) shard->add_ownerids(id);
  EXPECT_EQ(ErrorWithin(50'000, data), "too many messages");
}

}  // namespace
}  // namespace almanac::wire
