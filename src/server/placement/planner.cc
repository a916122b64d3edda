// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/placement/planner.h"

#include <algorithm>
#include <functional>
#include <numeric>
#include <string>
#include <utility>

#include "base/text/quantities.h"
#include "server/placement/board.h"

namespace almanac::server::placement {
namespace {

std::string BusyReason(const Layout& layout, const Shard& shard) {
  const std::string id = std::to_string(shard.job);
  if (shard.job_waits_for != kNoNode) {
    return "job " + id + " is working on it, and waits for " +
           layout.nodes[shard.job_waits_for].address +
           "; start that node, or remove it with `remove-data -force`";
  }
  return "job " + id + " is working on it; wait for it, or run `jobs cancel " + id + "`";
}

/// The rules that the plans share, each applied to one shard.
class Planning {
 public:
  explicit Planning(const Layout& layout) : layout_(layout), board_(layout) {}

  [[nodiscard]] Board& board() { return board_; }

  /// Large shards first: the small ones then fill the gaps.
  [[nodiscard]] std::vector<ShardIndex> BySize() const {
    std::vector<ShardIndex> order(layout_.shards.size());
    std::iota(order.begin(), order.end(), ShardIndex{0});
    std::ranges::stable_sort(order, std::greater(),
                             [this](ShardIndex shard) { return board_.size(shard); });
    return order;
  }

  /// The first owner for which `holds` is true, or kNoNode.
  template <typename Predicate>
  [[nodiscard]] NodeIndex FindOwner(ShardIndex shard, const Predicate& holds) const {
    const auto found = std::ranges::find_if(board_.owners(shard), holds);
    return found == board_.owners(shard).end() ? kNoNode : *found;
  }
  [[nodiscard]] NodeIndex DownOwner(ShardIndex shard) const {
    return FindOwner(shard, [this](NodeIndex node) { return !layout_.nodes[node].is_up; });
  }
  /// The replication factor, as far as the cluster has nodes for it.
  [[nodiscard]] std::size_t Wanted(ShardIndex shard) const {
    return std::min(layout_.shards[shard].replica_n, layout_.nodes.size());
  }

  void Refuse(ShardIndex shard, std::string reason) {
    const ShardId id = layout_.shards[shard].id;
    if (!plan_.refusals.empty() && plan_.refusals.back().shard == id) return;
    plan_.refusals.push_back({id, std::move(reason)});
  }

  /// Whether a shard that needs a change can get one. Records the refusal if not.
  [[nodiscard]] bool Admit(ShardIndex shard) {
    const Shard& planned = layout_.shards[shard];
    if (planned.job != 0) {
      Refuse(shard, BusyReason(layout_, planned));
      return false;
    }
    bool is_any_up = false;
    bool had_points = false;
    for (const Replica& replica : planned.owners) {
      const bool is_up = layout_.nodes[replica.node].is_up;
      if (is_up && replica.bytes) return true;
      is_any_up = is_any_up || is_up;
      had_points = had_points || replica.bytes.value_or(0) > 0;
    }
    // A shard that no owner ever listed needs new owners too, for the points that may still come.
    if (is_any_up && !had_points) return true;
    if (planned.is_expendable) return false;
    Refuse(shard, planned.owners.empty()
                      ? "it has no owner, and no data node lists its files"
                      : "no running owner has a copy; start " +
                            layout_.nodes[DownOwner(shard)].address + ", or restore a backup");
    return false;
  }

  /// Takes the shard off `node`, and gives it to another node unless enough replicas remain.
  void Evict(ShardIndex shard, NodeIndex node) {
    const auto staying = std::ranges::count_if(board_.owners(shard), [this](NodeIndex owner) {
      return layout_.nodes[owner].takes_shards();
    });
    if (static_cast<std::size_t>(staying) < layout_.shards[shard].replica_n) {
      const NodeIndex to = board_.BestDestination(shard, node);
      if (to == kNoNode) return Refuse(shard, NoDestination(shard));
      board_.Add(shard, to);
    }
    board_.Remove(shard, node);
  }

  void Fill(ShardIndex shard) {
    while (board_.owners(shard).size() < Wanted(shard)) {
      const NodeIndex to = board_.BestDestination(shard);
      if (to == kNoNode) return Refuse(shard, NoDestination(shard));
      board_.Add(shard, to);
    }
  }

  void Trim(ShardIndex shard) {
    while (board_.owners(shard).size() > layout_.shards[shard].replica_n) {
      board_.Remove(shard, MostExpendable(shard));
    }
  }

  /// Moves replicas out of a crowded zone while another zone has at least two fewer.
  void Spread(ShardIndex shard) {
    for (NodeIndex to = LessCrowded(shard); to != kNoNode; to = LessCrowded(shard)) {
      board_.Remove(shard, MostExpendable(shard));
      board_.Add(shard, to);
    }
  }

