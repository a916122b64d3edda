// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/placement/planner.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/text/lists.h"
#include "supervisor/placement/planning.h"

namespace almanac::supervisor::placement {
namespace {

/// Evicts the replicas of `nodes`. Returns false if the shard cannot be changed.
bool EvictAll(const Shard& planned, ShardIndex shard, std::span<const NodeIndex> nodes,
              Planning* planning) {
  for (const Replica& replica : planned.owners) {
    if (!std::ranges::contains(nodes, replica.node)) continue;
    if (!planning->Admit(shard)) return false;
    planning->Evict(shard, replica.node);
  }
  return true;
}

Plan PlanEviction(const Layout& layout, std::span<const NodeIndex> nodes) {
  Planning planning(layout, nodes);
  for (const ShardIndex shard : planning.BySize()) {
    EvictAll(layout.shards[shard], shard, nodes, &planning);
  }
  planning.homes().ReplaceLeavingHomes();
  return std::move(planning).Finish();
}

/// An owner that is up and lacks the shard, while another that is up has it; else kNoNode.
NodeIndex EmptyOwner(const Layout& layout, const Shard& shard) {
  NodeIndex empty = kNoNode;
  bool has_copy = false;
  for (const Replica& replica : shard.owners) {
    if (!layout.nodes[replica.node].is_up()) continue;
    if (replica.bytes) {
      has_copy = true;
    } else {
      empty = replica.node;
    }
  }
  return has_copy ? empty : kNoNode;
}

/// Empty if the move is allowed.
std::string WhyNotMove(Board& board, ShardIndex shard, NodeIndex from, NodeIndex to) {
  const Node& source = board.layout().nodes[from];
  const Node& destination = board.layout().nodes[to];
  const Shard& planned = board.layout().shards[shard];
  if (std::string why = WhyHeld(board.layout(), planned); !why.empty()) return why;
  const Replica* replica = board.Original(from, shard);
  if (replica == nullptr) return source.address + " does not own it; see `show-shards`";
  if (board.Owns(to, shard)) return destination.address + " already owns it";
  if (!source.is_up()) return source.address + " is down; start it, or run `heal`";
  // A source without a readable copy can still hand its place on, if another owner has the points.
  if (replica->bytes || replica->conditions.Has(fitness::Condition::kDisplaced)) {
    std::string why = board.layout().WhyUnfit(*replica, fitness::Purpose::kSource);
    if (!why.empty()) return why;
  }
  if (!destination.receives_shards()) return destination.WhyNoDestination();
  if (!board.KeepsZones(shard, from, to)) {
    return "zone " + destination.zone + " already holds a replica; choose a node in another zone";
  }
  return board.room().Has(to, board.size(shard)) ? "" : board.room().WhyNot(to, board.size(shard));
}

enum class Merging : std::uint8_t { kCompares, kWrites };

Plan PlanMerges(const Layout& layout, Merging merging) {
  Planning planning(layout);
  std::uint64_t unchecked = 0;
  for (ShardIndex shard = 0; shard < layout.shards.size(); ++shard) {
    const Shard& planned = layout.shards[shard];
    const std::size_t owners = planned.owners.size();
    const bool is_single = owners == 1 && !planned.is_expendable && !planned.is_excluded &&
                           planned.owners.front().bytes.has_value();
    // Scripts take a refusal for replicas that were not compared, so these get only a warning.
    if (is_single && (planned.job != 0 || planning.DownOwner(shard) != kNoNode)) {
      ++unchecked;
      continue;
    }
    if ((owners < 2 && !is_single) || !planning.Admit(shard, fitness::Purpose::kRepairSource))
      continue;
    if (const NodeIndex down = planning.DownOwner(shard); down != kNoNode) {
      planning.Refuse(shard,
                      "owner " + layout.nodes[down].address + " is down; start it, or run `heal`");
    } else if (merging == Merging::kCompares || planning.ReserveForRepair(shard)) {
      planning.Repair(shard, is_single ? "repairs the index of its only replica"
                                       : "merges its " + std::to_string(owners) + " replicas");
    }
  }
  if (unchecked > 0) {
    planning.Warn("the plan leaves out the index of " + FormatCount(unchecked, "shard") +
                  " with one replica, whose owner is down or on which a job is working");
  }
  return std::move(planning).Finish();
}

/// Empty if the shard needs no repair.
std::string WhyRepair(const Layout& layout, const Shard& shard) {
  if (const NodeIndex empty = EmptyOwner(layout, shard); empty != kNoNode) {
    return layout.nodes[empty].address + " owns it, but has no copy";
  }
  std::vector<std::string> nodes;
  std::vector<std::string> unindexed;
  for (const Replica& replica : shard.owners) {
    if (!replica.is_incomplete) continue;
    (replica.is_only_unindexed ? unindexed : nodes).push_back(layout.nodes[replica.node].address);
  }
  if (nodes.size() == 1) return "the replica on " + nodes.front() + " is incomplete";
  if (!nodes.empty()) {
    return "the replicas on " + FormatList(std::span(nodes).first(nodes.size() - 1)) + " and " +
           nodes.back() + " are incomplete";
  }
  if (!unindexed.empty()) return "the index lacks series on " + FormatList(unindexed);
  for (const Replica& replica : shard.owners) {
    const auto bar = FindBarringCondition(replica.conditions.Among(fitness::kMayLackPoints),
                                          fitness::Purpose::kStandIn);
    if (bar) return Describe(*bar, layout.nodes[replica.node].address);
  }
  return shard.is_uncompared ? "its replicas have not been compared yet" : "";
}

bool HasDisplacedReplica(const Shard& shard) {
  return std::ranges::any_of(shard.owners, [](const Replica& replica) {
    return replica.conditions.Has(fitness::Condition::kDisplaced);
  });
}

/// While a home was away, new groups may have gone to another node. A heal that restores replicas
/// of the database therefore also brings those shards home, if nothing else is wrong with them.
void GatherHealedDatabase(const Layout& layout, DatabaseIndex database, Planning* planning) {
  Homes& homes = planning->homes();
  Board& board = planning->board();
  const auto is_restored = [&](ShardIndex shard) {
    return HasDisplacedReplica(layout.shards[shard]) ||
           board.owners(shard).size() > layout.shards[shard].owners.size();
  };
  if (std::ranges::none_of(homes.shards(database), is_restored)) return;
  for (const ShardIndex shard : homes.shards(database)) {
    const Shard& planned = layout.shards[shard];
    const auto takes_it = [&](NodeIndex home) {
      return board.Owns(home, shard) || board.Admits(home, shard);
    };
    if (homes.IsAtHome(shard) || is_restored(shard) || !WhyHeld(layout, planned).empty() ||
        !WhyRepair(layout, planned).empty() ||
        homes.OwnersFor(shard).size() != planned.owners.size() ||
        !std::ranges::all_of(homes.OwnersFor(shard), takes_it) || !planning->Admit(shard)) {
      continue;
    }
    homes.MoveToHomes(shard, Motive::kGather);
  }
}

}  // namespace

Plan PlanDrain(const Layout& layout, NodeIndex node) {
  Plan plan = PlanEviction(layout, {&node, 1});
  GroupMovesByDatabase(&plan);
  return plan;
}

Plan PlanHeal(const Layout& layout, std::span<const NodeIndex> lost) {
  return PlanEviction(layout, lost);
}

Plan PlanHeal(const Layout& layout) {
  std::vector<NodeIndex> lost;
  for (NodeIndex node = 0; node < layout.nodes.size(); ++node) {
    if (!layout.nodes[node].is_up()) lost.push_back(node);
  }
  Planning planning(layout, lost);
  for (const ShardIndex shard : planning.BySize()) {
    const Shard& planned = layout.shards[shard];
    if (!EvictAll(planned, shard, lost, &planning)) continue;
    const bool is_short = planning.board().owners(shard).size() < planning.Wanted(shard);
    std::string flaw = WhyRepair(layout, planned);
    // What such an owner lacks is not known yet, so the shard gets a refusal instead of silence.
    const bool is_unknown = std::ranges::any_of(planned.owners, [&](const Replica& replica) {
      return layout.ConditionsOf(replica).HasAny(fitness::kDiskContentsUnknown);
    });
    const auto purpose = is_short ? fitness::Purpose::kSource : fitness::Purpose::kRepairSource;
    if ((!is_short && flaw.empty() && !is_unknown) || !planning.Admit(shard, purpose)) continue;
    planning.Fill(shard);
    if (!flaw.empty() && planning.DownOwner(shard) == kNoNode && planning.ReserveForRepair(shard)) {
      planning.Repair(shard, std::move(flaw));
    }
  }
  planning.homes().ReplaceLeavingHomes();
  // A move cannot finish while a node is down.
  for (DatabaseIndex at = 0; lost.empty() && at < layout.databases.size(); ++at) {
    GatherHealedDatabase(layout, at, &planning);
  }
  planning.WarnOfTooFewNodes();
  return std::move(planning).Finish();
}

Plan PlanMinimum(const Layout& layout) {
  Planning planning(layout);
  for (const ShardIndex shard : planning.BySize()) {
    const Shard& planned = layout.shards[shard];
    if (planned.owners.empty() || planned.owners.size() >= planned.minimum) continue;
    if (planning.Admit(shard)) planning.Fill(shard);
  }
  Plan plan = std::move(planning).Finish();
  GroupMovesByDatabase(&plan);
  return plan;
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

Plan PlanRepair(const Layout& layout) { return PlanMerges(layout, Merging::kWrites); }

Plan PlanComparison(const Layout& layout) { return PlanMerges(layout, Merging::kCompares); }

}  // namespace almanac::supervisor::placement
