// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The operations on shard contents that moves and repairs are built from: the barrier probe, the
// handoff queues, and comparing or merging two copies point by point.
//
// Layer: server/merge. Blocking: for worker threads.
#pragma once

#include <atomic>
#include <cstdint>
#include <set>
#include <stop_token>
#include <string>
#include <utility>

#include "base/error.h"
#include "base/strong_id.h"
#include "datanode/handoff.h"

namespace almanac::server {

using datanode::Certainty;
using datanode::HandoffQueues;

/// Two copies of one shard. `source` and `destination` are TCP addresses of data nodes.
struct CopyPair {
  ShardId shard;
  std::string database;
  std::string policy;
  std::string source;
  std::string destination;
};

enum class MergeMode : std::uint8_t {
  kCompareOnly,  ///< Writes nothing.
  kAddMissing,   ///< Writes the values that the destination lacks.
  kSourceWins,   ///< Also overwrites the values that differ.
};

enum class MergeOutcome : std::uint8_t {
  /// Both copies were read to the end, and every write was acknowledged.
  kDone,
  /// The source does not list the shard: it was never written or failed to open. Its contents are
  /// unknown, not empty. Nothing was written.
  kSourceUnlisted,
  /// A node was unreachable or a stream was cut. Repeating the pass is safe.
  kRetry,
  /// The pass needs an operator: a name that cannot be copied, a partial write, or a shard whose
  /// reading crashed a node twice. Delete nothing.
  kRefused,
  /// The stop token was triggered.
  kStopped,
};

/// The result of one pass. The counts are complete only with kDone.
struct MergeReport {
  MergeOutcome outcome = MergeOutcome::kRetry;
  /// For a person; empty with kDone.
  std::string reason;
  /// False: the destination does not list the shard, and the pass treated it as empty.
  bool is_destination_listed = true;
  std::uint64_t source_values = 0;
  /// Differences at the first look. Under load they include writes in flight, except that
  /// kCompareOnly confirms `only_in_source` and `differing` by a second look.
  std::uint64_t only_in_source = 0;
  std::uint64_t only_in_destination = 0;
  std::uint64_t differing = 0;
  /// Values written to the destination: those that still differed at the second look.
  std::uint64_t written = 0;

  /// The pass proves that the destination needed nothing from the source.
  [[nodiscard]] bool IsSettled() const { return outcome == MergeOutcome::kDone && written == 0; }
};

/// Counters that passes increase while they run. Thread-safe.
struct MergeProgress {
  std::atomic<std::uint64_t> values_compared{0};
  std::atomic<std::uint64_t> values_written{0};
  std::atomic<std::uint64_t> bytes_read{0};
};

/// Thread-safe. Every wait has a deadline, and every call returns soon after `stop` is triggered.
class DataPath {
 public:
  virtual ~DataPath() = default;

  /// The barrier probe: whether the node's cached metadata contains `database`. An error means that
  /// the node did not answer.
  [[nodiscard]] virtual Result<bool> KnowsDatabase(const std::string& tcp_address,
                                                   const std::string& database,
                                                   std::stop_token stop) = 0;

  /// Reads /debug/vars. The node walks its queues without a lock, so ask at most about once a
  /// second.
  [[nodiscard]] virtual HandoffQueues ListQueues(const std::string& http_address,
                                                 std::stop_token stop) = 0;

  /// One pass over both copies, in bounded memory. `progress` may be null.
  [[nodiscard]] virtual MergeReport Merge(const CopyPair& copies, MergeMode mode,
                                          MergeProgress* progress, std::stop_token stop) = 0;

  /// Allows reading a shard again that crashed a node twice. Call it when an operator starts or
  /// resumes a job on the shard.
  virtual void ForgetCrashes(ShardId shard) = 0;
};

}  // namespace almanac::server
