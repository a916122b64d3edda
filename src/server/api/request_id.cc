// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/api/request_id.h"

#include <array>
#include <string_view>

#include "base/text/hex.h"

namespace almanac::server {

std::string NewRequestId(const Clock& clock, Random& random) {
  // 100 ns ticks since 1582-10-15, the epoch of version-1 UUIDs (RFC 9562, 5.1).
  constexpr std::int64_t kEpochOffset = 0x01B21DD213814000;
  const auto ticks = static_cast<std::uint64_t>(clock.WallNow().unix_nanos / 100 + kEpochOffset);
  const std::uint64_t bits = random.Next();
  const std::uint64_t high =
      (ticks << 32) | ((ticks >> 16) & 0xFFFF0000U) | 0x1000U | ((ticks >> 48) & 0x0FFFU);
  const std::uint64_t low = 0x8000000000000000U | (bits & 0x3FFFFFFFFFFFFFFFU);
  std::array<char, 16> bytes{};
  for (unsigned i = 0; i < 8; ++i) {
    bytes[i] = static_cast<char>(high >> (56 - 8 * i));
    bytes[8 + i] = static_cast<char>(low >> (56 - 8 * i));
  }
  std::string id = HexEncode(std::string_view(bytes.data(), bytes.size()));
  for (const std::size_t hyphen : {8U, 13U, 18U, 23U}) id.insert(hyphen, 1, '-');
  return id;
}

}  // namespace almanac::server
