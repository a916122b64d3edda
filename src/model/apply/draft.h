// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The next version of the cluster in the making: what the apply_<area>.cc files edit.
//
// Layer: model. Inside of Apply(); nobody else includes it.
#pragma once

#include <cstddef>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "model/cluster.h"
#include "model/entry_context.h"
#include "model/outcome.h"

namespace almanac::model {

/// Where a retention policy is, with its value in the draft. Valid until the draft's databases
/// change.
struct PolicyPlace {
  Ordinal database;
  Ordinal policy;
  const RetentionPolicy* value = nullptr;
};

/// A copy of the state that a command edits; thrown away when the command is rejected. Copying
/// shares everything. Until the command is through, `state.index` and `state.term` are those of the
/// entry before. Thread-compatible.
struct Draft {
  explicit Draft(const Cluster& cluster)
      : state(cluster.public_state()),
        internal(cluster.private_state()),
        shard_index(cluster.shard_index()) {}

  PublicState state;
  PrivateState internal;
  ShardIndex shard_index;
  /// Set by a command of ours that changes what clients see; a command of the protocol counts
  /// anyway.
  bool advances_index = false;

  /// By exact name, so that "" finds none; rejects with the protocol's two texts.
  [[nodiscard]] std::expected<PolicyPlace, Outcome> FindPolicy(std::string_view database,
                                                               std::string_view policy) const;
  /// Puts `next` where `place` is. Invalidates `place.value`.
  void ReplacePolicy(const PolicyPlace& place, RetentionPolicy next);
  /// Puts `next` where the policy's group number `index` is; with all its shards, or fewer.
  /// Invalidates `place.value`.
  void ReplaceGroup(const PolicyPlace& place, std::size_t index, ShardGroup next);

  /// Takes the policy's shards out of the index, before the policy itself goes.
  void ForgetShardsOf(Ordinal database, Ordinal policy, const RetentionPolicy& value);

  /// Edits every shard group of every policy by edit(Ref<ShardGroup>) -> Edit<Ref<ShardGroup>>, in
  /// scan order, passing over subtrees for which skip(summary) says so.
  template <typename Skip, typename EditGroup>
  void TransformShardGroups(Skip&& skip, EditGroup&& edit) {
    std::vector<GroupChange> changes;
    const auto edit_on_record = [&](const Ref<ShardGroup>& group) {
      Edit<Ref<ShardGroup>> change = edit(group);
      if (!change.keeps()) {
        changes.push_back({group.get(), change.erases() ? nullptr : change.value().get()});
      }
      return change;
    };
    state.databases.Transform([&](const Database& database) -> std::optional<Database> {
      NamedList<RetentionPolicy> policies = database.retention_policies;
      const bool changed =
          policies.Transform([&](const RetentionPolicy& policy) -> std::optional<RetentionPolicy> {
            ShardGroups groups = policy.shard_groups;
            if (!groups.Transform(skip, edit_on_record)) return std::nullopt;
            RetentionPolicy next = policy;
            next.shard_groups = std::move(groups);
            return next;
          });
      if (!changed) return std::nullopt;
      Database next = database;
      next.retention_policies = std::move(policies);
      return next;
    });
    IndexChanges(changes);
  }

 private:
  struct GroupChange {
    const ShardGroup* before = nullptr;  ///< Lives in the version that the draft was made of.
    const ShardGroup* after = nullptr;   ///< Null: it is gone.
  };
  void IndexChanges(const std::vector<GroupChange>& changes);
};

/// The time of deletion to record. The wire has 0 for "not deleted", so a clock at the epoch stamps
/// the next instant.
[[nodiscard]] inline UnixNanos DeletionTime(const EntryContext& entry) {
  return entry.wall_now.unix_nanos == 0 ? 1 : entry.wall_now.unix_nanos;
}

}  // namespace almanac::model
