// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds room for the restored databases that are kept together. The meta servers do not know the
// size of a backup, so the tool stores homes, or the rule spread, before the restore begins.
//
// Layer: ctl.
#pragma once

#include <string>
#include <vector>

#include "ctl/restore/review.h"
#include "model/homes.h"

namespace almanac::ctl {

/// Thread-compatible.
class RestoredHomes {
 public:
  explicit RestoredHomes(Invocation& invocation) : invocation_(invocation) {}

  /// Changes nothing, and adds a warning to `review` for each database that fits on no node.
  [[nodiscard]] CommandResult Choose(const backup::SavedBackup& saved,
                                     const backup::RestoreSelection& selection,
                                     const RestoreTarget& target, RestoreReview* review);
  /// Before the restore begins.
  [[nodiscard]] CommandResult Store();
  /// Gives the databases their earlier rules again. If the restore has begun, they keep their
  /// homes, and one that fits on no node stays spread. A failure is only a warning.
  void Release(bool has_begun);

 private:
  struct Choice {
    std::string database;
    model::PlacementRule earlier = model::PlacementRule::kUnset;
    std::vector<NodeId> homes = {};  ///< Empty: it fits on no node.
  };

  [[nodiscard]] CommandResult Post(const std::string& database, model::PlacementRule rule,
                                   const std::vector<NodeId>& homes);

  Invocation& invocation_;
  std::vector<Choice> choices_;
};

}  // namespace almanac::ctl
