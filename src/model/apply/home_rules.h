// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Chooses the homes (model/placement/homes.h) of the databases that are kept together, and the
// owners of their new shards.
//
// Layer: model. Only Apply() uses it.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "model/apply/draft.h"
#include "model/placement/homes.h"

namespace almanac::model {

/// Stores null for empty rules, so that they appear in neither the digest nor a snapshot.
void StoreRules(Draft& draft, PlacementRules rules);

/// Asks the leader to give the existing shards their minimum of replicas, which has just risen.
void NoteRaisedMinimum(Draft& draft);

/// Chooses owners, and stores the homes that it adds in the draft, which must outlive it.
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

 private:
  /// Adds nodes to `chosen` until it has `count`: first those in other zones, then those with the
  /// most shards of the database, then those with the fewest homes for their capacity.
  void Extend(const std::string& database, std::size_t count, const std::vector<Node>& nodes,
              std::vector<NodeId>& chosen);

  Draft& draft_;
};

}  // namespace almanac::model
