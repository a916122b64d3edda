// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The binary points of WriteShard.
//
// Layer: wire. Pure functions. A data node crashes on a point that it cannot parse, so build points
// with datanode::PointEncoder.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

namespace almanac::wire::data_node {

/// Go's binary form of a time: a version, seconds since the year 1, nanoseconds, and the zone.
/// Version 2 has one more byte for the zone.
inline constexpr std::size_t kGoTimeBytes = 15;
inline constexpr std::int64_t kYearOneToEpochSeconds = 62'135'596'800;

/// The three parts of a line of line protocol.
struct Point {
  std::string series;     ///< Measurement and sorted tags, escaped.
  std::string fields;     ///< `name=value,...`, escaped.
  std::int64_t time = 0;  ///< Unix nanoseconds.
  friend bool operator==(const Point&, const Point&) = default;
};

/// Appends the lowest `bytes` bytes of the value, as a node writes lengths and times.
void AppendBigEndian(std::uint64_t value, int bytes, std::string* out);

/// Does not check the point.
[[nodiscard]] std::string EncodePoint(const Point& point);

}  // namespace almanac::wire::data_node
