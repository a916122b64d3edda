// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Compares all replicas of one shard.
//
// Layer: server/shards. Blocking: for worker threads.
#pragma once

#include <cstdint>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "model/observation_commands.h"
#include "server/shards/copies/shard_copies.h"

namespace almanac::server {

/// The most urgent first.
enum class CheckUrgency : std::uint8_t {
  kSuspect,  ///< Something suggests that a replica is incomplete.
  kChanged,  ///< Its writes have ended.
  kRoutine,  ///< It takes writes, or has never been compared.
};

struct CheckedOwner {
  NodeId id;
  std::string address;
  std::uint64_t bytes = 0;
  bool has_queue = false;  ///< Handoff is queued for it, so what it lacks is no finding.
};

struct ReplicaCheck {
  copies::ShardIdentity shard;
  std::vector<CheckedOwner> owners;
  std::uint64_t listings = 0;  ///< CensusReport::ListingsOf(), from before the comparison.
  CheckUrgency urgency = CheckUrgency::kRoutine;

  [[nodiscard]] std::uint64_t largest() const;
  [[nodiscard]] std::uint64_t smallest() const;
};

/// Nothing if a node failed or `stop` was triggered. The caller sets `compared_at`.
[[nodiscard]] std::optional<model::ShardVerdict> CompareReplicas(const ReplicaCheck& check,
                                                                 copies::ShardCopies& copies,
                                                                 copies::Progress& progress,
                                                                 const std::stop_token& stop);

}  // namespace almanac::server
