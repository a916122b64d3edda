// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The planner's working copy of the homes of the databases that are kept together.
//
// Layer: server/placement. Pure. A home's rank is its position in the database's list. The home of
// rank r holds the shards whose replication factor exceeds r.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <vector>

#include "server/placement/board.h"

namespace almanac::server::placement {

/// Thread-compatible. The board outlives it.
class Homes {
 public:
  /// The homes that are draining or in `lost` are leaving.
  Homes(Board* board, std::span<const NodeIndex> lost);

  [[nodiscard]] const std::vector<NodeIndex>& of(DatabaseIndex database) const {
    return states_[database].homes;
  }
  [[nodiscard]] const std::vector<ShardIndex>& shards(DatabaseIndex database) const {
    return states_[database].shards;
  }
  /// How many homes the database needs, as far as the cluster has nodes.
  [[nodiscard]] std::size_t wanted(DatabaseIndex database) const {
    return states_[database].masses.size();
  }
  [[nodiscard]] const Mass& mass(DatabaseIndex database, std::size_t rank) const {
    return states_[database].masses[rank];
  }
  /// What the node holds once every database is on its homes. Spread databases do not count.
  [[nodiscard]] const Mass& mass_on(NodeIndex node) const { return node_masses_[node]; }
  /// Large databases first: the small ones then fill the gaps.
  [[nodiscard]] std::vector<DatabaseIndex> BySize() const;

  /// Replaces the leaving homes and adds the missing ones, once. It reserves no room, so the caller
  /// must place this database's shards before it prepares another.
  void Prepare(DatabaseIndex database);
  /// Prepares the remaining databases that have a leaving home.
  void ReplaceLeaving();
  /// Prepares the database, and replaces the homes that lack room for it or share a zone. Returns
  /// whether the homes can now take all of its shards.
  [[nodiscard]] bool PrepareToGather(DatabaseIndex database);

  /// The home for one more replica once `leaving` has left. kNoNode: no home can take it.
  [[nodiscard]] NodeIndex Destination(ShardIndex shard, NodeIndex leaving);
  /// The homes that should own the shard.
  [[nodiscard]] std::span<const NodeIndex> OwnersFor(ShardIndex shard) const;
  [[nodiscard]] bool IsAtHome(ShardIndex shard) const;
  /// Makes OwnersFor() the shard's owners on the board.
  void SendHome(ShardIndex shard, Motive motive);

  /// How often a home of that rank on `node` would share its zone with another home of a policy.
  [[nodiscard]] std::size_t Crowd(DatabaseIndex database, std::size_t rank, NodeIndex node) const;
  /// Whether `node` has room for all the shards of that rank that it lacks.
  [[nodiscard]] bool Fits(DatabaseIndex database, std::size_t rank, NodeIndex node) const;
  /// Makes `node` the home of that rank, which may be the first rank without a home.
  void Assign(DatabaseIndex database, std::size_t rank, NodeIndex node);

  /// Sets the homes that have changed, and warns of the databases that fit on no node.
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
  /// The best node with room that is no home of another rank in use, or kNoNode.
  [[nodiscard]] NodeIndex BestHome(DatabaseIndex database, std::size_t rank) const;
  /// Assigns BestHome(). Returns false, and records a lack of room, if there is none.
  bool AssignBest(DatabaseIndex database, std::size_t rank);
  void Count(DatabaseIndex database, std::size_t rank, int sign);

  Board& board_;
  const Layout& layout_;
  std::vector<NodeIndex> lost_;
  std::vector<State> states_;  ///< By DatabaseIndex.
  std::vector<Mass> node_masses_;
  std::vector<int> home_counts_;  ///< By NodeIndex.
};

/// Moves whole databases of `movable` from full nodes to empty ones, until no move is worth its
/// cost. Their shards must be at home. Returns whether any moved.
bool BalanceDatabases(const std::vector<DatabaseIndex>& movable, Homes* homes, Board* board);

/// Whether BalanceDatabases() would move any. It changes nothing.
[[nodiscard]] bool AreDatabasesUneven(const std::vector<DatabaseIndex>& movable, Homes* homes,
                                      Board* board);

/// Makes the moves of each database that is kept together consecutive.
void GroupMovesByDatabase(Plan* plan);

}  // namespace almanac::server::placement
