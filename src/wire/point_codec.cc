// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "wire/point_codec.h"

#include <cstddef>

namespace almanac::wire::data_node {
namespace {

// Go's binary time: a version, seconds since the year 1, nanoseconds, and a zone.
constexpr std::int64_t kNanosInSecond = 1'000'000'000;
constexpr char kGoTimeVersion = 1;
constexpr std::uint64_t kGoTimeUtc = 0xFFFF;

}  // namespace

void AppendBigEndian(std::uint64_t value, int bytes, std::string* out) {
  for (int shift = 8 * (bytes - 1); shift >= 0; shift -= 8) {
    out->push_back(static_cast<char>(value >> shift & 0xFF));
  }
}

std::string EncodePoint(const Point& point) {
  std::string out;
  out.reserve(8 + point.series.size() + point.fields.size() + kGoTimeBytes);
  for (const std::string* text : {&point.series, &point.fields}) {
    AppendBigEndian(text->size(), 4, &out);
    out += *text;
  }
  std::int64_t seconds = point.time / kNanosInSecond;
  std::int64_t nanos = point.time % kNanosInSecond;
  if (nanos < 0) {
    --seconds;
    nanos += kNanosInSecond;
  }
  out += kGoTimeVersion;
  AppendBigEndian(static_cast<std::uint64_t>(seconds + kYearOneToEpochSeconds), 8, &out);
  AppendBigEndian(static_cast<std::uint64_t>(nanos), 4, &out);
  AppendBigEndian(kGoTimeUtc, 2, &out);
  return out;
}

}  // namespace almanac::wire::data_node
