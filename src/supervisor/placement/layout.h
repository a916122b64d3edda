// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The planner's input and output: where the replicas are, and the moves that change it.
//
// Layer: supervisor/placement. Plain values.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/strong_id.h"
#include "supervisor/census/space.h"
#include "supervisor/fitness/table.h"

namespace almanac::supervisor::placement {

/// A position in Layout::nodes.
using NodeIndex = std::size_t;
inline constexpr NodeIndex kNoNode = std::numeric_limits<NodeIndex>::max();

/// A position in Layout::databases.
using DatabaseIndex = std::size_t;
inline constexpr DatabaseIndex kSpreadDatabase = std::numeric_limits<DatabaseIndex>::max();

struct Node {
  NodeId id;
  std::string address;    ///< TCP.
  std::string zone = {};  ///< Empty: the node is a zone of its own.
  fitness::Conditions conditions = {};
  std::int64_t pending_bytes = 0;              ///< What unfinished jobs will add or remove.
  std::optional<std::uint64_t> capacity = {};  ///< As the operator declared it; above 0.
  std::uint64_t listed_bytes = 0;    ///< Of all its copies, also those outside the layout.
  std::uint64_t arriving_bytes = 0;  ///< What unfinished jobs will add.
  std::optional<ShardDisk> disk = {};

  /// Its part of its disk, within its capacity. 0 if neither is known.
  [[nodiscard]] std::uint64_t size() const {
    const std::uint64_t part = disk ? disk->space.size / disk->nodes : capacity.value_or(0);
    return std::min(part, capacity.value_or(part));
  }
  [[nodiscard]] bool is_up() const { return !conditions.Has(fitness::Condition::kDown); }
  [[nodiscard]] bool is_draining() const { return conditions.Has(fitness::Condition::kDraining); }
  [[nodiscard]] bool is_full() const { return conditions.Has(fitness::Condition::kFull); }
  /// Whether a plan leaves it its share of the replicas.
  [[nodiscard]] bool keeps_shards() const { return is_up() && !is_draining(); }
  /// Whether a plan may also send it replicas now.
  [[nodiscard]] bool receives_shards() const {
    return IsFit(conditions, fitness::Purpose::kDestination);
  }
  /// Why receives_shards() is false, and what ends that.
  [[nodiscard]] std::string WhyNoDestination() const {
    return WhyUnfit(conditions, fitness::Purpose::kDestination, address);
  }
};

struct Replica {
  NodeIndex node = kNoNode;
  /// Nothing: the node does not list the shard, which was never written or failed to open.
  std::optional<std::uint64_t> bytes = {};
  bool is_incomplete = false;  ///< It lacks values that another replica has.
  bool is_hot = false;         ///< `bytes` may include a write-ahead log and uncompacted files.
  bool is_pinned = false;      ///< A recent rebalance has placed it, so only a rule moves it again.
  bool is_only_unindexed = false;       ///< It is incomplete only because its index lacks series.
  fitness::Conditions conditions = {};  ///< Need not repeat those of its node.
};

struct Shard {
  ShardId id;
  std::size_t replica_n = 1;    ///< The effective number.
  std::vector<Replica> owners;  ///< No node twice.
  bool is_over = false;         ///< Its time has passed, so only late points reach it.
  /// The shard belongs to `_internal`. Balancing ignores it, and a plan accepts its loss.
  bool is_expendable = false;
  std::uint64_t job = 0;              ///< An unfinished job that works on it; 0: none.
  NodeIndex job_waits_for = kNoNode;  ///< A node that is down, and without which `job` cannot end.
  bool is_uncompared = false;         ///< `heal` could not compare its replicas in time.
  bool is_excluded = false;           ///< A rebalance counts it, but does not change it.
  std::size_t policy = 0;             ///< Numbers the retention policies, without large gaps.
  DatabaseIndex database = kSpreadDatabase;
  std::size_t minimum = 1;    ///< Its database's, as far as there are nodes.
  std::size_t raised_by = 0;  ///< What the minimum has added to its policy's own factor.
};

/// A database that is kept together: each shard belongs on its first `replica_n` homes.
struct Database {
  std::string name;
  std::vector<NodeIndex> homes = {};   ///< No node twice. There may be too few.
  std::set<std::size_t> factors = {};  ///< The replication factors of its policies.
  bool is_chosen = false;              ///< An operator chose the homes, so balancing keeps them.
  bool is_excluded = false;            ///< As Shard::is_excluded.
};

struct Layout {
  std::vector<Node> nodes;
  std::vector<Shard> shards;
  std::uint64_t capacity_percent = 100;  ///< How far a plan may fill a node.
  std::vector<Database> databases = {};
  /// The plan restores replicas, so a disk needs only room for a copy and its compaction.
  bool is_urgent = false;

  [[nodiscard]] fitness::Conditions ConditionsOf(const Replica& replica) const {
    return replica.conditions.With(nodes[replica.node].conditions);
  }
  [[nodiscard]] bool IsFit(const Replica& replica, fitness::Purpose purpose) const {
    return fitness::IsFit(ConditionsOf(replica), purpose);
  }
  /// Empty if the replica is fit.
  [[nodiscard]] std::string WhyUnfit(const Replica& replica, fitness::Purpose purpose) const {
    return fitness::WhyUnfit(ConditionsOf(replica), purpose, nodes[replica.node].address);
  }
};

/// In the order of urgency, which is also the order of one shard's moves.
enum class Action : std::uint8_t {
  kReplace,  ///< Copy from `source` to `destination`, then disown `replaced`, which is down.
  kCopy,     ///< Add `destination` as an owner.
  kRepair,   ///< Merge all owners.
  kMove,     ///< `destination` takes the place of `source`.
  kDrop,     ///< `source` gives up a surplus replica.
};

struct Move {
  Action action = Action::kMove;
  ShardId shard;
  NodeIndex source = kNoNode;
  NodeIndex destination = kNoNode;
  NodeIndex replaced = kNoNode;
  std::uint64_t bytes = 0;
  std::string reason = {};
  DatabaseIndex database = kSpreadDatabase;
  bool is_source_unlisted = false;
};

struct NewHomes {
  DatabaseIndex database = 0;
  std::vector<NodeIndex> homes;
};

/// A shard that needs a change which the planner cannot make.
struct Refusal {
  ShardId shard;
  std::string reason;
};

struct Usage {
  std::size_t shards = 0;
  std::int64_t bytes = 0;
};

struct Plan {
  std::vector<Move> moves;  ///< In the order in which they should start.
  std::vector<Refusal> refusals;
  std::vector<std::string> warnings;
  std::vector<Usage> before;  ///< By NodeIndex.
  std::vector<Usage> after;
  std::vector<NewHomes> homes = {};  ///< Only those that change.
  bool lacks_nodes = false;          ///< A shard is refused because no node can take a replica.
  std::vector<std::string> notes = {};
};

}  // namespace almanac::supervisor::placement
