// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A marker is a tiny shard that the leader creates on a data node in order to recognize its disk
// later. The marker's id encodes the disk's epoch, the number by which the leader knows the disk.
// Its database is not in the metadata, so no query reads it and retention does not delete it.
//
// Layer: datanode. The functions that take a Client are blocking.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/error.h"
#include "base/strong_id.h"

namespace almanac::datanode {

inline constexpr std::string_view kMarkerDatabase = "_almanac";
inline constexpr std::string_view kMarkerPolicy = "disk";
/// A marker's id is this number plus the epoch. Every epoch is smaller than this number.
inline constexpr std::uint64_t kFirstMarkerId = std::uint64_t{1} << 62U;

[[nodiscard]] constexpr bool IsMarker(ShardId shard) { return shard.value() / kFirstMarkerId == 1; }
[[nodiscard]] constexpr ShardId MarkerOf(std::uint64_t epoch) {
  return ShardId(kFirstMarkerId + epoch);
}
[[nodiscard]] constexpr std::uint64_t EpochOf(ShardId marker) {
  return marker.value() - kFirstMarkerId;
}

class Client;

/// Creates the marker with a few bytes in its write-ahead log. The marker also
/// gets a flushed point, because some tools do not copy a directory that is empty. The call is
/// idempotent.
[[nodiscard]] Status CreateMarker(const Client& client, const std::string& address,
                                  std::uint64_t epoch);

/// Returns the size of the marker's TSM files. If the node lists no more than this size for the
/// marker, the node has lost its write-ahead logs.
[[nodiscard]] Result<std::uint64_t> MeasureMarkerFiles(const Client& client,
                                                       const std::string& address,
                                                       std::uint64_t epoch);

}  // namespace almanac::datanode