  /// The node to which Spread() would move a replica, or kNoNode.
  [[nodiscard]] NodeIndex LessCrowded(ShardIndex shard) const {
    if (board_.owners(shard).size() < 2) return kNoNode;
    const std::size_t crowd = board_.CountInZone(shard, MostExpendable(shard));
    if (crowd < 2) return kNoNode;
    const NodeIndex to = board_.BestDestination(shard);
    return to != kNoNode && board_.CountInZone(shard, to) + 2 <= crowd ? to : kNoNode;
  }

  void Repair(ShardIndex shard, std::string reason) {
    Move move{Action::kRepair, layout_.shards[shard].id};
    move.bytes = static_cast<std::uint64_t>(board_.size(shard));
    move.reason = std::move(reason);
    plan_.moves.push_back(std::move(move));
  }

  void WarnOfTooFewNodes() {
    const auto count = std::ranges::count_if(layout_.shards, [this](const Shard& shard) {
      return shard.replica_n > layout_.nodes.size();
    });
    if (count == 0) return;
    plan_.warnings.push_back("the replication factor of " +
                             FormatCount(static_cast<std::uint64_t>(count), "shard") +
                             " exceeds the number of data nodes");
  }

  [[nodiscard]] Plan Finish() && {
    board_.WriteTo(&plan_);
    std::ranges::sort(plan_.refusals, {}, &Refusal::shard);
    const bool deletes = std::ranges::any_of(plan_.moves, [this](const Move& move) {
      return move.action >= Action::kMove && layout_.nodes[move.source].is_up;
    });
    for (const Node& node : layout_.nodes) {
      if (!deletes || node.is_up) continue;
      plan_.warnings.push_back(node.address +
                               " is down and may hold queued writes; moves cannot finish until it "
                               "returns or is removed");
    }
    return std::move(plan_);
  }

 private:
  /// The owner in the most crowded zone; among those, one without a copy, else the fullest.
  [[nodiscard]] NodeIndex MostExpendable(ShardIndex shard) const {
    return *std::ranges::max_element(board_.owners(shard), {}, [&](NodeIndex node) {
      return std::tuple(board_.CountInZone(shard, node), board_.Lacks(node, shard),
                        board_.usage(node).bytes);
    });
  }

  [[nodiscard]] std::string NoDestination(ShardIndex shard) const {
    return "the policy wants " + FormatCount(layout_.shards[shard].replica_n, "replica") +
           ", and every other data node is an owner, down or draining; add a data node" +
           (layout_.shards[shard].replica_n > 1 ? ", or lower the replication factor" : "");
  }

