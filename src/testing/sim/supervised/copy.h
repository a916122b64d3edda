// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The model of a data node's copy of a shard.
//
// Layer: testing/sim.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>

#include "datanode/handoff.h"
#include "testing/sim/supervised/point_set.h"

namespace almanac::testing::sim {

enum class Opening : std::uint8_t { kWhole, kFails, kWithoutFiles };

struct SimCopy {
  PointSet points{};  ///< In its files and in its log.
  PointSet logged{};  ///< Those that only its log holds.
  PointSet
      deleted{};  ///< Still in the files, so they have a size, and an upload would revive them.
  /// The values of the points that were overwritten. Values rise, and each point begins with 0.
  std::map<std::uint64_t, std::uint64_t> values{};
  Opening opened = Opening::kWhole;  ///< Set it while the node is stopped.
  WallTime modified{};
  WallTime first_flushed{};  ///< The earliest time that its first file can have.
  datanode::ShardCounters counters{};
  std::uint64_t replayed = 0;  ///< The log that the node has found counts twice until a flush.
  /// Writes with new fields that the node has counted, but that have not reached the cache.
  std::uint64_t writes_in_flight = 0;
  std::uint64_t unindexed = 0;  ///< Points that its index lacks; each is a series.
  bool is_unflushed = false;    ///< A write has reached only the cache of a full node.
  bool is_old = false;          ///< It has come back with an old disk. Only checks may read this.

  [[nodiscard]] std::uint64_t cached() const { return (points & logged).size(); }
  [[nodiscard]] std::uint64_t filed() const {
    return opened == Opening::kWhole ? (points - logged).size() + deleted.size() : 0;
  }
  /// What a query finds.
  [[nodiscard]] PointSet visible() const {
    if (opened == Opening::kFails) return {};
    return opened == Opening::kWhole ? points : points & logged;
  }
  [[nodiscard]] std::string version() const {
    return std::to_string(modified.unix_nanos) + "/" + std::to_string(visible().size());
  }
  [[nodiscard]] std::uint64_t ValueOf(std::uint64_t point) const {
    return values.contains(point) ? values.at(point) : 0;
  }

  void Touch(WallTime now = {}) { modified = {std::max(now.unix_nanos, modified.unix_nanos + 1)}; }
  /// Returns whether that has added a file.
  bool Flush() {
    if (opened != Opening::kWhole) return false;
    const bool adds_file = cached() > 0;
    if (filed() == 0) first_flushed = modified;
    logged.clear();
    replayed = 0;
    return adds_file;
  }
  void DeleteAll() {
    deleted |= points - logged;
    replayed = 0;
    points = logged = {};
  }
};

}  // namespace almanac::testing::sim
