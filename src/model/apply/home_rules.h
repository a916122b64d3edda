// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Chooses the homes of the databases that are kept together, and the owners of their new shards.
//
// Layer: model. Inside of Apply().
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "model/apply/draft.h"
#include "model/homes.h"

namespace almanac::model {

/// The database's entry, which is added if there is none.
[[nodiscard]] DatabaseHomes& EditableHomes(PlacementRules& rules, const std::string& database);

/// Drops the homes of spread databases, and empty entries. Empty rules are stored as none, so that
/// they enter neither digest nor snapshot.
void StoreRules(Draft& draft, PlacementRules rules);

/// Serves one command, which may place many databases. The draft outlives it.
class HomeChooser {
 public:
  explicit HomeChooser(Draft& draft) : draft_(draft) {}

  /// Extends `kept` to `replicas` owners out of `nodes`, which has at least that many. The
  /// database first gets more homes if it has too few. A home that is not in `nodes` is passed over
  /// and stays a home; its substitute is the same for later groups, because it then owns shards.
  [[nodiscard]] std::vector<NodeId> OwnersOf(const std::string& database, std::size_t replicas,
                                             const std::vector<Node>& nodes,
                                             std::vector<NodeId> kept = {});

  /// Stores the homes that were added.
  void Commit() &&;

 private:
  /// Adds nodes to `chosen` until it has `count`: first those in other zones, then those with the
  /// most shards of the database, then those with the fewest homes for their capacity.
  void Extend(const std::string& database, std::size_t count, const std::vector<Node>& nodes,
              std::vector<NodeId>& chosen);

  Draft& draft_;
  std::optional<PlacementRules> edited_;
  std::map<NodeId, std::size_t> home_counts_;  ///< Filled by the first Extend().
};

}  // namespace almanac::model
