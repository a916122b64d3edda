// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Balances the bytes of the databases that are kept together. In each move, the fullest node hands
// all its shards of one database to the emptiest node. Spread databases do not count, because they
// are balanced afterwards, in the space that remains.
#include <algorithm>
#include <cmath>
#include <optional>
#include <set>
#include <string>

#include "supervisor/placement/evening.h"
#include "supervisor/placement/homes.h"
#include "supervisor/placement/plan_notes.h"

namespace almanac::supervisor::placement {
namespace {

class DatabaseBalancer {
 public:
  DatabaseBalancer(const std::vector<DatabaseIndex>& movable, Homes* homes, Board* board)
      : homes_(*homes),
        board_(*board),
        movable_(movable.begin(), movable.end()),
        held_(board->layout().nodes.size()) {
    double bytes = 0;
    double shares = 0;
    for (const NodeIndex node : board_.active()) {
      bytes += static_cast<double>(homes_.mass_on(node).most);
      shares += board_.share(node);
    }
    if (shares == 0 || movable.empty()) return;
    mean_ = bytes / shares;
    const double tiny = bytes / static_cast<double>(board_.layout().databases.size()) * kTinyShard;
    for (const DatabaseIndex database : movable) {
      for (std::size_t rank = 0; rank < homes_.wanted(database); ++rank) {
        const Part part{database, rank, static_cast<double>(homes_.mass(database, rank).most)};
        const NodeIndex home = homes_.of(database)[rank];
        if (part.bytes > tiny && !IsPinned(database, home)) held_[home].push_back(part);
      }
    }
  }

  bool Run() {
    if (!Sweep(kStartGap)) return false;
    while (Sweep(kStopGap)) {
    }
    return true;
  }

  [[nodiscard]] bool FindsAnyMove() const {
    bool has_found = false;
    static_cast<void>(SweepBy(kStartGap, [&](NodeIndex from, NodeIndex to) {
      has_found = has_found || BestPart(from, to).has_value();
      return Trade::kNone;
    }));
    return has_found;
  }

  [[nodiscard]] std::vector<std::string> ExplainStaying() const {
    if (board_.active().empty()) return {};
    const auto load = [this](NodeIndex node) { return Load(node); };
    const NodeIndex to = *std::ranges::min_element(board_.active(), {}, load);
    const NodeIndex from = *std::ranges::max_element(board_.active(), {}, load);
    const Layout& layout = board_.layout();
    std::vector<std::string> notes;
    if (Load(to) * 2 >= Load(from)) return notes;
    for (const DatabaseIndex database : homes_.BySize()) {
      const std::vector<NodeIndex>& homes = homes_.of(database);
      const auto rank = static_cast<std::size_t>(std::ranges::find(homes, from) - homes.begin());
      if (rank >= std::min(homes.size(), homes_.wanted(database)) ||
          std::ranges::contains(homes, to) || layout.databases[database].is_excluded ||
          homes_.mass(database, rank).most == 0) {
        continue;
      }
      notes.push_back(layout.nodes[to].address + " gets nothing of " +
                      NameDatabases({layout.databases[database].name}) + ", because " +
                      WhyStaying({database, rank}, from, to));
      if (notes.size() == kExplainedDatabasesMax) break;
    }
    return notes;
  }

 private:
  static constexpr std::size_t kExplainedDatabasesMax = 3;

  /// The shards of one database that one of its homes holds.
  struct Part {
    DatabaseIndex database = 0;
    std::size_t rank = 0;
    double bytes = 0;
  };

  [[nodiscard]] bool IsPinned(DatabaseIndex database, NodeIndex home) const {
    return std::ranges::any_of(homes_.shards(database),
                               [&](ShardIndex shard) { return board_.IsPinned(home, shard); });
  }

  [[nodiscard]] std::string WhyStaying(const Part& part, NodeIndex from, NodeIndex to) const {
    if (board_.layout().databases[part.database].is_chosen) {
      return "its homes were chosen; `placement together -db NAME` without -on releases them";
    }
    if (!movable_.contains(part.database)) return "one of its shards or homes cannot change now";
    if (IsPinned(part.database, from)) return "a recent rebalance has placed it";
    if (!homes_.Fits(part.database, part.rank, to)) return "that node cannot take all of it";
    if (!CanMovePart(part, from, to)) return "its replicas would then share a zone";
    return "it is kept together, and moving it as a whole would not even out the nodes; to divide "
           "it, see docs/placement.md#spread-one-database";
  }