  const Layout& layout_;
  Board board_;
  Plan plan_;
};

/// Returns whether balancing may move the shard afterwards.
bool Conform(const Layout& layout, ShardIndex shard, Planning* planning) {
  const Shard& planned = layout.shards[shard];
  const NodeIndex down = planning->DownOwner(shard);
  const auto is_draining = [&layout](NodeIndex node) { return layout.nodes[node].is_draining; };
  const bool conforms = down == kNoNode && planned.owners.size() == planning->Wanted(shard) &&
                        planning->FindOwner(shard, is_draining) == kNoNode &&
                        planning->LessCrowded(shard) == kNoNode;
  if (conforms) return planned.job == 0;
  if (!planning->Admit(shard)) return false;
  if (down != kNoNode) {
    planning->Refuse(shard,
                     "owner " + layout.nodes[down].address + " is down; start it, or run `heal`");
    return false;
  }
  for (const Replica& replica : planned.owners) {
    if (is_draining(replica.node)) planning->Evict(shard, replica.node);
  }
  if (planning->FindOwner(shard, is_draining) != kNoNode) return false;
  planning->Fill(shard);
  planning->Trim(shard);
  planning->Spread(shard);
  return true;
}

/// Evicts the replicas of `nodes`. Returns false if the shard cannot be changed.
bool EvictAll(const Shard& planned, ShardIndex shard, std::span<const NodeIndex> nodes,
              Planning* planning) {
  for (const Replica& replica : planned.owners) {
    if (std::ranges::find(nodes, replica.node) == nodes.end()) continue;
    if (!planning->Admit(shard)) return false;
    planning->Evict(shard, replica.node);
  }
  return true;
}

Plan PlanEviction(const Layout& layout, std::span<const NodeIndex> nodes) {
  Planning planning(layout);
  for (const ShardIndex shard : planning.BySize()) {
    EvictAll(layout.shards[shard], shard, nodes, &planning);
  }
  return std::move(planning).Finish();
}

/// An owner that is up and lacks the shard, while another that is up has it; else kNoNode.
NodeIndex EmptyOwner(const Layout& layout, const Shard& shard) {
  NodeIndex empty = kNoNode;
  bool has_copy = false;
  for (const Replica& replica : shard.owners) {
    if (!layout.nodes[replica.node].is_up) continue;
    if (replica.bytes) {
      has_copy = true;
    } else {
      empty = replica.node;
    }
  }
  return has_copy ? empty : kNoNode;
}

/// Empty if the move is allowed.
std::string WhyNotMove(const Board& board, ShardIndex shard, NodeIndex from, NodeIndex to) {
  const Node& source = board.layout().nodes[from];
  const Node& destination = board.layout().nodes[to];
  const Shard& planned = board.layout().shards[shard];
  if (planned.job != 0) return BusyReason(board.layout(), planned);
  if (!board.Owns(from, shard)) return source.address + " does not own it; see `show-shards`";
  if (board.Owns(to, shard)) return destination.address + " already owns it";
  if (!source.is_up) return source.address + " is down; start it, or run `heal`";
  if (!destination.is_up) return destination.address + " is down";
  if (destination.is_draining) {
    return destination.address + " is draining; to undo that, run `drain " + destination.address +
           " -cancel`";
  }
  if (!board.KeepsSpread(shard, from, to)) {
    return "zone " + destination.zone + " already holds a replica; choose a node in another zone";
  }
  return "";
}

/// Empty if the shard needs no repair.
std::string WhyRepair(const Layout& layout, const Shard& shard) {
  if (const NodeIndex empty = EmptyOwner(layout, shard); empty != kNoNode) {
    return layout.nodes[empty].address + " owns it, but has no copy";
  }
  const auto incomplete = std::ranges::find_if(shard.owners, &Replica::is_incomplete);
  if (incomplete != shard.owners.end()) {
    return "the replica on " + layout.nodes[incomplete->node].address + " is incomplete";
  }
  return shard.is_uncompared ? "its replicas have not been compared yet" : "";
}

}  // namespace

Plan PlanRebalance(const Layout& layout) {
  Planning planning(layout);
  std::vector<ShardIndex> movable;
  for (const ShardIndex shard : planning.BySize()) {
    if (Conform(layout, shard, &planning)) movable.push_back(shard);
  }
  Balance(movable, &planning.board());
  planning.WarnOfTooFewNodes();
  return std::move(planning).Finish();
}

Plan PlanDrain(const Layout& layout, NodeIndex node) { return PlanEviction(layout, {&node, 1}); }

Plan PlanHeal(const Layout& layout, std::span<const NodeIndex> lost) {
  return PlanEviction(layout, lost);
}

Plan PlanHeal(const Layout& layout) {
  std::vector<NodeIndex> lost;
  for (NodeIndex node = 0; node < layout.nodes.size(); ++node) {
    if (!layout.nodes[node].is_up) lost.push_back(node);
  }
  Planning planning(layout);
  for (const ShardIndex shard : planning.BySize()) {
    const Shard& planned = layout.shards[shard];
    if (!EvictAll(planned, shard, lost, &planning)) continue;
    const bool is_short = planning.board().owners(shard).size() < planning.Wanted(shard);
    std::string flaw = WhyRepair(layout, planned);
    if ((!is_short && flaw.empty()) || !planning.Admit(shard)) continue;
    planning.Fill(shard);
    if (!flaw.empty() && planning.DownOwner(shard) == kNoNode) {
      planning.Repair(shard, std::move(flaw));
    }
  }
  planning.WarnOfTooFewNodes();
  return std::move(planning).Finish();
}

Plan PlanMove(const Layout& layout, ShardId shard, NodeIndex source, NodeIndex destination) {
  Planning planning(layout);
  const auto found = std::ranges::find(layout.shards, shard, &Shard::id);
  if (found == layout.shards.end()) {
    Plan plan = std::move(planning).Finish();
    plan.refusals.push_back({shard, "it has expired or was deleted"});
    return plan;
  }
  const auto at = static_cast<ShardIndex>(found - layout.shards.begin());
  if (std::string why = WhyNotMove(planning.board(), at, source, destination); !why.empty()) {
    planning.Refuse(at, std::move(why));
  } else {
    planning.board().Remove(at, source);
    planning.board().Add(at, destination);
  }
  const bool is_unlisted = planning.board().Lacks(source, at);
  Plan plan = std::move(planning).Finish();
  for (Move& move : plan.moves) {
    move.reason = is_unlisted ? "requested; the source does not list the shard" : "requested";
  }
  return plan;
}

Plan PlanRepair(const Layout& layout) {
  Planning planning(layout);
  for (ShardIndex shard = 0; shard < layout.shards.size(); ++shard) {
    const std::size_t owners = layout.shards[shard].owners.size();
    if (owners < 2 || !planning.Admit(shard)) continue;
    if (const NodeIndex down = planning.DownOwner(shard); down != kNoNode) {
      planning.Refuse(shard,
                      "owner " + layout.nodes[down].address + " is down; start it, or run `heal`");
    } else {
      planning.Repair(shard, "merges its " + std::to_string(owners) + " replicas");
    }
  }
  return std::move(planning).Finish();
}

}  // namespace almanac::server::placement
