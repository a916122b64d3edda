// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A plan under construction: the board, the refusals and the warnings.
//
// Layer: supervisor/placement. Pure.
#pragma once

#include <algorithm>
#include <functional>
#include <numeric>
#include <span>
#include <string>
#include <tuple>
#include <utility>

#include "base/text/quantities.h"
#include "supervisor/placement/board.h"
#include "supervisor/placement/homes.h"

namespace almanac::supervisor::placement {

/// Why no job may begin on the shard now. Empty if one may.
inline std::string WhyHeld(const Layout& layout, const Shard& shard) {
  const std::string id = shard.job == 0 ? "" : std::to_string(shard.job);
  if (shard.job_waits_for != kNoNode) {
    const Node& awaited = layout.nodes[shard.job_waits_for];
    return "job " + id + " is working on it, and waits for " + awaited.address +
           "; start that node" +
           (IsFit(awaited.conditions, fitness::Purpose::kGiveUp)
                ? ", or remove it with `remove-data -force`"
                : "");
  }
  if (shard.job != 0) {
    return "job " + id + " is working on it; wait until `jobs show " + id + "` reports its end";
  }
  for (const Replica& replica : shard.owners) {
    if (!layout.IsFit(replica, fitness::Purpose::kChange)) {
      return layout.WhyUnfit(replica, fitness::Purpose::kChange);
    }
  }
  return "";
}

/// The rules that the plans share, each applied to one shard.
class Planning {
 public:
  /// The plan replaces the homes that are draining or in `lost`.
  explicit Planning(const Layout& layout, std::span<const NodeIndex> lost = {})
      : layout_(layout), board_(layout), homes_(&board_, lost) {}
  Planning(const Planning&) = delete;
  Planning& operator=(const Planning&) = delete;

  [[nodiscard]] Board& board() { return board_; }
  [[nodiscard]] Homes& homes() { return homes_; }

  /// The shards of the databases that are kept together, database by database, and then the rest.
  [[nodiscard]] std::vector<ShardIndex> BySize() const {
    std::vector<ShardIndex> order;
    for (const DatabaseIndex database : homes_.BySize()) {
      order.insert(order.end(), homes_.shards(database).begin(), homes_.shards(database).end());
    }
    const std::vector<ShardIndex> spread = SpreadBySize();
    order.insert(order.end(), spread.begin(), spread.end());
    return order;
  }

