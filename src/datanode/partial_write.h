// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads how many points a data node has dropped from a write. The node reports that only as text.
//
// Layer: datanode. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "base/numbers.h"

namespace almanac::datanode {

/// Parses the count from an error message of Client::WriteShard. Returns nothing unless the message
/// ends with " dropped=N".
[[nodiscard]] inline std::optional<std::uint64_t> DroppedPointsOf(std::string_view message) {
  constexpr std::string_view kBeforeCount = " dropped=";
  const std::size_t at = message.rfind(kBeforeCount);
  if (at == std::string_view::npos) return std::nullopt;
  return ParseUnsigned(message.substr(at + kBeforeCount.size()));
}

}  // namespace almanac::datanode
