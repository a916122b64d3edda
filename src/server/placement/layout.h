// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The planner's input and output: where the replicas are, and the moves that change it.
//
// Layer: server/placement. Plain values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "base/strong_id.h"

namespace almanac::server::placement {

/// A position in Layout::nodes.
using NodeIndex = std::size_t;
inline constexpr NodeIndex kNoNode = std::numeric_limits<NodeIndex>::max();

struct Node {
  NodeId id;
  std::string address;    ///< TCP.
  std::string zone = {};  ///< Empty: the node is a zone of its own.
  bool is_up = true;
  bool is_draining = false;
  std::int64_t pending_bytes = 0;  ///< What unfinished jobs will add or remove.

  [[nodiscard]] bool takes_shards() const { return is_up && !is_draining; }
};

struct Replica {
  NodeIndex node = kNoNode;
  /// Nothing: the node does not list the shard, which was never written or failed to open.
  std::optional<std::uint64_t> bytes = {};
  bool is_incomplete = false;  ///< It lacks values that another replica has.
};

struct Shard {
  ShardId id;
  std::size_t replica_n = 1;
  std::vector<Replica> owners;        ///< No node twice.
  bool is_over = false;               ///< Its time has passed, so only late points reach it.
  bool is_expendable = false;         ///< Losing its last replica is no refusal (`_internal`).
  std::uint64_t job = 0;              ///< An unfinished job that works on it; 0: none.
  NodeIndex job_waits_for = kNoNode;  ///< A node that is down, and without which `job` cannot end.
  bool is_uncompared = false;         ///< `heal` could not compare its replicas in time.
};

struct Layout {
  std::vector<Node> nodes;
  std::vector<Shard> shards;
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
};

}  // namespace almanac::server::placement
