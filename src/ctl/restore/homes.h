// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Stores the placement rules that a restore takes from its backup, and chooses data nodes with
// enough room for each restored database whose rule is `together`. Those nodes are the database's
// homes. The meta servers do not know the size of a backup, so before the restore begins the tool
// stores the homes, or the rule `spread` if the database does not fit.
//
// Layer: ctl.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "ctl/restore/review.h"
#include "model/placement/homes.h"

namespace almanac::ctl {

/// Thread-compatible.
class RestorePlacementPlanner {
 public:
  explicit RestorePlacementPlanner(Invocation& invocation) : invocation_(invocation) {}

  /// Puts the backup's minimums of replicas into `rules`, which are the cluster's, and remembers
  /// them for Store(). Call it before anything is computed from `rules`.
  void AdoptMinimums(const backup::RestoreSelection& selection, model::PlacementRules* rules);

  /// Chooses the rules and homes without storing them. Adds a warning to `review` for each database
  /// that the rules split, or for which too few nodes have room.
  [[nodiscard]] CommandResult Choose(const backup::SavedBackup& saved,
                                     const backup::RestoreSelection& selection,
                                     const RestoreTarget& target, RestoreReview* review);
  /// Stores the choices in the cluster. Call it before the restore begins.
  [[nodiscard]] CommandResult Store();
  /// Resets the databases to the rules that they had before Store(). If the restore has begun, the
  /// databases keep their homes and the backup's rules, and a database that did not fit stays
  /// spread. A failure only prints a warning.
  void Release(bool has_begun);

 private:
  struct Choice {
    std::string database;
    model::PlacementRule earlier = model::PlacementRule::kUnset;
    std::vector<NodeId> homes = {};  ///< Empty if too few nodes have room.
  };

  struct RuleChange {
    model::PlacementRule earlier = model::PlacementRule::kUnset;
    model::PlacementRule wanted = model::PlacementRule::kUnset;
  };

  /// 0 stands for no exception.
  struct MinimumChange {
    std::uint32_t earlier = 0;
    std::uint32_t wanted = 0;
  };

  [[nodiscard]] CommandResult PostMinimum(const std::string& database, std::uint32_t replicas);
  [[nodiscard]] CommandResult ChooseRules(const backup::RestoreSelection& selection,
                                          const RestoreTarget& target, RestoreReview* review);
  /// Warns of databases that had no rule `together`, and were whole only because every node held
  /// them.
  void WarnOfNewSplits(const backup::SavedBackup& saved, const backup::RestoreSelection& selection,
                       const RestoreTarget& target, RestoreReview* review) const;
  [[nodiscard]] bool WillBeTogether(const model::PlacementRules& stored,
                                    const std::string& database) const;
  /// Returns the rule that is set for `database` once `changes_` are stored, or kUnset. An empty
  /// name selects the cluster's default rule.
  [[nodiscard]] model::PlacementRule PlannedRule(const model::PlacementRules& stored,
                                                 const std::string& database) const;
  [[nodiscard]] CommandResult PostPlacementRule(const std::string& database,
                                                model::PlacementRule rule,
                                                const std::vector<NodeId>& homes,
                                                bool is_dry_run = false);

  Invocation& invocation_;
  std::map<std::string, RuleChange> changes_;      ///< By database; "" is the cluster's default.
  std::map<std::string, MinimumChange> minimums_;  ///< By the same names.
  std::vector<Choice> choices_;
};

}  // namespace almanac::ctl
