// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The phases of a rebalance: the rules, then the spread of the policies and the bytes.
#include <algorithm>
#include <utility>

#include "server/placement/evening.h"
#include "server/placement/planner.h"
#include "server/placement/planning.h"

namespace almanac::server::placement {
namespace {

/// Evening out bytes rarely lets a policy spread further; this bounds how often the two alternate.
constexpr int kEveningRoundsMax = 8;

/// Applies the rules on drains, replica count and zones. Returns whether balancing may move it.
bool Conform(const Layout& layout, ShardIndex shard, Planning* planning) {
  const Shard& planned = layout.shards[shard];
  if (planned.is_excluded) return false;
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

/// Alternates spreading and balancing. Spreading comes last, because it does not depend on sizes.
void EvenOut(const std::vector<ShardIndex>& movable, bool is_repeat, Planning* planning) {
  Board& board = planning->board();
  bool is_under_way = SpreadPolicies(movable, &board);
  if (is_repeat) {
    if (Board trial = board; BalanceBytes(movable, false, &trial)) {
      planning->Warn(
          "the listed bytes are uneven, but sizes keep changing for hours after a rebalance, while "
          "the nodes flush and compact; repeat the command 6 hours after the last one");
    }
    return;
  }
  for (int round = 0; round < kEveningRoundsMax; ++round) {
    const bool has_balanced = BalanceBytes(movable, is_under_way, &board);
    const bool has_spread = SpreadPolicies(movable, &board);
    if (!has_balanced && !has_spread) return;
    is_under_way = true;
  }
}

/// Keeps only the first moves. They remain valid, because no move relies on room that one frees.
void LimitMoves(std::size_t moves_max, Plan* plan) {
  if (plan->moves.size() <= moves_max) return;
  plan->warnings.push_back("the limit leaves out " +
                           FormatCount(plan->moves.size() - moves_max, "move") +
                           "; repeat the command when the job has ended");
  for (; plan->moves.size() > moves_max; plan->moves.pop_back()) {
    const Move& move = plan->moves.back();
    const auto bytes = static_cast<std::int64_t>(move.bytes);
    if (move.destination != kNoNode) {
      --plan->after[move.destination].shards;
      plan->after[move.destination].bytes -= bytes;
    }
    if (move.action >= Action::kMove) {
      ++plan->after[move.source].shards;
      plan->after[move.source].bytes += bytes;
    }
  }
}

}  // namespace

Plan PlanRebalance(const Layout& layout, const RebalanceOptions& options) {
  Planning planning(layout);
  std::vector<ShardIndex> movable;
  for (const ShardIndex shard : planning.BySize()) {
    if (Conform(layout, shard, &planning) && planning.board().mass(shard).most > 0) {
      movable.push_back(shard);
    }
  }
  std::ranges::sort(movable);
  EvenOut(movable, options.is_repeat, &planning);
  for (const NodeIndex node : planning.board().active()) {
    if (layout.nodes[node].is_full) planning.board().room().NoteShortage(node);
  }
  planning.WarnOfTooFewNodes();
  Plan plan = std::move(planning).Finish();
  LimitMoves(options.moves_max, &plan);
  return plan;
}

}  // namespace almanac::server::placement
