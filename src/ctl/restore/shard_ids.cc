// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/restore/shard_ids.h"

#include <algorithm>

#include "backup/directory.h"
#include "backup/restore/restore_plan.h"
#include "base/text/lists.h"
#include "model/backups/restores.h"
#include "model/jobs/barrier_database.h"

namespace almanac::ctl {
namespace {

constexpr std::size_t kLowIdDatabasesNamedMax = 10;

std::uint64_t MillisSince1970(WallTime time) {
  return static_cast<std::uint64_t>(std::max<std::int64_t>(time.unix_nanos, 0) / 1'000'000);
}

/// Returns one phrase for each of the users' databases that has shards with ids up to `highest`.
std::vector<std::string> NameShardsUpTo(const model::PublicState& state, ShardId highest) {
  std::vector<std::string> phrases;
  state.databases.ForEach([&](const model::Database& database) {
    if (database.name == model::kInternalDatabase || model::IsBarrier(database)) return;
    std::vector<ShardId> ids;
    database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      policy.shard_groups.ForEach([&](const model::Ref<model::ShardGroup>& group) {
        for (const model::Shard& shard : group->shards) {
          if (group->is_live() && shard.id <= highest) ids.push_back(shard.id);
        }
      });
    });
    if (!ids.empty())
      phrases.push_back(backup::NameShardIds(ids) + " of database " + database.name);
  });
  return phrases;
}

}  // namespace

void ReviewShardIds(const backup::SavedBackup& saved, const RestoreTarget& target, WallTime now,
                    RestoreReview* review) {
  const backup::Manifest& manifest = saved.manifest;
  if (!manifest.is_almanacs() || manifest.cluster_id == target.state.cluster_id) return;
  const std::uint64_t used =
      std::min(saved.metadata.state.max_shard_id.value(), model::kRestoreIdFloorMax.value() / 2) +
      backup::kRestoreShardIdGap;
  if (const auto low = NameShardsUpTo(target.state, ShardId(used)); !low.empty()) {
    review->warnings.push_back("the backup's cluster may have used the ids of " +
                               AbridgeList(low, kLowIdDatabasesNamedMax, "; ") +
                               "; if this cluster replaces it, keep its data nodes off, or their "
                               "queued writes can land in these shards");
  }
  if (std::ranges::contains(target.open, review->source, &ShownRestore::source)) return;
  // Both terms grow by 1,000 per second, so a later restore also passes the ids of this one. The
  // second term matters if the backup's cluster was itself rebuilt or imported.
  const std::uint64_t millis = MillisSince1970(now);
  const std::uint64_t made =
      MillisSince1970(backup::TimeInFileName(manifest.meta.file_name).value_or(now));
  review->ids_above = ShardId(std::max(millis, used + millis - std::min(made, millis)));
  review->would.emplace_back("give new shards ids far above those of the backup's cluster");
}

}  // namespace almanac::ctl