  [[nodiscard]] double Load(NodeIndex node) const {
    return static_cast<double>(homes_.mass_on(node).most) / board_.share(node);
  }
  [[nodiscard]] double LeastLoad(NodeIndex node) const {
    return static_cast<double>(homes_.mass_on(node).least) / board_.share(node);
  }

  template <typename MakeTrade>
  [[nodiscard]] bool SweepBy(double gap, const MakeTrade& trade) const {
    return SweepPairs(
        board_, [&](NodeIndex node) { return Load(node); },
        [&](NodeIndex node) { return Load(node) + mean_ * gap; }, trade);
  }

  /// Sweeps over the pairs of nodes, and returns whether it moved anything. The sweeps come to an
  /// end, because each move lowers the sum of bytes^2/share.
  bool Sweep(double gap) {
    return SweepBy(gap, [this](NodeIndex from, NodeIndex to) {
      const std::optional<std::size_t> best = BestPart(from, to);
      if (!best) return Trade::kNone;
      const Part part = held_[from][*best];
      held_[from].erase(held_[from].begin() + static_cast<std::ptrdiff_t>(*best));
      held_[to].push_back(part);
      homes_.Assign(part.database, part.rank, to);
      for (const ShardIndex shard : homes_.shards(part.database)) {
        if (!homes_.IsAtHome(shard)) homes_.MoveToHomes(shard, Motive::kDatabase);
      }
      return Trade::kMade;
    });
  }

  /// Returns the index in `held_[from]` of the part whose move best balances the two nodes. The
  /// move must help both now and after the write-ahead logs have been flushed.
  [[nodiscard]] std::optional<std::size_t> BestPart(NodeIndex from, NodeIndex to) const {
    const double weight = 1 / board_.share(from) + 1 / board_.share(to);
    const double level = (Load(from) - Load(to)) / weight;
    const double least_level = (LeastLoad(from) - LeastLoad(to)) / weight;
    const double room =
        std::min((Load(from) - mean_) * board_.share(from), (mean_ - Load(to)) * board_.share(to));
    const double ideal = room > 0 ? std::min(level, room) : level;
    std::optional<std::size_t> best;
    double best_error = 0;
    for (std::size_t i = 0; i < held_[from].size(); ++i) {
      const Part& part = held_[from][i];
      const double error = std::abs(part.bytes - ideal);
      if (part.bytes > level * 1.5 || (best && error >= best_error)) continue;
      const auto least = static_cast<double>(homes_.mass(part.database, part.rank).least);
      if (least >= 2 * least_level || !CanMovePart(part, from, to)) continue;
      best = i;
      best_error = error;
    }
    return best;
  }

  [[nodiscard]] bool CanMovePart(const Part& part, NodeIndex from, NodeIndex to) const {
    const std::vector<NodeIndex>& homes = homes_.of(part.database);
    const auto rank = static_cast<std::size_t>(std::ranges::find(homes, to) - homes.begin());
    return rank >= homes_.wanted(part.database) &&
           homes_.CountZoneConflicts(part.database, part.rank, to) <=
               homes_.CountZoneConflicts(part.database, part.rank, from) &&
           homes_.Fits(part.database, part.rank, to);
  }

  Homes& homes_;
  Board& board_;
  const std::set<DatabaseIndex> movable_;
  std::vector<std::vector<Part>> held_;  ///< The movable parts, by NodeIndex.
  double mean_ = 0;                      ///< Bytes per share.
};

}  // namespace

bool BalanceDatabases(const std::vector<DatabaseIndex>& movable, Homes* homes, Board* board) {
  return !movable.empty() && DatabaseBalancer(movable, homes, board).Run();
}

std::vector<std::string> ExplainStayingDatabases(const std::vector<DatabaseIndex>& movable,
                                                 Homes* homes, Board* board) {
  return DatabaseBalancer(movable, homes, board).ExplainStaying();
}

bool AreDatabasesUneven(const std::vector<DatabaseIndex>& movable, Homes* homes, Board* board) {
  return !movable.empty() && DatabaseBalancer(movable, homes, board).FindsAnyMove();
}

}  // namespace almanac::supervisor::placement
