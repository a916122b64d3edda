// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Chooses the homes (model/placement/homes.h) of the databases that are kept together, and the
// owners of their new shards.
//
// Layer: model. Only Apply() uses it.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "model/apply/draft.h"
#include "model/placement/homes.h"

namespace almanac::model {

/// Returns the database's entry in `rules`, and adds one if there is none.
[[nodiscard]] DatabaseHomes& EditableHomes(PlacementRules& rules, const std::string& database);

/// Stores `rules` without the homes of spread databases and without empty entries. If nothing
/// remains, it stores null, so that the rules appear in neither the digest nor a snapshot.
void StoreRules(Draft& draft, PlacementRules rules);

/// Chooses owners during one command, which may place many databases. The draft must outlive it.
class HomeChooser {
 public:
  explicit HomeChooser(Draft& draft) : draft_(draft) {}

  /// Returns `kept`, extended to `replicas` owners from `nodes`, which must have at least that
  /// many. If the database has too few homes, it first gets more. A home that is not in `nodes` is
  /// skipped, but stays a home. Later shard groups get the same substitute for it, because nodes
  /// that own shards of the database are preferred.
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
