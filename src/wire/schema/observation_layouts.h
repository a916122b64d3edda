// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Field tables for observations, in commands and in snapshots.
//
// Layer: wire, private to the codecs.
#pragma once

#include <tuple>

#include "model/conditions/observations.h"
#include "wire/protobuf/layout.h"

namespace almanac::wire {

template <>
struct Value<model::NodeCondition> : Varint<model::NodeCondition> {};

template <>
struct Layout<model::IncompleteCopy> {
  using T = model::IncompleteCopy;
  static constexpr auto kRows =
      std::tuple{Required(1, "node", &T::node), Required(2, "missing", &T::missing)};
};

template <>
struct Layout<model::VerifiedCopy> {
  using T = model::VerifiedCopy;
  static constexpr auto kRows =
      std::tuple{Required(1, "node", &T::node), Required(2, "digest", &T::digest),
                 Required(3, "bytes", &T::bytes), Required(4, "is_checked", &T::is_checked)};
};

template <>
struct Layout<model::ShardVerdict> {
  using T = model::ShardVerdict;
  static constexpr auto kRows = std::tuple{Required(1, "shard", &T::shard),
                                           Required(2, "listings", &T::listings),
                                           Required(3, "compared_at", &T::compared_at),
                                           Repeated(4, "incomplete", &T::incomplete),
                                           Required(5, "conflicts", &T::conflicts),
                                           Required(6, "problem", &T::problem),
                                           Repeated(7, "unindexed", &T::unindexed),
                                           Defaulted(8, "disks_as_of", &T::disks_as_of),
                                           Repeated(9, "copies", &T::copies),
                                           Defaulted(10, "doubts_as_of", &T::doubts_as_of)};
};

template <>
struct Layout<model::RecordVerdicts> {
  using T = model::RecordVerdicts;
  static constexpr auto kRows =
      std::tuple{Repeated(1, "verdicts", &T::verdicts), Repeated(2, "forgotten", &T::forgotten)};
};

template <>
struct Layout<model::NoteNode> {
  using T = model::NoteNode;
  static constexpr auto kRows =
      std::tuple{Required(1, "node", &T::node), Required(2, "condition", &T::condition),
                 Required(3, "holds", &T::holds), Required(4, "cause", &T::cause)};
};

template <>
struct Layout<model::NotedProcess> {
  using T = model::NotedProcess;
  static constexpr auto kRows =
      std::tuple{Required(1, "node", &T::node), Required(2, "started", &T::started),
                 Required(3, "failed_runs", &T::failed_runs)};
};

template <>
struct Layout<model::NoteProcess> {
  using T = model::NoteProcess;
  static constexpr auto kRows = std::tuple{Required(1, "process", &T::process),
                                           Required(2, "has_restarted", &T::has_restarted),
                                           Required(3, "gap_since", &T::gap_since)};
};

template <>
struct Layout<model::NoteLeader> {
  using T = model::NoteLeader;
  static constexpr auto kRows = std::tuple{Required(1, "leader", &T::leader)};
};

template <>
struct Value<model::ShardPresence> : Varint<model::ShardPresence> {};

template <>
struct Layout<model::ShardNote> {
  using T = model::ShardNote;
  static constexpr auto kRows =
      std::tuple{Required(1, "shard", &T::shard),
                 Required(2, "presence", &T::presence),
                 Required(3, "bytes", &T::bytes),
                 Required(4, "modified_at", &T::modified_at),
                 Required(5, "has_dropped_handoff", &T::has_dropped_handoff),
                 Required(6, "new_bytes", &T::new_bytes),
                 Repeated(7, "missed_by", &T::missed_by)};
};

template <>
struct Layout<model::NoteShards> {
  using T = model::NoteShards;
  static constexpr auto kRows =
      std::tuple{Repeated(1, "notes", &T::notes), Repeated(2, "forgotten", &T::forgotten)};
};

template <>
struct Layout<model::GiveUpShards> {
  using T = model::GiveUpShards;
  static constexpr auto kRows = std::tuple{Repeated(1, "shards", &T::shards)};
};

template <>
struct Layout<model::NotedCondition> {
  using T = model::NotedCondition;
  static constexpr auto kRows =
      std::tuple{Required(1, "node", &T::node), Required(2, "condition", &T::condition),
                 Required(3, "since", &T::since)};
};

template <>
struct Layout<model::Debt> {
  using T = model::Debt;
  static constexpr auto kRows =
      std::tuple{Required(1, "sender", &T::sender), Required(2, "disks_as_of", &T::disks_as_of),
                 Repeated(3, "shards", &T::shards)};
};

template <>
struct Layout<model::Absence> {
  using T = model::Absence;
  static constexpr auto kRows =
      std::tuple{Required(1, "node", &T::node), Required(2, "left_at", &T::left_at),
                 Required(3, "returned_at", &T::returned_at), Required(4, "started", &T::started),
                 Repeated(5, "debts", &T::debts)};
};

/// In a snapshot, the verdicts and the notes are records of their own.
template <>
struct Layout<model::Observations> {
  using T = model::Observations;
  static constexpr auto kRows =
      std::tuple{Required(1, "leader", &T::leader), Repeated(2, "conditions", &T::conditions),
                 Repeated(9, "processes", &T::processes), Repeated(10, "absences", &T::absences)};
};

}  // namespace almanac::wire
