// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The empty shard by which the leader marks a data node's disk. Its id holds the disk's epoch, and
// its database is not in the metadata, so no query reads it and retention leaves it alone.
//
// Layer: datanode. Pure.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/strong_id.h"

namespace almanac::datanode {

inline constexpr std::string_view kMarkerDatabase = "_almanac";
inline constexpr std::string_view kMarkerPolicy = "disk";
/// Epochs are below this, and the ids of markers begin here.
inline constexpr std::uint64_t kFirstMarkerId = std::uint64_t{1} << 62U;

[[nodiscard]] constexpr bool IsMarker(ShardId shard) { return shard.value() / kFirstMarkerId == 1; }
[[nodiscard]] constexpr ShardId MarkerOf(std::uint64_t epoch) {
  return ShardId(kFirstMarkerId + epoch);
}
[[nodiscard]] constexpr std::uint64_t EpochOf(ShardId marker) {
  return marker.value() - kFirstMarkerId;
}

}  // namespace almanac::datanode
