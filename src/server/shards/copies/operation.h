// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What one operation on copies works with, and how it fails.
//
// Layer: server/shards.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/clock.h"
#include "base/error.h"
#include "datanode/client.h"
#include "datanode/throttle.h"
#include "datanode/upload.h"
#include "server/shards/copies/copy_notes.h"
#include "server/shards/copies/memory_budget.h"
#include "server/shards/copies/shard_copies.h"
#include "server/shards/copies/shared_listings.h"

namespace almanac::server::copies {

/// Limits on all operations together. 0 is unlimited.
struct Rates {
  std::uint64_t read_bytes_per_second = 0;
  std::uint64_t written_values_per_second = 0;
};

/// An operation needs at most about 10 MB beside the shared memory.
struct Tuning {
  std::size_t shared_bytes = 96 << 20;
  /// For the values that are compared one by one. Each batch costs up to four passes.
  std::size_t batch_bytes_max = 40 << 20;
  std::size_t batch_bytes_assured = 4 << 20;
  /// Holds a file, or else its end. A larger file takes a second stream, and a third if its index
  /// is larger too. At least two chunks are assured.
  std::size_t file_bytes_max = 16 << 20;
  std::size_t file_bytes_assured = 1 << 20;
  std::size_t chunk_bytes = 256 << 10;  ///< The unit of reading and hashing.
  /// From this size, a listing of all the node's shards costs less than streaming the copy again.
  std::uint64_t large_bytes = 16 << 20;
  /// How long a write in flight may take to reach the second copy.
  Duration settle_time = std::chrono::milliseconds(100);
  Duration flush_patience = std::chrono::seconds(15);
  datanode::UploadGuard upload_guard{};
};

/// What all operations share. Thread-safe.
struct SharedState {
  SharedState(const Clock& clock, Rates rates, const Tuning& chosen)
      : tuning(chosen),
        read_bytes(clock, rates.read_bytes_per_second),
        written_values(clock, rates.written_values_per_second),
        memory(chosen.shared_bytes) {}

  const Tuning tuning;
  datanode::Throttle read_bytes;
  datanode::Throttle written_values;
  MemoryBudget memory;
  CopyNotes notes;
  SharedListings listings;
};

struct Operation {
  SharedState& shared;
  datanode::Client client;  ///< With the operation's stop token.
  const ShardIdentity& shard;
  Progress& progress;

  [[nodiscard]] datanode::ShardPath path() const {
    return {shard.database, shard.policy, shard.id};
  }
};

struct Failure {
  Outcome outcome = Outcome::kRetry;
  std::string reason;
};

template <typename T = void>
using Attempt = tl::expected<T, Failure>;

enum class Side : std::uint8_t { kSource, kDestination };

/// The outcome for an error in reading a copy (see datanode/shard_stream.h).
[[nodiscard]] inline tl::unexpected<Failure> ReadFailure(const Error& error, Side side) {
  Outcome outcome = Outcome::kRetry;
  if (error.code == ErrorCode::kClosed) {
    outcome = Outcome::kStopped;
  } else if (error.code == ErrorCode::kInvalid || error.code == ErrorCode::kCorrupt) {
    outcome = Outcome::kRefused;
  } else if (error.code == ErrorCode::kPrecondition) {
    outcome = side == Side::kSource ? Outcome::kSourceUnflushed : Outcome::kDestinationUnflushed;
  }
  return tl::unexpected(Failure{outcome, error.message});
}

/// The same for an operation's first look at the source. Only then does its absence imply that
/// nothing was written.
[[nodiscard]] inline tl::unexpected<Failure> FirstReadFailure(const Error& error) {
  if (error.code != ErrorCode::kNotFound) return ReadFailure(error, Side::kSource);
  return tl::unexpected(Failure{Outcome::kSourceUnlisted, error.message});
}

}  // namespace almanac::server::copies
