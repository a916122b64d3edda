// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Chooses the backups that a pruning keeps, and checks that they can replace the others.
//
// Layer: backup. One manifest is in memory at a time.
#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "backup/manifest.h"
#include "backup/store/store.h"
#include "base/error.h"

namespace almanac::backup {

/// Applies the rules of Repository::Prune().
class Retention {
 public:
  explicit Retention(std::size_t count) : count_(count) {}

  /// Call it for each backup, newest first.
  [[nodiscard]] bool Keeps(const Manifest& manifest);

  /// An archive may be deleted only if those that replace it are intact: the shard's newest kept
  /// archive, and the one in the newest backup without doubts.
  [[nodiscard]] Status CheckReplacements(Store& store, const std::set<ShardId>& replaced) const;

  [[nodiscard]] const std::string& newest() const { return newest_; }
  /// The kept backups that the newest one names in Manifest::earlier_points.
  [[nodiscard]] const ShardsByBackup& earlier_points() const { return earlier_points_; }

 private:
  const std::size_t count_;
  std::size_t seen_ = 0;
  std::string newest_;
  std::string complete_;  ///< The newest without doubts that cannot have missed a loss.
  ShardsByBackup named_by_newest_;
  ShardsByBackup earlier_points_;
  /// For the shards of the kept backups: whether none of those has a confirmed archive.
  std::map<ShardId, bool> lacks_proof_;
  std::vector<std::string> kept_;
  std::map<ShardId, std::size_t> newest_archives_;  ///< The backup's position in `kept_`.
};

}  // namespace almanac::backup
