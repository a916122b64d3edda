// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/placement/homes.h"

#include <algorithm>
#include <functional>
#include <map>
#include <numeric>
#include <tuple>
#include <utility>

#include "base/text/quantities.h"

namespace almanac::supervisor::placement {
namespace {

template <typename Nodes>
bool ListsNode(const Nodes& nodes, NodeIndex node) {
  return std::ranges::contains(nodes, node);
}

}  // namespace

Homes::Homes(Board* board, std::span<const NodeIndex> lost)
    : board_(*board),
      layout_(board->layout()),
      lost_(lost.begin(), lost.end()),
      states_(layout_.databases.size()),
      node_masses_(layout_.nodes.size()),
      home_counts_(layout_.nodes.size()) {
  for (DatabaseIndex at = 0; at < states_.size(); ++at) {
    const Database& database = layout_.databases[at];
    const std::size_t most = database.factors.empty() ? 0 : *database.factors.rbegin();
    states_[at].homes = database.homes;
    states_[at].masses.resize(std::min(most, layout_.nodes.size()));
  }
  for (ShardIndex at = 0; at < layout_.shards.size(); ++at) {
    const Shard& shard = layout_.shards[at];
    if (shard.database == kSpreadDatabase) continue;
    State& state = states_[shard.database];
    state.shards.push_back(at);
    for (std::size_t rank = 0; rank < std::min(shard.replica_n, state.masses.size()); ++rank) {
      state.masses[rank].most += board_.mass(at).most;
      state.masses[rank].least += board_.mass(at).least;
    }
  }
  for (DatabaseIndex at = 0; at < states_.size(); ++at) {
    for (std::size_t rank = 0; rank < std::min(of(at).size(), wanted(at)); ++rank)
      UpdateNodeTotals(at, rank, 1);
  }
}

std::vector<DatabaseIndex> Homes::BySize() const {
  std::vector<DatabaseIndex> order(states_.size());
  std::iota(order.begin(), order.end(), DatabaseIndex{0});
  std::ranges::stable_sort(order, std::greater(), [this](DatabaseIndex database) {
    return wanted(database) == 0 ? 0 : mass(database, 0).most;
  });
  return order;
}

void Homes::Prepare(DatabaseIndex database) {
  if (std::exchange(states_[database].is_prepared, true)) return;
  for (std::size_t rank = 0; rank < wanted(database) && rank <= of(database).size(); ++rank) {
    if (rank == of(database).size() || IsLeaving(of(database)[rank])) AssignBest(database, rank);
  }
}

void Homes::ReplaceLeavingHomes() {
  for (DatabaseIndex at = 0; at < states_.size(); ++at) {
    if (std::ranges::any_of(of(at), [this](NodeIndex home) { return IsLeaving(home); }))
      Prepare(at);
  }
}

bool Homes::PrepareToGather(DatabaseIndex database) {
  Prepare(database);
  const std::vector<NodeIndex>& homes = of(database);
  if (homes.size() < wanted(database)) return false;
  for (std::size_t rank = 0; rank < wanted(database); ++rank) {
    if (!layout_.nodes[homes[rank]].keeps_shards()) return false;
  }
  for (std::size_t rank = 0; rank < wanted(database); ++rank) {
    if (Fits(database, rank, homes[rank])) continue;
    // Only a lack of room is a reason to give up a home.
    const Node& home = layout_.nodes[homes[rank]];
    if (!home.receives_shards() && !home.is_full()) return false;
    if (layout_.databases[database].is_chosen || !AssignBest(database, rank)) {
      states_[database].lacks_room = true;
      return false;
    }
  }
  // Each replacement lowers the total number of zone conflicts, so this loop ends.
  for (bool has_changed = true; std::exchange(has_changed, false);) {
    for (std::size_t rank = wanted(database); rank-- > 0;) {
      const std::size_t conflicts = CountZoneConflicts(database, rank, homes[rank]);
      const NodeIndex best = conflicts == 0 ? kNoNode : BestHome(database, rank);
      if (best == kNoNode || CountZoneConflicts(database, rank, best) >= conflicts) continue;
      Assign(database, rank, best);
      has_changed = true;
    }
  }
  return true;
}

NodeIndex Homes::Destination(ShardIndex shard, NodeIndex leaving) {
  const DatabaseIndex database = layout_.shards[shard].database;
  if (database == kSpreadDatabase) return kNoNode;
  Prepare(database);
  const auto neighbors = [&](NodeIndex node) {
    return std::ranges::count_if(board_.owners(shard), [&](NodeIndex owner) {
      return owner != leaving && layout_.nodes[owner].keeps_shards() &&
             board_.zone(owner) == board_.zone(node);
    });
  };
  NodeIndex best = kNoNode;
  for (const NodeIndex home : OwnersFor(shard)) {
    if (!layout_.nodes[home].keeps_shards() || !board_.Admits(home, shard)) continue;
    if (best == kNoNode || neighbors(home) < neighbors(best)) best = home;
  }
  return best;
}

std::span<const NodeIndex> Homes::OwnersFor(ShardIndex shard) const {
  const Shard& planned = layout_.shards[shard];
  const std::vector<NodeIndex>& homes = of(planned.database);
  return {homes.data(), std::min(homes.size(), planned.replica_n)};
}

bool Homes::IsAtHome(ShardIndex shard) const {
  return std::ranges::is_permutation(OwnersFor(shard), board_.owners(shard));
}

void Homes::MoveToHomes(ShardIndex shard, Motive motive) {
  const std::span<const NodeIndex> homes = OwnersFor(shard);
  for (std::size_t i = board_.owners(shard).size(); i-- > 0;) {
    const NodeIndex owner = board_.owners(shard)[i];
    if (!ListsNode(homes, owner)) board_.Remove(shard, owner);
  }
  for (const NodeIndex home : homes) {
    if (!board_.Owns(home, shard)) board_.Add(shard, home);
  }
  board_.SetMotive(shard, motive);
}

std::size_t Homes::CountZoneConflicts(DatabaseIndex database, std::size_t rank,
                                      NodeIndex node) const {
  const std::vector<NodeIndex>& homes = of(database);
  std::size_t conflicts = 0;
  for (std::size_t other = 0; other < std::min(homes.size(), wanted(database)); ++other) {
    if (other == rank || IsLeaving(homes[other])) continue;
    if (board_.zone(homes[other]) != board_.zone(node)) continue;
    for (const std::size_t factor : layout_.databases[database].factors) {
      if (factor > std::max(other, rank)) ++conflicts;
    }
  }
  return conflicts;
}

bool Homes::Fits(DatabaseIndex database, std::size_t rank, NodeIndex node) const {
  const bool receives = layout_.nodes[node].receives_shards();
  if (layout_.nodes[node].size() == 0 && receives) return true;
  bool lacks_any = false;
  std::int64_t bytes = 0;
  std::int64_t largest = 0;
  for (const ShardIndex shard : shards(database)) {
    if (layout_.shards[shard].replica_n <= rank || board_.Owns(node, shard) ||
        board_.Original(node, shard) != nullptr) {
      continue;
    }
    lacks_any = true;
    bytes += board_.size(shard);
    largest = std::max(largest, board_.size(shard));
  }
  return !lacks_any || (receives && board_.room().Has(node, bytes, largest));
}

void Homes::Assign(DatabaseIndex database, std::size_t rank, NodeIndex node) {
  std::vector<NodeIndex>& homes = states_[database].homes;
  std::erase(homes, node);  // The node may be a spare home, of a rank that no policy uses.
  if (rank == homes.size()) {
    homes.push_back(node);
  } else {
    UpdateNodeTotals(database, rank, -1);
    homes[rank] = node;
  }
  UpdateNodeTotals(database, rank, 1);
}

void Homes::WriteTo(Plan* plan) const {
  std::vector<DatabaseIndex> unfit;
  for (DatabaseIndex at = 0; at < states_.size(); ++at) {
    if (of(at) != layout_.databases[at].homes) plan->homes.push_back({at, of(at)});
    if (states_[at].lacks_room) unfit.push_back(at);
  }
  if (unfit.empty()) return;
  const std::string name = "database \"" + layout_.databases[unfit.front()].name + "\"";
  plan->warnings.push_back(
      "no possible home has room for all of " + name +
      (unfit.size() > 1 ? " and of " + FormatCount(unfit.size() - 1, "other database") : "") +
      ", so the plan does not keep the shards together; add a larger data node or free space, and "
      "run `rebalance`");
}

bool Homes::IsLeaving(NodeIndex node) const {
  return layout_.nodes[node].is_draining() || ListsNode(lost_, node);
}

NodeIndex Homes::BestHome(DatabaseIndex database, std::size_t rank) const {
  std::vector<std::int64_t> held(layout_.nodes.size());
  for (const ShardIndex shard : shards(database)) {
    if (layout_.shards[shard].replica_n <= rank) continue;
    // An empty shard counts too, because it would also need a task.
    for (const NodeIndex owner : board_.owners(shard)) held[owner] += board_.size(shard) + 1;
  }
  const std::vector<NodeIndex>& homes = of(database);
  const std::span<const NodeIndex> used(homes.data(), std::min(homes.size(), wanted(database)));
  const auto bytes = static_cast<double>(mass(database, rank).most);
  const auto cost = [&](NodeIndex node) {
    return std::tuple(CountZoneConflicts(database, rank, node), !ListsNode(homes, node),
                      -held[node],
                      (static_cast<double>(node_masses_[node].most) + bytes) / board_.share(node),
                      home_counts_[node]);
  };
  NodeIndex best = kNoNode;
  decltype(cost(best)) best_cost;
  for (const NodeIndex node : board_.active()) {
    if (ListsNode(used, node) || !layout_.nodes[node].receives_shards()) continue;
    const auto own_cost = cost(node);
    if ((best != kNoNode && own_cost >= best_cost) || !Fits(database, rank, node)) continue;
    best = node;
    best_cost = own_cost;
  }
  return best;
}

bool Homes::AssignBest(DatabaseIndex database, std::size_t rank) {
  const NodeIndex best = BestHome(database, rank);
  if (best != kNoNode) {
    Assign(database, rank, best);
  } else if (std::ranges::any_of(board_.active(), [&](NodeIndex node) {
               const Node& other = layout_.nodes[node];
               return !ListsNode(of(database), node) &&
                      (other.receives_shards() || other.is_full());
             })) {
    states_[database].lacks_room = true;
  }
  return best != kNoNode;
}

void Homes::UpdateNodeTotals(DatabaseIndex database, std::size_t rank, int sign) {
  const NodeIndex node = of(database)[rank];
  node_masses_[node].most += sign * mass(database, rank).most;
  node_masses_[node].least += sign * mass(database, rank).least;
  home_counts_[node] += sign;
}

void GroupMovesByDatabase(Plan* plan) {
  // Each database keeps the position of its most urgent move.
  std::map<DatabaseIndex, std::size_t> firsts;
  std::vector<std::pair<std::size_t, std::size_t>> order;
  order.reserve(plan->moves.size());
  for (std::size_t i = 0; i < plan->moves.size(); ++i) {
    const DatabaseIndex database = plan->moves[i].database;
    order.emplace_back(
        database == kSpreadDatabase ? i : firsts.try_emplace(database, i).first->second, i);
  }
  if (firsts.empty()) return;
  std::ranges::sort(order);
  std::vector<Move> moves;
  moves.reserve(order.size());
  for (const auto& [first, position] : order) moves.push_back(std::move(plan->moves[position]));
  plan->moves = std::move(moves);
}

}  // namespace almanac::supervisor::placement
