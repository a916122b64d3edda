// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The operator of a simulated cluster: takes servers out and brings them in again, alive, dead or
// with a new disk, and recovers from one server what is left when the others are lost.
//
// Layer: tests/sim.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "almanac/meta_client.h"
#include "base/os/thread.h"
#include "sim_server.h"

namespace almanac::testing::sim {

/// Confined to the world's thread.
class SimOperator {
 public:
  /// All of `servers` are members. `servers` outlive it.
  /// `repairs`: servers are away for long, and others join meanwhile.
  /// `has_exchanges`: servers come back at each other's addresses.
  SimOperator(ClusterWorld& cluster, const std::vector<std::unique_ptr<SimServer>>& servers,
              bool repairs, bool has_exchanges);

  /// Begins nothing any more.
  void Finish() { is_finishing_ = true; }
  /// The world ends: what is under way is given up.
  void End() {
    is_finishing_ = true;
    is_ending_ = true;
  }
  [[nodiscard]] bool is_finished() const { return is_finished_; }
  /// Counts the members whose new addresses have reached the metadata.
  void CountMoves();
  /// On record in the newest state.
  [[nodiscard]] static bool IsMember(const History& history, const SimServer& server);
  /// That member, and no other one, is on record where it listens.
  [[nodiscard]] static bool IsInPlace(const History& history, const SimServer& server);

 private:
  void Main();
  void Step();
  void Remove(SimServer& server);
  /// Its machine is lost and started with an empty disk: re-admitted, or taken out by force.
  void Replace(SimServer& server);
  /// Whether the leader re-admits the lost server by itself in time.
  [[nodiscard]] bool AwaitReadmission();
  void Join(SimServer& server, const char* kind = "join");
  /// While one of `members` is away, which hears of it only when it is back.
  void JoinInAbsence(SimServer& server, const std::vector<SimServer*>& members);
  /// One after the other, as an upgrade does; who leads changes meanwhile.
  void RestartAllBut(const SimServer& one, const SimServer& other);
  /// A member and any other server come back at each other's addresses, the member later.
  void Exchange();
  /// A removal, and a join in the absence of another one, with no fault in the way: what comes of
  /// it shows in the end.
  void RepairUndisturbed();
  /// It is up, and knows of no group that it is in.
  [[nodiscard]] static bool CanJoin(const SimServer& server);
  /// A member that is up and holds what a recovery starts from.
  [[nodiscard]] bool HasState(const SimServer& server) const;
  /// All machines but that of `survivor` are lost, or their disks emptied.
  void Recover(SimServer& survivor);
  /// Whoever has the newest state, of those that are not lost.
  [[nodiscard]] SimServer* FindNewest() const;
  /// It votes: members are listed in the metadata when their join is over.
  [[nodiscard]] bool IsListed(const SimServer& server) const;
  /// Removes the member that was lost, or recovers what is left.
  void ComeToTermsWithLoss();
  void RemoveLost();
  void KnowMembers();
  void Count(const char* kind) { ++cluster_.world.coverage()[kind]; }
  [[nodiscard]] std::vector<SimServer*> Select(bool are_members) const;
  [[nodiscard]] Random& random() { return cluster_.world.random(); }

  ClusterWorld& cluster_;
  const std::vector<std::unique_ptr<SimServer>>& servers_;
  const bool repairs_;
  const bool has_exchanges_;
  const std::unique_ptr<MetaClient> client_;
  SimServer* lost_ = nullptr;  ///< Its machine was replaced, and it is a member yet.
  int fruitless_ = 0;          ///< Attempts to remove it.
  /// Members with new addresses that are not on record yet, and the kind of each move.
  std::map<const SimServer*, std::pair<RaftId, const char*>> moves_;
  bool has_recovered_ = false;
  bool is_finishing_ = false;
  bool is_ending_ = false;
  bool is_finished_ = false;
  Thread thread_;  ///< Last: it uses all of the above.
};

}  // namespace almanac::testing::sim
