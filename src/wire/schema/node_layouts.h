// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Field tables for placement rules, maintenance and disks, in commands and in snapshots.
//
// Layer: wire, private to the codecs.
#pragma once

#include <tuple>

#include "model/conditions/disks.h"
#include "model/conditions/maintenance.h"
#include "model/lease_commands.h"
#include "model/placement/homes.h"
#include "wire/schema/shard_job_layouts.h"

namespace almanac::wire {

template <>
struct Value<model::PlacementRule> : Varint<model::PlacementRule> {};
template <>
struct Value<model::DiskKind> : Varint<model::DiskKind> {};

template <>
struct Layout<model::DatabaseHomes> {
  using T = model::DatabaseHomes;
  static constexpr auto kRows = std::tuple{Required(1, "database", &T::database),
                                           Required(2, "rule", &T::rule),
                                           Repeated(3, "homes", &T::homes),
                                           Required(4, "is_chosen", &T::is_chosen),
                                           Defaulted(5, "min_replicas", &T::min_replicas),
                                           Defaulted(6, "is_inherited", &T::is_inherited)};
};

template <>
struct Layout<model::PlacementRules> {
  using T = model::PlacementRules;
  static constexpr auto kRows = std::tuple{
      Required(1, "fallback", &T::fallback),
      Repeated<T, model::DatabaseHomes, model::HomesByDatabase>{2, "databases", &T::databases},
      Defaulted(3, "default_rule", &T::default_rule),
      Defaulted(4, "min_replicas", &T::min_replicas),
      Defaulted(5, "unsettled_raises", &T::unsettled_raises)};
};

template <>
struct Layout<model::SetPlacementRule> {
  using T = model::SetPlacementRule;
  static constexpr auto kRows =
      std::tuple{Required(1, "database", &T::database), Required(2, "rule", &T::rule),
                 Repeated(3, "homes", &T::homes), Required(4, "only_if_new", &T::only_if_new)};
};

template <>
struct Layout<model::SetHomes> {
  using T = model::SetHomes;
  static constexpr auto kRows = std::tuple{Repeated(1, "databases", &T::databases)};
};

template <>
struct Layout<model::RestorePlacement> {
  using T = model::RestorePlacement;
  static constexpr auto kRows = std::tuple{Required(1, "rules", &T::rules)};
};

template <>
struct Layout<model::SetMinReplicas> {
  using T = model::SetMinReplicas;
  static constexpr auto kRows =
      std::tuple{Required(1, "database", &T::database), Required(2, "replicas", &T::replicas),
                 Required(3, "is_for_inherited", &T::is_for_inherited)};
};

template <>
struct Layout<model::SettleReplicas> {
  static constexpr auto kRows = std::tuple{Required(1, "raises", &model::SettleReplicas::raises)};
};

template <>
struct Layout<model::MaintenanceMark> {
  using T = model::MaintenanceMark;
  static constexpr auto kRows =
      std::tuple{Required(1, "node", &T::node), Required(2, "until", &T::until)};
};

template <>
struct Layout<model::Maintenance> {
  using T = model::Maintenance;
  static constexpr auto kRows = std::tuple{Repeated(1, "marks", &T::marks)};
};

template <>
struct Layout<model::SetMaintenance> {
  using T = model::SetMaintenance;
  static constexpr auto kRows =
      std::tuple{Required(1, "node", &T::node), Required(2, "until", &T::until),
                 Repeated(3, "others", &T::others)};
};

template <>
struct Layout<model::DisplacedCopy> {
  using T = model::DisplacedCopy;
  static constexpr auto kRows =
      std::tuple{Required(1, "shard", &T::shard), Required(2, "epoch", &T::epoch)};
};

template <>
struct Layout<model::NodeDisk> {
  using T = model::NodeDisk;
  static constexpr auto kRows = std::tuple{Required(1, "node", &T::node),
                                           Required(2, "epoch", &T::epoch),
                                           Required(3, "kind", &T::kind),
                                           Repeated(4, "displaced", &T::displaced),
                                           Required(5, "log_lost_at", &T::log_lost_at),
                                           Required(6, "log_lost_shard", &T::log_lost_shard),
                                           Defaulted(7, "started", &T::started),
                                           Repeated(8, "flushed", &T::flushed),
                                           Repeated(9, "unloaded", &T::unloaded),
                                           Defaulted(10, "changed_in", &T::changed_in),
                                           Defaulted(11, "log_lost_in", &T::log_lost_in)};
};

template <>
struct Layout<model::NoteFiles> {
  using T = model::NoteFiles;
  static constexpr auto kRows =
      std::tuple{Required(1, "node", &T::node),       Required(2, "epoch", &T::epoch),
                 Required(3, "started", &T::started), Repeated(4, "added", &T::added),
                 Repeated(5, "removed", &T::removed), Repeated(6, "unloaded", &T::unloaded)};
};

template <>
struct Layout<model::PassLease> {
  using T = model::PassLease;
  static constexpr auto kRows =
      std::tuple{Required(1, "from_node", &T::from), Required(2, "to_node", &T::to),
                 Required(3, "duration", &T::duration), Required(4, "idle_since", &T::idle_since)};
};

template <>
struct Layout<model::QueryRunner> {
  using T = model::QueryRunner;
  static constexpr auto kRows = std::tuple{Required(1, "node", &T::node),
                                           Required(2, "last_run", &T::last_run),
                                           Required(3, "granted_until", &T::granted_until),
                                           Required(4, "started", &T::started),
                                           Required(5, "is_unsafe", &T::is_unsafe),
                                           Defaulted(6, "expired_until", &T::expired_until),
                                           Defaulted(7, "granted_at", &T::granted_at),
                                           Defaulted(8, "period", &T::period),
                                           Defaulted(9, "ahead_since", &T::ahead_since)};
};

template <>
struct Layout<model::GrantQueries> {
  using T = model::GrantQueries;
  static constexpr auto kRows =
      std::tuple{Required(1, "pass", &T::pass), Repeated(2, "runners", &T::runners),
                 Required(3, "recomputes_since", &T::recomputes_since),
                 Defaulted(4, "excuses_expiry", &T::excuses_expiry)};
};

template <>
struct Layout<model::ForgetRunner> {
  using T = model::ForgetRunner;
  static constexpr auto kRows =
      std::tuple{Required(1, "node", &T::node), Required(2, "granted_until", &T::granted_until)};
};

template <>
struct Layout<model::Disks> {
  using T = model::Disks;
  static constexpr auto kRows = std::tuple{Repeated(1, "nodes", &T::nodes)};
};

template <>
struct Layout<model::RecordDisk> {
  using T = model::RecordDisk;
  static constexpr auto kRows =
      std::tuple{Required(1, "node", &T::node), Required(2, "previous", &T::previous),
                 Required(3, "epoch", &T::epoch), Required(4, "kind", &T::kind),
                 Required(5, "shown", &T::shown)};
};

template <>
struct Layout<model::NamedCopy> {
  using T = model::NamedCopy;
  static constexpr auto kRows =
      std::tuple{Required(1, "shard", &T::shard), Required(2, "node", &T::node)};
};

template <>
struct Layout<model::SettleCopies> {
  using T = model::SettleCopies;
  static constexpr auto kRows =
      std::tuple{Required(1, "job", &T::job), Repeated(2, "sound", &T::sound),
                 Repeated(3, "outdated", &T::outdated)};
};

}  // namespace almanac::wire
