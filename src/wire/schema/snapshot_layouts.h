// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The messages of snapshots that are ours alone, as tables (layout.h), and the numbers of the
// records.
//
// Layer: wire, private to the snapshot codec.
#pragma once

#include <cstdint>
#include <tuple>
#include <vector>

#include "base/digest.h"
#include "base/strong_id.h"
#include "model/backups/restores.h"
#include "model/cluster.h"
#include "model/node.h"
#include "wire/protobuf/layout.h"
#include "wire/schema/access_layouts.h"
#include "wire/schema/doubt_layouts.h"
#include "wire/schema/event_layouts.h"
#include "wire/schema/gap_layouts.h"
#include "wire/schema/node_layouts.h"
#include "wire/schema/observation_layouts.h"
#include "wire/schema/restore_layouts.h"
#include "wire/schema/shard_job_layouts.h"

namespace almanac::wire {

/// Fields of almanac.schema.Snapshot.
enum SnapshotField : std::uint32_t { kSnapshotVersionField = 1, kSnapshotRecordField = 2 };

/// Fields of almanac.schema.SnapshotRecord: what a record holds.
enum class RecordKind : std::uint32_t {
  kData = 1,
  kDatabase = 2,
  kRetentionPolicy = 3,
  kShardGroup = 4,
  kUser = 5,
  kPrivateState = 6,
  kEnd = 15,
  kClientSession = 20,
  kLease = 21,
  kRemovalJob = 22,
  kEvent = 45,
  kPlacement = 30,
  kShardJobs = 31,
  kShardJob = 32,
  kShardTask = 33,
  kCopyRecord = 34,
  kAccount = 40,
  kRole = 41,
  kRestores = 50,
  kOpenRestore = 51,
  kRestorePlan = 52,
  kObservations = 55,
  kShardVerdict = 56,
  kShardNote = 57,
  kCopyState = 58,
  kDisks = 60,
  kPlacementRules = 61,
  kMaintenance = 62,
  kGaps = 63,
};

template <>
struct Layout<model::Member> {
  using T = model::Member;
  static constexpr auto kRows = std::tuple{
      Required(1, "raft_id", &T::raft_id), Required(2, "http_address", &T::http_address),
      Required(3, "raft_address", &T::raft_address), Required(4, "node_id", &T::node_id)};
};

struct PrivateStateMessage {
  model::GroupId group_id{};
  std::int64_t cluster_time = 0;
  RaftId next_raft_id;
  std::vector<model::Member> members;
  std::vector<NodeId> meta_node_order;
};

template <>
struct Layout<PrivateStateMessage> {
  using T = PrivateStateMessage;
  static constexpr auto kRows = std::tuple{
      Required(1, "group_id", &T::group_id), Required(2, "cluster_time", &T::cluster_time),
      Required(3, "next_raft_id", &T::next_raft_id), Repeated(4, "members", &T::members),
      Repeated(5, "meta_node_order", &T::meta_node_order)};
};

template <>
struct Layout<model::Lease> {
  using T = model::Lease;
  static constexpr auto kRows = std::tuple{Required(1, "name", &T::name),
                                           Required(2, "owner", &T::owner),
                                           Required(3, "expires_at", &T::expires_at),
                                           Required(4, "expires_wall", &T::expires_wall),
                                           Required(5, "duration", &T::duration),
                                           Required(6, "token", &T::token),
                                           Repeated(7, "runners", &T::runners)};
};

template <>
struct Value<model::RemovalStep> : Varint<model::RemovalStep> {};

template <>
struct Layout<model::RemovalJob> {
  using T = model::RemovalJob;
  static constexpr auto kRows = std::tuple{Required(1, "raft_id", &T::raft_id),
                                           Required(2, "node_id", &T::node_id),
                                           Required(3, "http_address", &T::http_address),
                                           Required(4, "raft_address", &T::raft_address),
                                           Required(5, "step", &T::step),
                                           Required(6, "begun_at", &T::begun_at),
                                           Required(7, "is_forced", &T::is_forced),
                                           Required(8, "request", &T::request),
                                           Required(9, "begun_wall", &T::begun_wall)};
};

template <>
struct Layout<model::Outcome> {
  using T = model::Outcome;
  static constexpr auto kRows =
      std::tuple{Defaulted(1, "error", &T::error), Defaulted(2, "value", &T::value)};
};

template <>
struct Layout<model::RecordedOutcome> {
  using T = model::RecordedOutcome;
  static constexpr auto kRows =
      std::tuple{Required(1, "sequence", &T::sequence), Required(2, "index", &T::index),
                 Required(3, "outcome", &T::outcome)};
};

template <>
struct Layout<model::ClientSession> {
  using T = model::ClientSession;
  static constexpr auto kRows = std::tuple{
      Required(1, "client", &T::client), Required(2, "last_used", &T::last_used),
      Required(3, "forgotten_below", &T::forgotten_below), Repeated(4, "outcomes", &T::outcomes)};
};

template <>
struct Layout<model::DoubtfulBackup> {
  using T = model::DoubtfulBackup;
  static constexpr auto kRows =
      std::tuple{Required(1, "name", &T::name), Required(2, "selection", &T::selection),
                 Required(3, "shards", &T::shards)};
};

template <>
struct Layout<model::Restores> {
  using T = model::Restores;
  static constexpr auto kRows =
      std::tuple{Required(1, "last_id", &T::last_id),
                 Required(2, "last_complete_backup", &T::last_complete_backup),
                 Optional(3, "last_complete_cluster_time", &T::last_complete_cluster_time),
                 Optional(4, "doubtful", &T::doubtful)};
};

template <>
struct Layout<model::OpenRestore> {
  using T = model::OpenRestore;
  static constexpr auto kRows = std::tuple{Required(1, "id", &T::id),
                                           Required(2, "source", &T::source),
                                           Required(3, "backup", &T::backup),
                                           Required(4, "runner", &T::runner),
                                           Required(5, "held_until", &T::held_until),
                                           Required(6, "held_until_wall", &T::held_until_wall),
                                           Required(7, "begun_at", &T::begun_at),
                                           Required(8, "shards_after", &T::shards_after),
                                           Required(9, "last_shard", &T::last_shard),
                                           Required(10, "groups_after", &T::groups_after),
                                           Required(11, "last_group", &T::last_group)};
};

template <>
struct Layout<model::RestorePlan> {
  using T = model::RestorePlan;
  static constexpr auto kRows = std::tuple{Repeated(1, "databases", &T::databases)};
};

struct SnapshotEndMessage {
  std::uint64_t records = 0;
  Digest full_digest;
};

template <>
struct Value<Digest> {
  static constexpr WireType kType = WireType::kFixed64;
  static bool Decode(const Field& field, DecodeScope&, Digest* out) {
    out->value = field.scalar;
    return true;
  }
  static void Encode(std::uint32_t number, Digest value, BackwardWriter& out) {
    out.Fixed64Field(number, value.value);
  }
};

template <>
struct Layout<SnapshotEndMessage> {
  using T = SnapshotEndMessage;
  static constexpr auto kRows =
      std::tuple{Required(1, "records", &T::records), Required(2, "full_digest", &T::full_digest)};
};

}  // namespace almanac::wire
