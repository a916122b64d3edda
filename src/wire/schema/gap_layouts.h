// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Field tables for the record of gaps, in commands and in snapshots.
//
// Layer: wire, private to the codecs.
#pragma once

#include <tuple>

#include "model/conditions/gaps.h"
#include "wire/schema/node_layouts.h"

namespace almanac::wire {

template <>
struct Value<model::CopyGapStage> : Varint<model::CopyGapStage> {};

template <>
struct Value<model::ResultGapStage> : Varint<model::ResultGapStage> {};

template <>
struct Value<model::GapEventKind> : Varint<model::GapEventKind> {};

template <>
struct Layout<model::Deletion> {
  using T = model::Deletion;
  static constexpr auto kRows =
      std::tuple{Required(1, "database", &T::database), Required(2, "time", &T::time),
                 Defaulted(3, "last_shard", &T::last_shard)};
};

template <>
struct Layout<model::Separation> {
  using T = model::Separation;
  static constexpr auto kRows =
      std::tuple{Required(1, "other", &T::other), Required(2, "time", &T::time)};
};

template <>
struct Layout<model::NodeTimes> {
  using T = model::NodeTimes;
  static constexpr auto kRows = std::tuple{Required(1, "node", &T::node),
                                           Required(2, "gateway", &T::gateway),
                                           Required(3, "watched_since", &T::watched_since),
                                           Required(4, "silent_since", &T::silent_since),
                                           Required(5, "started", &T::started),
                                           Required(6, "alive_at", &T::alive_at),
                                           Required(7, "failed_runs", &T::failed_runs),
                                           Required(8, "left_at", &T::left_at),
                                           Required(9, "returned_at", &T::returned_at),
                                           Required(10, "owed_since", &T::owed_since),
                                           Required(11, "settled_at", &T::settled_at),
                                           Required(12, "stopped_at", &T::stopped_at),
                                           Repeated(13, "separations", &T::separations),
                                           Required(14, "present_since", &T::present_since)};
};

template <>
struct Layout<model::CopyGap> {
  using T = model::CopyGap;
  static constexpr auto kRows =
      std::tuple{Required(1, "shard", &T::shard),
                 Required(2, "source", &T::source),
                 Required(3, "target", &T::target),
                 Required(4, "until", &T::until),
                 Required(5, "since", &T::since),
                 Required(6, "doubt", &T::doubt),
                 Required(7, "stage", &T::stage),
                 Required(8, "present_since", &T::present_since),
                 Defaulted(9, "has_target_stopped", &T::has_target_stopped)};
};

template <>
struct Layout<model::KnownQuery> {
  using T = model::KnownQuery;
  static constexpr auto kRows =
      std::tuple{Required(1, "database", &T::database), Required(2, "name", &T::name),
                 Required(3, "text", &T::text), Required(4, "since", &T::since)};
};

template <>
struct Layout<model::ResultGap> {
  using T = model::ResultGap;
  static constexpr auto kRows = std::tuple{Required(1, "id", &T::id),
                                           Required(2, "database", &T::database),
                                           Required(3, "query", &T::query),
                                           Required(4, "from", &T::from),
                                           Required(5, "until", &T::until),
                                           Required(6, "stage", &T::stage),
                                           Required(7, "opened_at", &T::opened_at),
                                           Required(8, "next", &T::next),
                                           Required(9, "order", &T::order),
                                           Required(10, "is_forced", &T::is_forced),
                                           Required(11, "why", &T::why),
                                           Required(12, "needs_force", &T::needs_force)};
};

template <>
struct Layout<model::GapEvent> {
  using T = model::GapEvent;
  static constexpr auto kRows =
      std::tuple{Required(1, "kind", &T::kind), Required(2, "database", &T::database),
                 Required(3, "object", &T::object), Required(4, "detail", &T::detail)};
};

template <>
struct Layout<model::NoteGaps> {
  using T = model::NoteGaps;
  static constexpr auto kRows =
      std::tuple{Repeated(1, "deletions", &T::deletions), Repeated(2, "nodes", &T::nodes),
                 Repeated(3, "copies", &T::copies),       Repeated(4, "queries", &T::queries),
                 Repeated(5, "results", &T::results),     Repeated(6, "events", &T::events)};
};

template <>
struct Value<model::DeleteStage> : Varint<model::DeleteStage> {};

template <>
struct Layout<model::RecordedDelete> {
  using T = model::RecordedDelete;
  static constexpr auto kRows = std::tuple{Required(1, "id", &T::id),
                                           Required(2, "database", &T::database),
                                           Repeated(3, "measurements", &T::measurements),
                                           Required(4, "first", &T::first),
                                           Required(5, "last", &T::last),
                                           Required(6, "stage", &T::stage),
                                           Required(7, "at", &T::at),
                                           Required(8, "last_shard", &T::last_shard),
                                           Repeated(9, "shards", &T::shards)};
};

template <>
struct Layout<model::PendingDrop> {
  using T = model::PendingDrop;
  static constexpr auto kRows = std::tuple{Required(1, "id", &T::id),
                                           Required(2, "database", &T::database),
                                           Repeated(3, "shards", &T::shards),
                                           Repeated(4, "nodes", &T::nodes),
                                           Required(5, "holds_name", &T::holds_name),
                                           Required(6, "is_running", &T::is_running)};
};

template <>
struct Layout<model::NotedPort> {
  using T = model::NotedPort;
  static constexpr auto kRows =
      std::tuple{Required(1, "node", &T::node), Required(2, "is_guarded", &T::is_guarded)};
};

template <>
struct Layout<model::BeginDelete> {
  using T = model::BeginDelete;
  static constexpr auto kRows =
      std::tuple{Required(1, "statement", &T::statement), Required(2, "object", &T::object),
                 Required(3, "detail", &T::detail)};
};

template <>
struct Layout<model::DropEverywhere> {
  using T = model::DropEverywhere;
  static constexpr auto kRows =
      std::tuple{Required(1, "id", &T::id), Required(2, "database", &T::database),
                 Required(3, "policy", &T::policy), Required(4, "shard", &T::shard)};
};

template <>
struct Layout<model::DeleteProgress> {
  using T = model::DeleteProgress;
  static constexpr auto kRows =
      std::tuple{Required(1, "id", &T::id), Required(2, "stage", &T::stage),
                 Repeated(3, "unequal", &T::unequal)};
};

template <>
struct Layout<model::DropProgress> {
  using T = model::DropProgress;
  static constexpr auto kRows =
      std::tuple{Required(1, "id", &T::id), Repeated(2, "cleared", &T::cleared)};
};

template <>
struct Layout<model::NoteDeletes> {
  using T = model::NoteDeletes;
  static constexpr auto kRows =
      std::tuple{Repeated(1, "deletes", &T::deletes), Repeated(2, "drops", &T::drops),
                 Repeated(3, "ports", &T::ports)};
};

template <>
struct Layout<model::Gaps> {
  using T = model::Gaps;
  static constexpr auto kRows =
      std::tuple{Repeated(1, "deletions", &T::deletions), Repeated(2, "nodes", &T::nodes),
                 Repeated(3, "copies", &T::copies),       Repeated(4, "queries", &T::queries),
                 Repeated(5, "results", &T::results),     Required(6, "last_id", &T::last_id),
                 Repeated(7, "deletes", &T::deletes),     Repeated(8, "drops", &T::drops),
                 Repeated(9, "ports", &T::ports)};
};

}  // namespace almanac::wire
