// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The big-endian numbers of TSM and tombstone files. Internal to this folder.
//
// Layer: tsm.
#pragma once

#include <bit>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include <utility>

#include "base/error.h"

namespace almanac::tsm {

template <typename Unsigned>
[[nodiscard]] Unsigned SwapIfLittle(Unsigned number) {
  if constexpr (std::endian::native == std::endian::big) {
    return number;
  } else if constexpr (sizeof number == 2) {
    return __builtin_bswap16(number);
  } else if constexpr (sizeof number == 4) {
    return __builtin_bswap32(number);
  } else {
    return __builtin_bswap64(number);
  }
}

/// The caller has checked that the bytes exist.
template <typename Unsigned>
[[nodiscard]] Unsigned Load(const char* bytes) {
  Unsigned number = 0;
  std::memcpy(&number, bytes, sizeof number);
  return SwapIfLittle(number);
}

template <typename Unsigned>
[[nodiscard]] Unsigned Load(std::string_view bytes) {
  return Load<Unsigned>(&bytes.front());
}

[[nodiscard]] inline std::int64_t LoadTime(const char* bytes) {
  return static_cast<std::int64_t>(Load<std::uint64_t>(bytes));
}

template <typename Unsigned>
void Store(Unsigned number, std::string* out) {
  number = SwapIfLittle(number);
  out->append(reinterpret_cast<const char*>(&number), sizeof number);
}

inline void StoreTime(std::int64_t time, std::string* out) {
  Store(static_cast<std::uint64_t>(time), out);
}

[[nodiscard]] inline std::unexpected<Error> Corrupt(std::string message) {
  return Fail(ErrorCode::kCorrupt, std::move(message));
}

/// The NaN that ends the values of a float block.
inline constexpr std::uint64_t kFloatEndMark = 0x7ff8000000000001;

}  // namespace almanac::tsm
