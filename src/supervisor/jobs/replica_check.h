// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Compares all replicas of one shard, and checks their indexes.
//
// Layer: supervisor/jobs. Blocking: for worker threads.
#pragma once

#include <cstdint>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "base/clock.h"
#include "model/conditions/observation_commands.h"
#include "model/jobs/shard_task.h"
#include "supervisor/copies/shard_copies.h"

namespace almanac::supervisor {

/// The most urgent first.
enum class CheckUrgency : std::uint8_t {
  kSuspect,   ///< Something suggests that a replica is incomplete.
  kPeriodic,  ///< It takes writes, and verify-interval has passed.
  kResting,   ///< It has changed, and its writes have ended.
  kDigests,   ///< It is verified, but its verdict has no digests, so each backup compares it.
};

struct CheckedOwner {
  NodeId id;
  std::string address;
  std::uint64_t bytes = 0;
  bool has_queue = false;  ///< Handoff is queued for it, so what it lacks is no finding.
  bool is_cold = false;    ///< Listed as flushed and compacted, or not at all.
  std::optional<Instant> returned_at{};
  /// From the node's statistics, if it shows them.
  std::optional<std::uint64_t> cache_bytes{};
  std::optional<std::uint64_t> file_bytes{};
  Instant counted_at{};
  std::optional<Instant> restarted_at{};
  /// It has a doubt that a comparison can close, and no fault prevents its flush.
  bool has_missed_writes = false;
};

struct ReplicaCheck {
  copies::ShardIdentity shard;
  std::vector<CheckedOwner> owners;
  std::uint64_t listings = 0;  ///< CensusReport::HashOfListings(), from before the comparison.
  Instant listed_at = Instant::max();  ///< The oldest of those listings.
  std::int64_t compared_at = 0;        ///< The time of its last verdict; 0 without one.
  LogIndex disks_as_of{};              ///< The disks for which the check was planned.
  LogIndex doubts_as_of{};             ///< The doubts that a clean result closes.
  model::JobId last_job{};             ///< The newest job when the check was planned.
  bool is_at_rest = false;
  CheckUrgency urgency = CheckUrgency::kResting;
  Instant due_since{};
  bool has_lost_log = false;  ///< An owner has lost unflushed writes since the last verdict.
  std::vector<model::VerifiedCopy> verified{};  ///< From its last verdict.

  [[nodiscard]] std::uint64_t largest() const;
  [[nodiscard]] std::uint64_t smallest() const;
  [[nodiscard]] std::uint64_t total() const;
};

/// Nothing if a node failed or `stop` was triggered. The caller sets `compared_at`.
[[nodiscard]] std::optional<model::ShardVerdict> CompareReplicas(const ReplicaCheck& check,
                                                                 copies::ShardCopies& copies,
                                                                 copies::Progress& progress,
                                                                 const std::stop_token& stop);

}  // namespace almanac::supervisor
