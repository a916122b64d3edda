// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "wire/data_codec.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "base/limits.h"
#include "wire/schema/data_conversions.h"

namespace almanac::wire {
namespace {

/// What a cluster's own metadata take in memory for each of their bytes, at most: 13 to 22.
constexpr std::size_t kDecodedPerByte = 32;

}  // namespace

std::string EncodeData(const model::PublicState& state) {
  BackwardWriter out(4096);
  EncodeFields(state, Extent::kWhole, out);
  return out.str();
}

Rope EncodeDataShared(const model::PublicState& state) {
  RopeWriter out;
  EncodeFields(state, out);
  return out.Take();
}

Result<model::PublicState> DecodeData(std::string_view bytes) {
  DecodeScope scope;
  // Metadata of any size can be had back; a few bytes that ask for a lot can't.
  scope.bytes_left = std::max(limits::kDecodedBytesMax, bytes.size() * kDecodedPerByte);
  DataMessage message;
  if (!DecodeMessage(bytes, scope, &message)) {
    return Fail(ErrorCode::kCorrupt, "metadata: " + scope.path + scope.error);
  }
  return ToModel(std::move(message));
}

}  // namespace almanac::wire