  /// The shards of spread databases. Large shards first: the small ones then fill the gaps.
  [[nodiscard]] std::vector<ShardIndex> SpreadBySize() const {
    std::vector<ShardIndex> order(layout_.shards.size());
    std::iota(order.begin(), order.end(), ShardIndex{0});
    std::erase_if(order, [this](ShardIndex shard) {
      return layout_.shards[shard].database != kSpreadDatabase;
    });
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
    return FindOwner(shard, [this](NodeIndex node) { return !layout_.nodes[node].is_up(); });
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
  [[nodiscard]] bool Admit(ShardIndex shard, fitness::Purpose purpose = fitness::Purpose::kSource) {
    const Shard& planned = layout_.shards[shard];
    if (std::string why = WhyHeld(layout_, planned); !why.empty()) {
      Refuse(shard, std::move(why));
      return false;
    }
    bool is_any_up = false;
    bool had_points = false;
    std::string why_unfit;
    for (const Replica& replica : planned.owners) {
      if (replica.bytes && layout_.IsFit(replica, purpose)) return true;
      const bool is_up = layout_.nodes[replica.node].is_up();
      const bool is_displaced = replica.conditions.Has(fitness::Condition::kDisplaced);
      is_any_up = is_any_up || is_up;
      had_points = had_points || replica.bytes.value_or(0) > 0 || is_displaced;
      if (is_up && (replica.bytes || is_displaced)) {
        why_unfit = layout_.WhyUnfit(replica, purpose);
      }
    }
    // A shard that no owner ever listed needs new owners too, for the points that may still come.
    if (is_any_up && !had_points) return true;
    if (planned.is_expendable) return false;
    if (const NodeIndex down = DownOwner(shard); down != kNoNode) {
      Refuse(shard, "no running owner has a copy; start " + layout_.nodes[down].address +
                        ", or restore a backup" + (why_unfit.empty() ? "" : "; ") + why_unfit);
    } else {
      Refuse(shard, planned.owners.empty() ? "it has no owner, and no data node lists its files"
                                           : why_unfit);
    }
    return false;
  }

  /// Takes the shard off `node`, and gives it to another node unless enough replicas remain. If no
  /// node can take it from a running one, the policy's own factor is enough.
  void Evict(ShardIndex shard, NodeIndex node) {
    const auto staying = std::ranges::count_if(board_.owners(shard), [this](NodeIndex owner) {
      return layout_.nodes[owner].keeps_shards();
    });
    const Shard& planned = layout_.shards[shard];
    if (std::cmp_less(staying, planned.replica_n)) {
      if (const NodeIndex to = Destination(shard, node); to != kNoNode) {
        board_.Add(shard, to);
      } else if (layout_.nodes[node].is_up() &&
                 std::cmp_greater_equal(staying, planned.replica_n - planned.raised_by)) {
        ++below_minimum_;
      } else {
        return RefuseForLackOfNodes(shard);
      }
    }
    board_.Remove(shard, node);
  }

  void Fill(ShardIndex shard) {
    while (board_.owners(shard).size() < Wanted(shard)) {
      const NodeIndex to = Destination(shard, kNoNode);
      if (to == kNoNode) return RefuseForLackOfNodes(shard);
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
  [[nodiscard]] NodeIndex LessCrowded(ShardIndex shard) {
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

  /// Reserves what a repair adds to the owners that lack values. Records the refusal if it cannot.
  [[nodiscard]] bool ReserveForRepair(ShardIndex shard) {
    for (const Replica& replica : layout_.shards[shard].owners) {
      if ((replica.bytes && !replica.is_incomplete) || board_.size(shard) == 0) continue;
      const std::int64_t size = board_.size(shard);
      const auto held = std::min(replica.bytes.value_or(0), static_cast<std::uint64_t>(size));
      const std::int64_t needed = size - static_cast<std::int64_t>(held);
      if (!board_.room().Has(replica.node, needed)) {
        Refuse(shard, board_.room().WhyNot(replica.node, needed));
        return false;
      }
      board_.room().Reserve(replica.node, needed);
    }
    return true;
  }

  void Note(std::string text) { plan_.notes.push_back(std::move(text)); }
  void Warn(std::string text) { plan_.warnings.push_back(std::move(text)); }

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
    for (ShardIndex shard = 0; shard < layout_.shards.size(); ++shard) {
      KeepConflictingCopies(shard);
      KeepUnlessInherited(shard);
    }
    board_.WriteTo(&plan_);
    homes_.WriteTo(&plan_);
    board_.room().AppendWarnings(&plan_.warnings);
    if (below_minimum_ > 0) {
      Warn("no other data node can take a replica, so the plan leaves " +
           FormatCount(below_minimum_, "shard") +
           " below the minimum of replicas, and a lost disk can lose points; add a data node");
    }
    std::ranges::sort(plan_.refusals, {}, &Refusal::shard);
    const bool deletes = std::ranges::any_of(plan_.moves, [this](const Move& move) {
      return move.action >= Action::kMove && layout_.nodes[move.source].is_up();
    });
    for (const Node& node : layout_.nodes) {
      if (!deletes || node.is_up()) continue;
      plan_.warnings.push_back(node.address +
                               " is down and may hold queued writes; moves cannot finish until it "
                               "returns or is removed");
    }
    return std::move(plan_);
  }

 private:
  /// Gives the shard its running owners back if the plan would drop a conflicting copy. A move
  /// takes the copy's values along, but new owners first take the places of those that are down.
  void KeepConflictingCopies(ShardIndex shard) {
    constexpr fitness::Condition kConflicting = fitness::Condition::kConflicting;
    const Shard& planned = layout_.shards[shard];
    if (board_.owners(shard).size() >= planned.owners.size()) return;
    const auto dropped = std::ranges::find_if(planned.owners, [&](const Replica& replica) {
      return replica.conditions.Has(kConflicting) && layout_.nodes[replica.node].is_up() &&
             !board_.Owns(replica.node, shard);
    });
    if (dropped == planned.owners.end()) return;
    for (const Replica& replica : planned.owners) {
      if (!board_.Owns(replica.node, shard) && layout_.nodes[replica.node].is_up()) {
        board_.Add(shard, replica.node);
      }
    }
    const auto is_new = [&](NodeIndex node) { return board_.Original(node, shard) == nullptr; };
    while (board_.owners(shard).size() > planned.owners.size()) {
      board_.Remove(shard, FindOwner(shard, is_new));
    }
    Refuse(shard, fitness::WhyUnfit({kConflicting}, fitness::Purpose::kHeir,
                                    layout_.nodes[dropped->node].address, planned.id));
  }

  /// Gives the shard its running owners back if none that would remain can take over their points.
  void KeepUnlessInherited(ShardIndex shard) {
    const Replica* unfit = nullptr;
    for (const NodeIndex node : board_.owners(shard)) {
      unfit = board_.Original(node, shard);
      if (unfit == nullptr || layout_.IsFit(*unfit, fitness::Purpose::kHeir)) return;
    }
    if (unfit == nullptr) return;
    for (const Replica& replica : layout_.shards[shard].owners) {
      if (board_.Owns(replica.node, shard) || !layout_.nodes[replica.node].is_up()) continue;
      board_.Add(shard, replica.node);
      Refuse(shard, layout_.WhyUnfit(*unfit, fitness::Purpose::kHeir));
    }
  }

  /// A home if one can take the shard, and else any node: a replica matters more than the rule.
  [[nodiscard]] NodeIndex Destination(ShardIndex shard, NodeIndex leaving) {
    const NodeIndex home = homes_.Destination(shard, leaving);
    return home != kNoNode ? home : board_.BestDestination(shard, leaving);
  }

  /// The owner in the most crowded zone; among those, one without a copy, else the fullest.
  [[nodiscard]] NodeIndex MostExpendable(ShardIndex shard) const {
    return *std::ranges::max_element(board_.owners(shard), {}, [&](NodeIndex node) {
      return std::tuple(board_.CountInZone(shard, node), board_.Lacks(node, shard),
                        board_.load(node));
    });
  }

  void RefuseForLackOfNodes(ShardIndex shard) {
    plan_.lacks_nodes = true;
    Refuse(shard, NoDestination(shard));
  }

  [[nodiscard]] std::string NoDestination(ShardIndex shard) const {
    for (const NodeIndex node : board_.active()) {
      if (board_.Owns(node, shard)) continue;
      const Node& other = layout_.nodes[node];
      if (other.receives_shards() && other.disk)
        return board_.room().WhyNot(node, board_.size(shard));
      return !other.receives_shards() ? other.WhyNoDestination()
                                      : "no other data node has room for it within " +
                                            std::to_string(layout_.capacity_percent) +
                                            " % of its capacity; add a data node, or free space";
    }
    if (layout_.shards[shard].raised_by > 0) {
      return "the minimum is " + FormatCount(layout_.shards[shard].replica_n, "replica") +
             ", and every other data node is an owner, down or draining; add a data node";
    }
    return "the policy wants " + FormatCount(layout_.shards[shard].replica_n, "replica") +
           ", and every other data node is an owner, down or draining; add a data node" +
           (layout_.shards[shard].replica_n > 1 ? ", or lower the replication factor" : "");
  }

  const Layout& layout_;
  Board board_;
  Homes homes_;
  Plan plan_;
  std::size_t below_minimum_ = 0;
};

}  // namespace almanac::supervisor::placement
