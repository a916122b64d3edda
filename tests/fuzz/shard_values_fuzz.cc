// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the data path reads from data nodes: value streams, names and /debug/vars.
#include <algorithm>
#include <functional>
#include <string_view>

#include "base/check.h"
#include "datanode/node_json.h"
#include "fuzz_target.h"
#include "testing/data_node/points.h"
#include "wire/data_node_codec.h"
#include "wire/point_codec.h"
#include "wire/value_stream.h"

namespace almanac::fuzz {
namespace {

namespace dn = wire::data_node;

/// A value is either refused or becomes a point that parses back to its column and time.
void CheckChunk(const dn::ValueChunk& chunk) {
  CHECK(!chunk.times.empty() && chunk.times.size() == chunk.numbers.size() + chunk.strings.size());
  CHECK(std::ranges::adjacent_find(chunk.times, std::greater_equal<>()) == chunk.times.end());
  auto encoder = dn::PointEncoder::For(chunk.column);
  if (!encoder) return;
  const auto bytes = encoder->Encode(chunk, 0);
  if (!bytes) return;
  const auto point = dn::DecodePoint(*bytes);
  CHECK(point && point->time == chunk.times.front());
  const auto values = testing::ValuesOf(*point);
  CHECK(values && values->size() == 1 && values->front().first == chunk.column);
}

}  // namespace

void RunOne(std::string_view input) {
  (void)dn::DecodeMeasurementNamesAnswer(input);
  (void)dn::DecodeTagKeysAnswer(input);
  (void)dn::DecodeWriteShardAnswer(input);
  (void)dn::DecodePoint(input);
  (void)datanode::ParseTagKeys(input);
  (void)datanode::ParseHandoffQueues(input);
  dn::ValueStream stream([&input](std::span<char> into) -> Result<std::size_t> {
    const std::size_t count = input.copy(into.data(), std::min<std::size_t>(into.size(), 61));
    input.remove_prefix(count);
    return count;
  });
  for (auto chunk = stream.Next(); chunk && *chunk != nullptr; chunk = stream.Next()) {
    CheckChunk(**chunk);
  }
}

}  // namespace almanac::fuzz
