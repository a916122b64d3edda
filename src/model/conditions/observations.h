// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What leaders have observed: the conditions of data nodes, the verdicts on replicas, and notes on
// shards. It is replicated so that a new leader neither repeats the work nor forgets a loss.
//
// Layer: model. Immutable values; changing a verdict costs O(log verdicts).
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include <utility>
#include "base/digest.h"
#include "model/conditions/doubt_commands.h"
#include "model/conditions/observation_commands.h"
#include "model/containers/persistent_map.h"
#include "model/containers/sequence_digest.h"

namespace almanac::model {

class Cluster;
struct PrivateState;

/// Further shards get no verdict, so they count as not verified.
inline constexpr std::size_t kVerdictsMax = 1'000'000;
/// Further shards get no note, so only a server that saw them reports their loss.
inline constexpr std::size_t kShardNotesMax = 1'000'000;

struct NotedCondition {
  NodeId node{};
  NodeCondition condition = NodeCondition::kDown;
  std::int64_t since = 0;  ///< Unix nanoseconds.
  friend auto operator<=>(const NotedCondition&, const NotedCondition&) = default;
};

struct ShardVerdictTraits {
  using Summary = SequenceDigest;
  static Summary Of(const ShardVerdict& verdict);
  static void Extend(Summary& run, const Summary& next) { run += next; }
};

struct ShardNoteTraits {
  using Summary = SequenceDigest;
  static Summary Of(const ShardNote& note);
  static void Extend(Summary& run, const Summary& next) { run += next; }
};

struct CopyStateTraits {
  using Summary = SequenceDigest;
  static Summary Of(const CopyState& state);
  static void Extend(Summary& run, const Summary& next) { run += next; }
};
using CopyStates = PersistentMap<std::pair<ShardId, NodeId>, CopyState, CopyStateTraits>;

struct Observations {
  RaftId leader{1};                          ///< A cluster's founder leads first.
  std::vector<NotedCondition> conditions{};  ///< Sorted.
  PersistentMap<ShardId, ShardVerdict, ShardVerdictTraits> verdicts{};
  PersistentMap<ShardId, ShardNote, ShardNoteTraits> notes{};
  std::vector<NotedProcess> processes{};  ///< At most one for each node.
  CopyStates copies{};                    ///< See doubts.h. From level kDoubts on.
  std::vector<Absence> absences{};        ///< Sorted, and at most one for each node.

  /// Without debts and times if none is recorded.
  [[nodiscard]] Absence AbsenceOf(NodeId node) const;
  /// Null if the node is not in that condition.
  [[nodiscard]] const NotedCondition* Find(NodeId node, NodeCondition condition) const;
  [[nodiscard]] bool Has(NodeId node, NodeCondition condition) const {
    return Find(node, condition) != nullptr;
  }
};
[[nodiscard]] Digest StateDigest(const Observations& observations);

/// The reference lives as long as the argument.
[[nodiscard]] const Observations& ObservationsOf(const PrivateState& state);
[[nodiscard]] const Observations& ObservationsOf(const Cluster& cluster);

/// "down" or "full".
[[nodiscard]] std::string_view Name(NodeCondition condition);
/// "written", "lost" or "given-up".
[[nodiscard]] std::string_view Name(ShardPresence presence);

}  // namespace almanac::model
