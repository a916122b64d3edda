// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Restores that have begun and not ended, and the results of the last backups.
//
// Layer: model. Immutable values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/digest.h"
#include "model/backups/restore_commands.h"
#include "model/containers/ref.h"

namespace almanac::model {

class Cluster;
struct PrivateState;

inline constexpr std::size_t kOpenRestoresMax = 16;
/// Of one restore.
inline constexpr std::size_t kRestoredCopiesMax = 1'000'000;
inline constexpr std::int64_t kRestoreHoldMax = 600'000'000'000;
/// The limit of BeginRestore::ids_above. It keeps the ids far below those of the disks' markers.
inline constexpr ShardId kRestoreIdFloorMax{std::uint64_t{1} << 61U};

struct RestorePlan {
  std::vector<RestoredDatabase> databases{};
};
[[nodiscard]] Digest StateDigest(const RestorePlan& plan);

/// Calls visit(database, policy, shard) for each shard. They are mutable if `databases` is.
template <typename Databases, typename Visit>
void ForEachRestoredShard(Databases& databases, const Visit& visit) {
  for (auto& database : databases) {
    for (auto& policy : database.policies) {
      for (auto& group : policy.groups) {
        for (auto& shard : group.shards) visit(database, policy, shard);
      }
    }
  }
}

struct OpenRestore {
  std::uint64_t id = 0;
  std::string source{};
  std::string backup{};
  std::uint64_t runner = 0;
  std::int64_t held_until = 0;       ///< Cluster time.
  std::int64_t held_until_wall = 0;  ///< The same by the proposer's clock, Unix nanoseconds.
  std::int64_t begun_at = 0;         ///< Unix nanoseconds.
  /// The reserved ids are those above `shards_after`, up to `last_shard`. The same for groups.
  ShardId shards_after{};
  ShardId last_shard{};
  ShardGroupId groups_after{};
  ShardGroupId last_group{};
  Ref<RestorePlan> plan{};
};

/// The texts have passed EventText().
struct DoubtfulBackup {
  std::string name{};
  std::string selection{};   ///< Empty for the whole cluster.
  std::uint64_t shards = 0;  ///< The number of shards with doubts.
};

struct Restores {
  std::uint64_t last_id = 0;
  std::int64_t last_complete_backup = 0;  ///< Unix nanoseconds; 0 if there was none.
  std::vector<OpenRestore> open{};        ///< By id.
  // The next two are recorded from FeatureLevel::kEvidence on.
  std::optional<std::int64_t> last_complete_cluster_time{};
  std::optional<DoubtfulBackup> doubtful{};  ///< Kept until a later backup covers its points.

  /// Returns `last_complete_backup`, or an earlier time if the cluster time that has passed since
  /// proves that the backup was recorded by a clock that was ahead.
  [[nodiscard]] std::int64_t LastCompleteBackupAt(std::int64_t wall_now,
                                                  std::int64_t cluster_now) const;

  /// Null if there is none.
  [[nodiscard]] const OpenRestore* Find(std::uint64_t id) const;
  [[nodiscard]] const OpenRestore* FindByDatabase(std::string_view name) const;
};
[[nodiscard]] Digest StateDigest(const Restores& restores);

/// The reference lives as long as the argument.
[[nodiscard]] const Restores& RestoresOf(const PrivateState& state);
[[nodiscard]] const Restores& RestoresOf(const Cluster& cluster);

/// Whether an open restore has reserved the id. Copies of such a shard are not strays, although the
/// metadata does not list it yet.
[[nodiscard]] bool IsReservedByRestore(const Cluster& cluster, ShardId shard);

}  // namespace almanac::model
