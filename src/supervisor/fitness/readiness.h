// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which data nodes a load balancer should use. At least one node always stays ready.
//
// Layer: supervisor/fitness. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string_view>
#include <vector>

#include "supervisor/fitness/judge.h"

namespace almanac::supervisor::fitness {

struct Readiness {
  enum class Kind : std::uint8_t {
    kOk,
    kLast,       ///< No node is fit, so this one gets clients anyway.
    kUndecided,  ///< No leader has decided.
    kBarred,
  };
  Kind kind = Kind::kUndecided;
  Condition bar = Condition::kDown;  ///< Only for kBarred.

  [[nodiscard]] bool gets_clients() const { return kind != Kind::kBarred; }
};
/// The `reason` of GET /data-ready: "ok", "last", "undecided", "draining" and so on.
[[nodiscard]] std::string_view Name(Readiness readiness);
/// The inverse of Name(). An unknown name gives kUndecided.
[[nodiscard]] Readiness ParseReadiness(std::string_view name);

struct ReadinessFacts {
  NodeId node;
  Conditions conditions{};
  std::size_t lacking = 0;         ///< See Judge::CountShardsToRefill().
  std::set<NodeId> substitutes{};  ///< See ShardTally::damaged.
  LogIndex lags_since{};           ///< See JoiningCopies.
  std::set<NodeId> donors{};       ///< The owners with a fit copy of a shard that it is joining.
  bool is_owed_only_by_silent_senders = false;
};

/// `nodes` are all data nodes of the cluster. `asked` need not be one of them.
[[nodiscard]] Readiness DecideReadiness(std::vector<ReadinessFacts> nodes, NodeId asked);
[[nodiscard]] Readiness ReadinessOf(const Judge& judge, NodeId asked);

}  // namespace almanac::supervisor::fitness
