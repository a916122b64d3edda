// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/apply/restored_databases.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <vector>

#include "model/apply/apply_to.h"
#include "model/apply/derived_grants.h"
#include "model/jobs/barrier_database.h"

namespace almanac::model {
namespace {

/// A database that a restore may have created, and how its ids compare with the current counters.
struct RestoreCandidate {
  const Database* database = nullptr;
  bool has_assigned_id = false;
  bool has_unassigned_id = false;

  void NoteId(bool is_assigned) { (is_assigned ? has_assigned_id : has_unassigned_id) = true; }
  [[nodiscard]] bool has_ids() const { return has_assigned_id || has_unassigned_id; }
};

/// A restore appends its databases, and gives them no shard owners and no continuous queries. The
/// candidates are therefore the databases after the last one that has either.
std::vector<RestoreCandidate> FindRestoreCandidates(const PublicState& stale,
                                                    const PublicState& current) {
  std::vector<RestoreCandidate> candidates;
  stale.databases.ForEach([&](const Database& database) {
    RestoreCandidate candidate{&database};
    bool is_older = IsBarrierDatabase(database.name) || !database.continuous_queries.empty();
    database.retention_policies.ForEach([&](const RetentionPolicy& policy) {
      policy.shard_groups.ForEach([&](const Ref<ShardGroup>& group) {
        candidate.NoteId(group->id <= current.max_shard_group_id);
        for (const Shard& shard : group->shards) {
          candidate.NoteId(shard.id <= current.max_shard_id);
          is_older |= !shard.owners.empty();
        }
      });
    });
    if (is_older) {
      candidates.clear();
    } else {
      candidates.push_back(candidate);
    }
  });
  return candidates;
}

Outcome RefuseRestore(const Database& database, const std::string& why) {
  return Rejected("the metadata changed during the restore: database \"" + database.name + "\" " +
                  why + "; nothing was changed, run the restore again");
}

}  // namespace

Outcome AddRestoredDatabases(Draft& draft, const PublicState& stale) {
  PublicState& state = draft.state;
  const std::vector<RestoreCandidate> candidates = FindRestoreCandidates(stale, state);
  if (candidates.empty()) {
    return Rejected(
        "a data node sent outdated metadata without a restored database; nothing was changed. To "
        "replace the metadata, use influxd-ctl restore");
  }
  // Only a restore uses an unassigned id, and it appends, so all later databases are restored too.
  bool is_restored = false;
  for (const RestoreCandidate& candidate : candidates) {
    const Database& database = *candidate.database;
    is_restored |= candidate.has_unassigned_id;
    if (const Database* existing = state.databases.Find(database.name)) {
      // An equal database is an older one, or the effect of this command's first attempt.
      const bool must_be_equal = candidate.has_ids() || &candidate == &candidates.back();
      const bool is_equal =
          existing->retention_policies.digest() == database.retention_policies.digest();
      if (is_restored || (must_be_equal && !is_equal)) {
        return RefuseRestore(database, "was created or changed in the meantime");
      }
      continue;
    }
    if (candidate.has_assigned_id) {
      return RefuseRestore(database, "has a shard or shard group id that is already assigned");
    }
    if (!is_restored) {
      return RefuseRestore(database, "has no shards, so it cannot be told from a dropped database");
    }
    if (Outcome free = CheckNameIsFree(draft, database.name); !free.ok()) return free;
    state.databases.Append(database);
    if (Outcome granted = GrantOnNewDatabase(draft, database.name); !granted.ok()) return granted;
  }
  if (!is_restored) return {};
  state.max_shard_group_id = std::max(state.max_shard_group_id, stale.max_shard_group_id);
  state.max_shard_id = std::max(state.max_shard_id, stale.max_shard_id);
  draft.shard_index = ShardIndex::Build(state.databases);
  return {};
}

}  // namespace almanac::model
