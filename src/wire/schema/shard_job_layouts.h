// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Field tables for shard jobs and placement, in commands and in snapshots.
//
// Layer: wire, private to the codecs.
#pragma once

#include <tuple>

#include "model/jobs/database_moves.h"
#include "model/jobs/shard_commands.h"
#include "model/jobs/shard_jobs.h"
#include "model/placement/placement.h"
#include "wire/protobuf/layout.h"

namespace almanac::wire {

template <>
struct Value<model::JobKind> : Varint<model::JobKind> {};
template <>
struct Value<model::JobState> : Varint<model::JobState> {};
template <>
struct Value<model::TaskKind> : Varint<model::TaskKind> {
  static void Encode(std::uint32_t number, model::TaskKind kind, BackwardWriter& out) {
    Varint::Encode(number, model::StoredKind(kind), out);
  }
};
template <>
struct Value<model::TaskWait> : Varint<model::TaskWait> {};
template <>
struct Value<model::RetiredCopy> : Varint<model::RetiredCopy> {};
template <>
struct Value<model::MovePhase> : Varint<model::MovePhase> {};
template <>
struct Value<model::TaskStep> : Varint<model::TaskStep> {};
template <>
struct Value<model::TaskResult> : Varint<model::TaskResult> {};
template <>
struct Value<model::CopyOrigin> : Varint<model::CopyOrigin> {};

template <>
struct Layout<model::ShardTask> {
  using T = model::ShardTask;
  static constexpr auto kRows = std::tuple{Required(1, "shard", &T::shard),
                                           Required(2, "kind", &T::kind),
                                           Required(3, "source", &T::source),
                                           Required(4, "destination", &T::destination),
                                           Required(5, "replaced", &T::replaced),
                                           Required(6, "bytes", &T::bytes),
                                           Required(7, "reason", &T::reason),
                                           Required(8, "step", &T::step),
                                           Required(9, "result", &T::result),
                                           Required(10, "detail", &T::detail),
                                           Required(11, "missing_values", &T::missing_values),
                                           Required(12, "differing_values", &T::differing_values),
                                           Defaulted(13, "move", &T::move),
                                           Defaulted(14, "wait", &T::wait),
                                           Defaulted(15, "outcome", &T::outcome),
                                           Defaulted(16, "is_late", &T::is_late),
                                           Defaulted(17, "retired", &T::retired),
                                           Defaulted(18, "is_behind", &T::is_behind)};
};

template <>
struct Layout<model::DatabaseMove> {
  using T = model::DatabaseMove;
  static constexpr auto kRows =
      std::tuple{Required(1, "database", &T::database), Repeated(2, "homes", &T::homes),
                 Repeated(3, "former_homes", &T::former_homes), Required(4, "phase", &T::phase)};
};

template <>
struct Layout<model::HoldTask> {
  using T = model::HoldTask;
  static constexpr auto kRows = std::tuple{Required(1, "job", &T::job),
                                           Required(2, "task", &T::task),
                                           Required(3, "from_wait", &T::from),
                                           Required(4, "to_wait", &T::to),
                                           Required(5, "outcome", &T::outcome),
                                           Required(6, "detail", &T::detail),
                                           Required(7, "missing_values", &T::missing_values),
                                           Required(8, "is_unknown_copy", &T::is_unknown_copy),
                                           Defaulted(9, "disks_as_of", &T::disks_as_of),
                                           Defaulted(10, "is_behind", &T::is_behind)};
};

template <>
struct Layout<model::MoveDatabase> {
  using T = model::MoveDatabase;
  static constexpr auto kRows =
      std::tuple{Required(1, "job", &T::job), Required(2, "move", &T::move),
                 Required(3, "phase", &T::phase), Defaulted(4, "disks_as_of", &T::disks_as_of)};
};

template <>
struct Layout<model::NodeLabel> {
  using T = model::NodeLabel;
  static constexpr auto kRows =
      std::tuple{Required(1, "key", &T::key), Required(2, "value", &T::value)};
};

template <>
struct Layout<model::NodeMarks> {
  using T = model::NodeMarks;
  static constexpr auto kRows =
      std::tuple{Required(1, "node", &T::node),
                 Repeated(2, "labels", &T::labels),
                 Required(3, "is_draining", &T::is_draining),
                 Required(4, "has_unknown_copies", &T::has_unknown_copies),
                 Defaulted(5, "free_bytes", &T::free_bytes),
                 Defaulted(6, "new_homes", &T::new_homes)};
};

template <>
struct Layout<model::NodeSpace> {
  using T = model::NodeSpace;
  static constexpr auto kRows =
      std::tuple{Required(1, "node", &T::node), Required(2, "free_bytes", &T::free_bytes)};
};

template <>
struct Layout<model::SetFreeSpace> {
  static constexpr auto kRows = std::tuple{Repeated(1, "nodes", &model::SetFreeSpace::nodes)};
};

template <>
struct Layout<model::StartJob> {
  using T = model::StartJob;
  static constexpr auto kRows =
      std::tuple{Required(1, "kind", &T::kind),     Required(2, "description", &T::description),
                 Repeated(3, "tasks", &T::tasks),   Required(4, "grace", &T::grace),
                 Repeated(5, "absent", &T::absent), Required(6, "request", &T::request),
                 Repeated(7, "moves", &T::moves),   Defaulted(8, "disks_as_of", &T::disks_as_of)};
};

template <>
struct Layout<model::SetJobState> {
  using T = model::SetJobState;
  static constexpr auto kRows =
      std::tuple{Required(1, "job", &T::job), Required(2, "state", &T::state)};
};

template <>
struct Layout<model::ChangeShardOwners> {
  using T = model::ChangeShardOwners;
  static constexpr auto kRows = std::tuple{Required(1, "shard", &T::shard),
                                           Required(2, "add", &T::add),
                                           Required(3, "remove", &T::remove),
                                           Repeated(4, "required_owners", &T::required),
                                           Required(5, "is_unknown_copy", &T::is_unknown_copy),
                                           Required(6, "only_if_ownerless", &T::only_if_ownerless),
                                           Defaulted(7, "disks_as_of", &T::disks_as_of)};
};

template <>
struct Layout<model::AdvanceTask> {
  using T = model::AdvanceTask;
  static constexpr auto kRows = std::tuple{Required(1, "job", &T::job),
                                           Required(2, "task", &T::task),
                                           Required(3, "from_step", &T::from),
                                           Required(4, "to_step", &T::to),
                                           Required(5, "result", &T::result),
                                           Required(6, "detail", &T::detail),
                                           Required(7, "missing_values", &T::missing_values),
                                           Required(8, "differing_values", &T::differing_values),
                                           Optional(9, "owners", &T::owners),
                                           Defaulted(10, "disks_as_of", &T::disks_as_of),
                                           Defaulted(11, "has_proof", &T::has_proof),
                                           Defaulted(12, "is_behind", &T::is_behind)};
};

template <>
struct Layout<model::CancelTask> {
  using T = model::CancelTask;
  static constexpr auto kRows =
      std::tuple{Required(1, "job", &T::job), Required(2, "task", &T::task)};
};

template <>
struct Layout<model::SetNodeLabels> {
  using T = model::SetNodeLabels;
  static constexpr auto kRows =
      std::tuple{Required(1, "node", &T::node), Repeated(2, "set", &T::set),
                 Repeated(3, "remove", &T::remove)};
};

template <>
struct Layout<model::RestoreNodeLabels> {
  using T = model::RestoreNodeLabels;
  static constexpr auto kRows = std::tuple{Repeated(1, "nodes", &T::nodes)};
};

template <>
struct Layout<model::SetNodeDraining> {
  using T = model::SetNodeDraining;
  static constexpr auto kRows =
      std::tuple{Required(1, "node", &T::node), Required(2, "is_draining", &T::is_draining)};
};

template <>
struct Layout<model::SetZoneLabel> {
  using T = model::SetZoneLabel;
  static constexpr auto kRows = std::tuple{Required(1, "key", &T::key)};
};

template <>
struct Layout<model::SetBarrier> {
  using T = model::SetBarrier;
  static constexpr auto kRows = std::tuple{Required(1, "token", &T::token)};
};

template <>
struct Layout<model::CopyRecord> {
  using T = model::CopyRecord;
  static constexpr auto kRows =
      std::tuple{Required(1, "shard", &T::shard), Required(2, "node", &T::node),
                 Required(3, "origin", &T::origin), Required(4, "recorded_at", &T::recorded_at)};
};

template <>
struct Layout<model::ForgetCopies> {
  using T = model::ForgetCopies;
  static constexpr auto kRows = std::tuple{Repeated(1, "records", &T::records)};
};

template <>
struct Layout<model::RefillReplica> {
  using T = model::RefillReplica;
  static constexpr auto kRows = std::tuple{
      Required(1, "job", &T::job), Required(2, "task", &T::task), Required(3, "source", &T::source),
      Required(4, "destination", &T::destination), Defaulted(5, "disks_as_of", &T::disks_as_of)};
};

// In a snapshot, jobs and tasks are records of their own.

template <>
struct Layout<model::ShardJob> {
  using T = model::ShardJob;
  static constexpr auto kRows = std::tuple{Required(1, "id", &T::id),
                                           Required(2, "kind", &T::kind),
                                           Required(3, "state", &T::state),
                                           Required(4, "description", &T::description),
                                           Required(5, "request", &T::request),
                                           Required(6, "grace", &T::grace),
                                           Repeated(7, "absent", &T::absent),
                                           Required(8, "started_at", &T::started_at),
                                           Required(9, "advanced_at", &T::advanced_at),
                                           Repeated(10, "moves", &T::moves),
                                           Defaulted(11, "disks_as_of", &T::disks_as_of)};
};

template <>
struct Layout<model::ShardJobs> {
  using T = model::ShardJobs;
  static constexpr auto kRows = std::tuple{Required(1, "last_id", &T::last_id)};
};

template <>
struct Layout<model::Placement> {
  using T = model::Placement;
  static constexpr auto kRows =
      std::tuple{Required(1, "zone_label", &T::zone_label), Repeated(2, "nodes", &T::nodes)};
};

}  // namespace almanac::wire
