// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The model of a data node's disk: its copies, how the node opens them, and what it shows of them.
//
// Layer: testing/sim.
#pragma once

#include <bitset>
#include <cstdint>
#include <map>
#include <utility>

#include "base/go/go_time.h"
#include "datanode/marker.h"
#include "datanode/node_observer.h"

namespace almanac::testing::sim::absences {

/// Each round of writes adds the point with its number to every shard.
using Points = std::bitset<1024>;

inline constexpr std::uint64_t kPointBytes = 64;
/// A marker's log adds a few bytes to its file.
inline constexpr std::uint64_t kMarkerFileBytes = 90;

enum class Opening : std::uint8_t { kWhole, kFails, kWithoutFiles };

struct Copy {
  Points files{};
  Points log{};
  Opening opened = Opening::kWhole;  ///< Set it while the node is stopped.
  WallTime modified{};
  datanode::ShardCounters counters{};
  WallTime first_flushed{};         ///< The earliest time that its first file can have.
  std::uint64_t deleted_bytes = 0;  ///< Deleted points count in their files until a compaction.
  std::uint64_t doubled_bytes = 0;  ///< The log that the node has found counts twice until a flush.
  /// Writes with new fields that the node has counted, but that have not reached the cache.
  std::uint64_t writes_in_flight = 0;

  [[nodiscard]] std::uint64_t file_bytes() const {
    return opened == Opening::kWhole ? files.count() * kPointBytes + deleted_bytes : 0;
  }
  [[nodiscard]] std::uint64_t log_bytes() const {
    return log.count() * kPointBytes + doubled_bytes;
  }

  /// What a query finds.
  [[nodiscard]] Points points() const {
    if (opened == Opening::kFails) return {};
    return opened == Opening::kWhole ? files | log : log;
  }
  void Flush() {
    if (opened != Opening::kWhole) return;
    if (files.none()) first_flushed = modified;
    files |= std::exchange(log, {});
    doubled_bytes = 0;
  }
  void Delete() {
    deleted_bytes = file_bytes();
    doubled_bytes = 0;
    files = log = {};
  }
  void Compact() { deleted_bytes = 0; }
};

struct Disk {
  std::map<ShardId, Copy> copies;
  std::map<ShardId, bool> markers;    ///< Whether the present process has created each.
  std::uint64_t rejected_writes = 0;  ///< By the present process.

  [[nodiscard]] Points PointsOf(ShardId shard) const {
    return copies.contains(shard) ? copies.at(shard).points() : Points();
  }

  /// Creates the copy if necessary. Returns false if it has failed to open.
  bool Write(ShardId shard, const Points& points, WallTime now) {
    Copy& copy = copies[shard];
    if (copy.opened == Opening::kFails) {
      ++rejected_writes;
      return false;
    }
    datanode::ShardCounters& counters = copy.counters;
    if ((copy.files | copy.log).none()) ++counters.fields_created;
    counters.stored = counters.log_writes = ++counters.requests;
    ++counters.cache_writes;
    counters.points += points.count();
    copy.log |= points;
    copy.modified = now;
    return true;
  }

  void Open() {
    for (auto& [shard, copy] : copies) {
      copy.counters = {.cache_writes = copy.log.count()};
      copy.doubled_bytes = copy.log.count() * kPointBytes;
    }
    rejected_writes = 0;
    for (auto& [marker, is_own] : markers) is_own = false;
  }

  [[nodiscard]] datanode::HeldShards List() const {
    datanode::HeldShards held;
    for (const auto& [shard, copy] : copies) {
      if (copy.opened == Opening::kFails) continue;
      held[shard] = {NodeId(), copy.log.any() ? "hot" : "cold", FormatGoTime(copy.modified),
                     copy.file_bytes() + copy.log_bytes(), ""};
    }
    for (const auto& [marker, is_own] : markers) held[marker].size_bytes = kMarkerFileBytes + 6;
    return held;
  }

  [[nodiscard]] std::map<ShardId, datanode::ShardCounters> Count() const {
    std::map<ShardId, datanode::ShardCounters> shards;
    for (const auto& [shard, copy] : copies) {
      if (copy.opened == Opening::kFails) continue;
      datanode::ShardCounters& shown = shards[shard] = copy.counters;
      shown.cache_bytes = copy.log.count() * kPointBytes;
      shown.log_bytes = copy.log_bytes();
      shown.old_log_bytes = copy.doubled_bytes;
      shown.requests += copy.writes_in_flight;
      shown.fields_created += copy.writes_in_flight;
      shown.file_bytes = copy.file_bytes();
      shown.files = shown.file_bytes > 0 ? 1 : 0;
    }
    for (const auto& [marker, is_own] : markers) {
      const std::uint64_t writes = is_own ? 1 : 0;
      shards[marker] = {.requests = writes, .stored = writes, .is_internal = true, .files = 1};
    }
    return shards;
  }
};

}  // namespace almanac::testing::sim::absences
