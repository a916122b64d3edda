// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Between the messages of data_layouts.h and the model, for the codecs of Data, SetData and
// snapshots.
//
// Layer: wire, private to the codecs.
#pragma once

#include "model/cluster.h"
#include "wire/protobuf/backward_writer.h"
#include "wire/protobuf/rope_writer.h"
#include "wire/schema/data_layouts.h"

namespace almanac::wire {

/// What clients of the protocol get, or what we keep for ourselves: only the latter has fields of
/// ours.
enum class Form { kPublic, kSnapshot };

/// How much of a tree goes into its message. kHead leaves out what a snapshot has in records of its
/// own.
enum class Extent { kHead, kWhole };

[[nodiscard]] model::ShardGroup ToModel(ShardGroupMessage message);
[[nodiscard]] model::RetentionPolicy ToModel(RetentionPolicyMessage message);
[[nodiscard]] model::Database ToModel(DatabaseMessage message);
[[nodiscard]] model::User ToModel(UserMessage message);
[[nodiscard]] model::PublicState ToModel(DataMessage message);

// Each writes the fields of one message, last to first, without its length and tag.
void EncodeFields(const model::ShardGroup& group, Form form, BackwardWriter& out);
/// kHead: without shard groups.
void EncodeFields(const model::RetentionPolicy& policy, Extent extent, BackwardWriter& out);
/// kHead: without retention policies.
void EncodeFields(const model::Database& database, Extent extent, BackwardWriter& out);
void EncodeFields(const model::User& user, BackwardWriter& out);
/// kHead: without databases and users.
void EncodeFields(const model::PublicState& state, Extent extent, BackwardWriter& out);
/// The whole of it, with the bytes that its parts remember.
void EncodeFields(const model::PublicState& state, RopeWriter& out);

}  // namespace almanac::wire
