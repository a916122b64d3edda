// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The phases of a rebalance: the rules, then the spread of the policies and the bytes.
#include <algorithm>
#include <limits>
#include <map>
#include <set>
#include <utility>

#include "supervisor/placement/evening.h"
#include "supervisor/placement/plan_notes.h"
#include "supervisor/placement/planner.h"
#include "supervisor/placement/planning.h"

namespace almanac::supervisor::placement {
namespace {

/// Evening out bytes rarely lets a policy spread further; this bounds how often the two alternate.
constexpr int kEveningRoundsMax = 8;

constexpr const char* kUnsettledSizesText =
    "the listed bytes are uneven, but sizes keep changing for hours after a rebalance, while the "
    "nodes flush and compact; repeat the command 6 hours after the last one";

void RefuseForDownOwner(const Layout& layout, ShardIndex shard, NodeIndex down,
                        Planning* planning) {
  planning->Refuse(shard,
                   "owner " + layout.nodes[down].address + " is down; start it, or run `heal`");
}

/// Applies the rules on drains, replica count and zones. Returns whether balancing may move it.
bool Conform(const Layout& layout, ShardIndex shard, Planning* planning) {
  const Shard& planned = layout.shards[shard];
  if (planned.is_excluded) return false;
  const NodeIndex down = planning->DownOwner(shard);
  const auto is_draining = [&layout](NodeIndex node) { return layout.nodes[node].is_draining(); };
  const bool conforms = down == kNoNode && planned.owners.size() == planning->Wanted(shard) &&
                        planning->FindOwner(shard, is_draining) == kNoNode &&
                        planning->LessCrowded(shard) == kNoNode;
  if (conforms) return WhyHeld(layout, planned).empty();
  if (!planning->Admit(shard)) return false;
  if (down != kNoNode) {
    RefuseForDownOwner(layout, shard, down, planning);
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

/// Sends the database's shards to its homes. Returns whether balancing may move it.
bool Gather(const Layout& layout, DatabaseIndex database, Planning* planning) {
  if (layout.databases[database].is_excluded) return false;
  Homes& homes = planning->homes();
  if (!homes.PrepareToGather(database)) {
    for (const ShardIndex shard : homes.shards(database)) Conform(layout, shard, planning);
    return false;
  }
  bool is_movable = !layout.databases[database].is_chosen;
  for (const ShardIndex shard : homes.shards(database)) {
    is_movable = is_movable && WhyHeld(layout, layout.shards[shard]).empty();
    if (homes.IsAtHome(shard)) continue;
    if (!planning->Admit(shard)) {
      is_movable = false;
    } else if (const NodeIndex down = planning->DownOwner(shard); down != kNoNode) {
      RefuseForDownOwner(layout, shard, down, planning);
      is_movable = false;
    } else {
      homes.MoveToHomes(shard, Motive::kGather);
    }
  }
  return is_movable;
}

/// Gathers and balances the databases that are kept together. Returns whether a repeated rebalance
/// leaves them uneven.
bool PlaceDatabases(const Layout& layout, const RebalanceOptions& options, Planning* planning) {
  std::vector<DatabaseIndex> movable;
  for (const DatabaseIndex database : planning->homes().BySize()) {
    if (Gather(layout, database, planning)) movable.push_back(database);
  }
  // A limited job ends between two databases, so its length does not show that it was complete.
  if (options.is_repeat && options.moves_max == std::numeric_limits<std::size_t>::max()) {
    if (AreDatabasesUneven(movable, &planning->homes(), &planning->board())) return true;
  } else {
    BalanceDatabases(movable, &planning->homes(), &planning->board());
  }
  for (std::string& note :
       ExplainStayingDatabases(movable, &planning->homes(), &planning->board())) {
    planning->Note(std::move(note));
  }
  return false;
}

/// Alternates spreading and balancing. Spreading comes last, because it does not depend on sizes.
/// Returns whether a repeated rebalance leaves the bytes uneven.
bool EvenOut(const std::vector<ShardIndex>& movable, bool is_repeat, Planning* planning) {
  Board& board = planning->board();
  bool is_under_way = SpreadPolicies(movable, &board);
  if (is_repeat) {
    Board trial = board;
    return BalanceBytes(movable, false, &trial);
  }
  for (int round = 0; round < kEveningRoundsMax; ++round) {
    const bool has_balanced = BalanceBytes(movable, is_under_way, &board);
    const bool has_spread = SpreadPolicies(movable, &board);
    if (!has_balanced && !has_spread) break;
    is_under_way = true;
  }
  return false;
}

/// Takes the effect of a move that the plan drops out of the nodes' usage.
void Uncount(const Move& move, Plan* plan) {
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

/// Leaves a database that is kept together where it is if one of its shards is refused, because
/// moving the others would split it. A database that gains a replica moves anyway.
void KeepRefusedDatabases(const Layout& layout, Plan* plan) {
  std::set<ShardId> refused;
  for (const Refusal& refusal : plan->refusals) refused.insert(refusal.shard);
  std::set<DatabaseIndex> staying;
  for (const Shard& shard : layout.shards) {
    if (shard.database != kSpreadDatabase && refused.contains(shard.id)) {
      staying.insert(shard.database);
    }
  }
  for (const Move& move : plan->moves) {
    if (move.action < Action::kMove) staying.erase(move.database);
  }
  std::set<std::string> names;
  for (const Move& move : plan->moves) {
    if (!staying.contains(move.database)) continue;
    names.insert(layout.databases[move.database].name);
    Uncount(move, plan);
  }
  if (names.empty()) return;
  std::erase_if(plan->moves, [&](const Move& move) { return staying.contains(move.database); });
  std::erase_if(plan->homes, [&](const NewHomes& each) {
    return names.contains(layout.databases[each.database].name);
  });
  plan->warnings.push_back("the plan moves no shard of " + NameDatabases(names) +
                           ", because it cannot move all of them");
}

/// Keeps only the first moves. They remain valid, because no move relies on room that one frees.
void LimitMoves(std::size_t moves_max, Plan* plan) {
  if (plan->moves.size() <= moves_max) return;
  if (const DatabaseIndex cut = plan->moves[moves_max].database; cut != kSpreadDatabase) {
    const auto first = std::ranges::find(plan->moves, cut, &Move::database) - plan->moves.begin();
    if (first > 0) moves_max = static_cast<std::size_t>(first);
  }
  std::set<DatabaseIndex> postponed;
  for (std::size_t i = moves_max; i < plan->moves.size(); ++i) {
    postponed.insert(plan->moves[i].database);
  }
  if (moves_max > 0) postponed.erase(plan->moves.front().database);
  std::erase_if(plan->homes,
                [&](const NewHomes& each) { return postponed.contains(each.database); });
  plan->warnings.push_back("the limit leaves out " +
                           FormatCount(plan->moves.size() - moves_max, "move") +
                           "; repeat the command when the job has ended");
  for (; plan->moves.size() > moves_max; plan->moves.pop_back()) Uncount(plan->moves.back(), plan);
}

Plan PlanFreeShards(const Layout& layout, const RebalanceOptions& options) {
  Planning planning(layout);
  const bool are_databases_uneven = PlaceDatabases(layout, options, &planning);
  std::vector<ShardIndex> movable;
  for (const ShardIndex shard : planning.SpreadBySize()) {
    if (Conform(layout, shard, &planning) && planning.board().mass(shard).most > 0) {
      movable.push_back(shard);
    }
  }
  std::ranges::sort(movable);
  if (EvenOut(movable, options.is_repeat, &planning) || are_databases_uneven) {
    planning.Warn(kUnsettledSizesText);
  }
  for (const NodeIndex node : planning.board().active()) {
    if (!layout.nodes[node].receives_shards()) planning.board().room().NoteShortage(node);
  }
  planning.WarnOfTooFewNodes();
  Plan plan = std::move(planning).Finish();
  KeepRefusedDatabases(layout, &plan);
  GroupMovesByDatabase(&plan);
  LimitMoves(options.moves_max, &plan);
  return plan;
}

/// Refuses the shards that would move if no condition of their copies held them. Those that a job
/// holds get only a warning, because scripts repeat a rebalance while its job runs.
void RefuseHeldShards(const Layout& layout, const RebalanceOptions& options, Plan* plan) {
  std::map<ShardId, std::string> held;
  for (const Shard& shard : layout.shards) {
    if (std::string why = WhyHeld(layout, shard); !why.empty()) held[shard.id] = std::move(why);
  }
  if (held.empty()) return;
  fitness::Conditions holding;
  for (const fitness::Row& row : fitness::Table()) {
    holding.Set(row.condition, row.bars.Has(fitness::Purpose::kChange));
  }
  Layout freed = layout;
  for (Node& node : freed.nodes) node.conditions = node.conditions.Without(holding);
  std::map<ShardId, std::uint64_t> jobs;
  for (Shard& shard : freed.shards) {
    if (shard.job != 0) jobs[shard.id] = std::exchange(shard.job, 0);
    shard.job_waits_for = kNoNode;
    for (Replica& replica : shard.owners) replica.conditions = replica.conditions.Without(holding);
  }
  std::set<std::uint64_t> named;
  for (const Move& move : PlanFreeShards(freed, options).moves) {
    if (const auto job = jobs.find(move.shard); job != jobs.end()) {
      if (!named.insert(job->second).second) continue;
      plan->warnings.push_back("job " + std::to_string(job->second) +
                               " holds shards that would move; repeat the command after that job");
    } else if (auto why = held.extract(move.shard)) {
      plan->refusals.push_back({move.shard, std::move(why.mapped())});
    }
  }
  std::ranges::sort(plan->refusals, {}, &Refusal::shard);
}

}  // namespace

Plan PlanRebalance(const Layout& layout, const RebalanceOptions& options) {
  Plan plan = PlanFreeShards(layout, options);
  // An empty plan says that no move would help, which must not be due to a passing condition.
  if (plan.moves.empty() && plan.refusals.empty()) RefuseHeldShards(layout, options, &plan);
  return plan;
}

}  // namespace almanac::supervisor::placement
