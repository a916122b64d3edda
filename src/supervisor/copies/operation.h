// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What one operation on copies works with, and how it fails.
//
// Layer: supervisor/copies.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "base/clock.h"
#include "base/error.h"
#include "datanode/client.h"
#include "datanode/throttle.h"
#include "datanode/upload.h"
#include "datanode/witness.h"
#include "supervisor/copies/copy_notes.h"
#include "supervisor/copies/memory_budget.h"
#include "supervisor/copies/shard_copies.h"
#include "supervisor/copies/task_memory.h"

namespace almanac::supervisor::copies {

/// Limits on all operations together. 0 is unlimited.
struct Rates {
  std::uint64_t read_bytes_per_second = 0;
  std::uint64_t written_values_per_second = 0;
};

/// An operation needs about 5 MB beside the shared memory.
struct Tuning {
  std::size_t shared_bytes = 208 << 20;
  /// For the differences between two rechecks of the copies.
  std::size_t batch_bytes_max = 40 << 20;
  std::size_t batch_bytes_assured = 2 << 20;
  std::size_t chunk_bytes = 256 << 10;  ///< The unit of reading and hashing.
  /// Smaller files are held whole. Closing a stream early wastes up to a quarter of this.
  std::uint64_t large_bytes = 16 << 20;
  /// How old the last recheck of the copies may be when a value is written.
  Duration recheck_interval = std::chrono::seconds(2);
  /// A tail has no recheck, so after this time a comparison takes over.
  Duration tail_time_max = std::chrono::seconds(5);
  /// How long a write in flight may take to reach the second copy.
  Duration settle_time = std::chrono::milliseconds(100);
  Duration flush_patience = std::chrono::seconds(15);
  datanode::UploadGuard upload_guard{};

  /// From this size, a listing of all the node's shards costs less than streaming the copy again.
  [[nodiscard]] std::uint64_t listed_bytes() const { return large_bytes / 4; }
  [[nodiscard]] std::size_t read_ahead_bytes() const { return chunk_bytes / 4; }
  /// About what the buffers of a stream, its connection and its cursor take.
  [[nodiscard]] std::size_t stream_bytes() const { return 3 * read_ahead_bytes(); }
  /// Smaller files are mostly recent flushes, which the node soon compacts.
  [[nodiscard]] std::uint64_t tiny_bytes() const { return large_bytes / 32; }
};

/// What all operations share. Thread-safe.
struct SharedState {
  SharedState(const Clock& clock, datanode::Witness& of_nodes, Rates rates, const Tuning& chosen)
      : tuning(chosen),
        witness(of_nodes),
        read_bytes(clock, rates.read_bytes_per_second),
        written_values(clock, rates.written_values_per_second),
        memory(chosen.shared_bytes, [this] { return idle_tasks.DropOldest(); }) {}

  const Tuning tuning;
  datanode::Witness& witness;
  datanode::Throttle read_bytes;
  datanode::Throttle written_values;
  IdleTasks idle_tasks;
  MemoryBudget memory;
  CopyNotes notes;
};

struct Operation {
  SharedState& shared;
  datanode::Client client;  ///< With the operation's stop token.
  const ShardIdentity& shard;
  Progress& progress;
  TaskMemory& task;
  /// If set, streams may have excerpts for these times in place of the files (tsm/excerpt.h).
  std::optional<tsm::TimeRange> excerpt{};

  [[nodiscard]] datanode::ShardPath path() const {
    return {shard.database, shard.policy, shard.id};
  }
  [[nodiscard]] tsm::TimeRange group_times() const { return {shard.start, shard.end - 1}; }
};

/// Sets Progress::reads_again for its lifetime.
class Rereading {
 public:
  explicit Rereading(Progress& progress, bool is_repeated = true)
      : flag_(progress.reads_again), was_set_(flag_.exchange(flag_ || is_repeated)) {}
  ~Rereading() { flag_ = was_set_; }
  Rereading(const Rereading&) = delete;
  Rereading& operator=(const Rereading&) = delete;

 private:
  std::atomic<bool>& flag_;
  const bool was_set_;
};

struct Failure {
  Outcome outcome = Outcome::kRetry;
  std::string reason;
};

template <typename T = void>
using Attempt = std::expected<T, Failure>;

enum class Side : std::uint8_t { kSource, kDestination };

inline constexpr std::array kBothSides{Side::kSource, Side::kDestination};

[[nodiscard]] constexpr Side OtherSide(Side side) {
  return side == Side::kSource ? Side::kDestination : Side::kSource;
}

/// One `T` for each side.
template <typename T>
struct Both {
  T source;
  T destination;

  T& operator[](Side side) { return side == Side::kSource ? source : destination; }
  const T& operator[](Side side) const { return side == Side::kSource ? source : destination; }
};

/// The outcome for an error in reading a copy (see datanode/shard_stream.h).
[[nodiscard]] inline std::unexpected<Failure> ReadFailure(const Error& error, Side side) {
  Outcome outcome = Outcome::kRetry;
  if (error.code == ErrorCode::kClosed) {
    outcome = Outcome::kStopped;
  } else if (error.code == ErrorCode::kInvalid || error.code == ErrorCode::kCorrupt) {
    outcome = Outcome::kRefused;
  } else if (error.code == ErrorCode::kUnknownOutcome) {
    outcome = Outcome::kPartlyRead;
  } else if (error.code == ErrorCode::kPrecondition) {
    outcome = side == Side::kSource ? Outcome::kSourceUnflushed : Outcome::kDestinationUnflushed;
  }
  return std::unexpected(Failure{outcome, error.message});
}

/// The same for an operation's first scan of the source. Only then does its absence imply that
/// nothing was written.
[[nodiscard]] inline std::unexpected<Failure> FirstReadFailure(const Error& error) {
  if (error.code != ErrorCode::kNotFound) return ReadFailure(error, Side::kSource);
  return std::unexpected(Failure{Outcome::kSourceUnlisted, error.message});
}

[[nodiscard]] inline std::unexpected<Failure> KeepsCompacting() {
  return std::unexpected(Failure{Outcome::kRetry, "the data nodes keep compacting the shard"});
}

}  // namespace almanac::supervisor::copies
