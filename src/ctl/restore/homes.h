// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Chooses data nodes with enough room for each restored database whose placement rule is
// `together`. Those nodes are the database's homes. The meta servers do not know the size of a
// backup, so before the restore begins the tool stores the homes, or the rule `spread` if the
// database does not fit.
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

  /// Chooses the homes without storing them. Adds a warning to `review` for each database for which
  /// too few nodes have room.
  [[nodiscard]] CommandResult Choose(const backup::SavedBackup& saved,
                                     const backup::RestoreSelection& selection,
                                     const RestoreTarget& target, RestoreReview* review);
  /// Stores the choices in the cluster. Call it before the restore begins.
  [[nodiscard]] CommandResult Store();
  /// Resets the databases to the rules that they had before Store(). If the restore has begun, they
  /// keep their homes, and a database that did not fit stays spread. A failure only prints a
  /// warning.
  void Release(bool has_begun);

 private:
  struct Choice {
    std::string database;
    model::PlacementRule earlier = model::PlacementRule::kUnset;
    std::vector<NodeId> homes = {};  ///< Empty if too few nodes have room.
  };

  [[nodiscard]] CommandResult Post(const std::string& database, model::PlacementRule rule,
                                   const std::vector<NodeId>& homes);

  Invocation& invocation_;
  std::vector<Choice> choices_;
};

}  // namespace almanac::ctl
