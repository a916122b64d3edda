// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The planner's working copy of the homes of the databases that are kept together.
//
// Layer: supervisor/placement. Pure. A *home* is a data node that holds such a database's shards,
// and its *rank* is its position in the database's list of homes, from 0. The home of rank r holds
// the shards whose replication factor exceeds r. The *board* (board.h) is the planner's working
// copy of the shards' owners.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <vector>

#include "supervisor/placement/board.h"

namespace almanac::supervisor::placement {

/// Thread-compatible. The board must outlive this object.
class Homes {
 public:
  /// A home counts as *leaving* if it is draining or is in `lost`.
  Homes(Board* board, std::span<const NodeIndex> lost);

  [[nodiscard]] const std::vector<NodeIndex>& of(DatabaseIndex database) const {
    return states_[database].homes;
  }
  [[nodiscard]] const std::vector<ShardIndex>& shards(DatabaseIndex database) const {
    return states_[database].shards;
  }
  /// The number of homes that the database needs, limited to the number of nodes.
  [[nodiscard]] std::size_t wanted(DatabaseIndex database) const {
    return states_[database].masses.size();
  }
  [[nodiscard]] const Mass& mass(DatabaseIndex database, std::size_t rank) const {
    return states_[database].masses[rank];
  }
  /// The bytes that the node will hold once every database is on its homes. Spread databases do not
  /// count.
  [[nodiscard]] const Mass& mass_on(NodeIndex node) const { return node_masses_[node]; }
  /// Returns the largest database first, so that the small ones are placed last and fill the gaps.
  [[nodiscard]] std::vector<DatabaseIndex> BySize() const;

  /// Replaces the database's leaving homes and adds missing ones; a second call does nothing. It
  /// reserves no space, so the caller must place this database's shards before it prepares another.
  void Prepare(DatabaseIndex database);
  /// Prepares the remaining databases that have a leaving home.
  void ReplaceLeavingHomes();
  /// Prepares the database, and replaces the homes that lack room for it or share a zone. Returns
  /// whether the homes can now take all of its shards.
  [[nodiscard]] bool PrepareToGather(DatabaseIndex database);

  /// Returns the home that should get a new replica of the shard, given that the owner `leaving`
  /// gives up its own. Returns kNoNode if no home can take it.
  [[nodiscard]] NodeIndex Destination(ShardIndex shard, NodeIndex leaving);
  /// The homes that should own the shard.
  [[nodiscard]] std::span<const NodeIndex> OwnersFor(ShardIndex shard) const;
  [[nodiscard]] bool IsAtHome(ShardIndex shard) const;
  /// Changes the shard's owners on the board to OwnersFor(shard).
  void MoveToHomes(ShardIndex shard, Motive motive);

  /// Counts the zone conflicts that `node` would have as the home of that rank: one for each other
  /// home in its zone and each replication factor that uses both homes.
  [[nodiscard]] std::size_t CountZoneConflicts(DatabaseIndex database, std::size_t rank,
                                               NodeIndex node) const;
  /// Returns whether `node` has room for the shards that it would gain as the home of that rank.
  [[nodiscard]] bool Fits(DatabaseIndex database, std::size_t rank, NodeIndex node) const;
  /// Makes `node` the home of that rank, which may be the first rank without a home.
  void Assign(DatabaseIndex database, std::size_t rank, NodeIndex node);

  /// Adds the changed homes to the plan, and a warning about the databases that fit on no node.
  void WriteTo(Plan* plan) const;

 private:
  struct State {
    std::vector<NodeIndex> homes;
    std::vector<ShardIndex> shards;
    std::vector<Mass> masses;  ///< By rank.
    bool is_prepared = false;
    bool lacks_room = false;
  };

  [[nodiscard]] bool IsLeaving(NodeIndex node) const;
  /// Returns the best node that has room and is not already a home in use, or kNoNode.
  [[nodiscard]] NodeIndex BestHome(DatabaseIndex database, std::size_t rank) const;
  /// Assigns BestHome(). Returns false, and records a lack of room, if there is none.
  bool AssignBest(DatabaseIndex database, std::size_t rank);
  void UpdateNodeTotals(DatabaseIndex database, std::size_t rank, int sign);

  Board& board_;
  const Layout& layout_;
  std::vector<NodeIndex> lost_;
  std::vector<State> states_;  ///< By DatabaseIndex.
  std::vector<Mass> node_masses_;
  std::vector<int> home_counts_;  ///< By NodeIndex.
};

/// Moves whole databases of `movable` from fuller nodes to emptier ones, until no move is worth its
/// cost. Their shards must already be on their homes. Returns whether it moved any.
bool BalanceDatabases(const std::vector<DatabaseIndex>& movable, Homes* homes, Board* board);

/// If a node holds less than half as much as another, says why the largest databases of that other
/// node stay where they are.
[[nodiscard]] std::vector<std::string> ExplainStayingDatabases(
    const std::vector<DatabaseIndex>& movable, Homes* homes, Board* board);

/// Whether BalanceDatabases() would move any. It changes nothing.
[[nodiscard]] bool AreDatabasesUneven(const std::vector<DatabaseIndex>& movable, Homes* homes,
                                      Board* board);

/// Makes the moves of each database that is kept together consecutive.
void GroupMovesByDatabase(Plan* plan);

}  // namespace almanac::supervisor::placement
