// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Field tables for the commands of model/backups/restore_commands.h.
//
// Layer: wire, private to the codecs.
#pragma once

#include <tuple>

#include "model/backups/restore_commands.h"
#include "wire/protobuf/layout.h"
#include "wire/schema/access_layouts.h"
#include "wire/schema/observation_layouts.h"

namespace almanac::wire {

template <>
struct Layout<model::RestoredShard> {
  using T = model::RestoredShard;
  static constexpr auto kRows =
      std::tuple{Required(1, "source", &T::source), Required(2, "id", &T::id),
                 Repeated(3, "owners", &T::owners)};
};

template <>
struct Layout<model::RestoredGroup> {
  using T = model::RestoredGroup;
  static constexpr auto kRows =
      std::tuple{Required(1, "id", &T::id), Required(2, "start_time", &T::start_time),
                 Required(3, "end_time", &T::end_time),
                 Optional(4, "truncated_at", &T::truncated_at), Repeated(5, "shards", &T::shards)};
};

template <>
struct Layout<model::RestoredPolicy> {
  using T = model::RestoredPolicy;
  static constexpr auto kRows =
      std::tuple{Required(1, "name", &T::name), Required(2, "duration", &T::duration),
                 Required(3, "shard_group_duration", &T::shard_group_duration),
                 Required(4, "replica_n", &T::replica_n), Repeated(5, "groups", &T::groups)};
};

template <>
struct Layout<model::RestoredQuery> {
  using T = model::RestoredQuery;
  static constexpr auto kRows =
      std::tuple{Required(1, "name", &T::name), Required(2, "query", &T::query)};
};

template <>
struct Layout<model::RestoredDatabase> {
  using T = model::RestoredDatabase;
  static constexpr auto kRows =
      std::tuple{Required(1, "name", &T::name), Required(2, "default_policy", &T::default_policy),
                 Repeated(3, "policies", &T::policies), Repeated(4, "queries", &T::queries)};
};

template <>
struct Layout<model::RestoredUser> {
  using T = model::RestoredUser;
  static constexpr auto kRows =
      std::tuple{Required(1, "name", &T::name), Required(2, "hash", &T::hash),
                 Required(3, "admin", &T::admin), Repeated(4, "grants", &T::grants)};
};

template <>
struct Layout<model::BeginRestore> {
  using T = model::BeginRestore;
  static constexpr auto kRows =
      std::tuple{Required(1, "source", &T::source),       Required(2, "backup", &T::backup),
                 Required(3, "runner", &T::runner),       Required(4, "hold", &T::hold),
                 Repeated(5, "databases", &T::databases), Repeated(6, "absent", &T::absent),
                 Defaulted(7, "ids_above", &T::ids_above)};
};

template <>
struct Layout<model::HoldRestore> {
  using T = model::HoldRestore;
  static constexpr auto kRows =
      std::tuple{Required(1, "id", &T::id), Required(2, "runner", &T::runner),
                 Required(3, "hold", &T::hold), Required(4, "is_renewal", &T::is_renewal)};
};

template <>
struct Layout<model::FinishRestore> {
  using T = model::FinishRestore;
  static constexpr auto kRows =
      std::tuple{Required(1, "id", &T::id),       Required(2, "runner", &T::runner),
                 Repeated(3, "users", &T::users), Repeated(4, "accounts", &T::accounts),
                 Repeated(5, "roles", &T::roles), Repeated(6, "loaded", &T::loaded)};
};

template <>
struct Layout<model::AbortRestore> {
  using T = model::AbortRestore;
  static constexpr auto kRows =
      std::tuple{Required(1, "id", &T::id), Required(2, "runner", &T::runner),
                 Repeated(3, "unreached", &T::unreached)};
};

template <>
struct Layout<model::RecordBackup> {
  using T = model::RecordBackup;
  static constexpr auto kRows =
      std::tuple{Required(1, "name", &T::name), Required(2, "selection", &T::selection),
                 Required(3, "shards", &T::shards), Required(4, "bytes", &T::bytes),
                 Required(5, "doubts", &T::doubts)};
};

template <>
struct Layout<model::RecordMerge> {
  using T = model::RecordMerge;
  static constexpr auto kRows = std::tuple{
      Required(1, "database", &T::database),   Required(2, "backup", &T::backup),
      Required(3, "selection", &T::selection), Required(4, "is_finished", &T::is_finished),
      Required(5, "values", &T::values),       Required(6, "rejected", &T::rejected)};
};

}  // namespace almanac::wire
