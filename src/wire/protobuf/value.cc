// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "wire/protobuf/value.h"

#include <algorithm>

namespace almanac::wire {

bool Value<std::array<std::uint8_t, 16>>::Decode(const Field& field, DecodeScope& scope,
                                                 std::array<std::uint8_t, 16>* out) {
  if (field.bytes.size() != out->size()) {
    return scope.Fail(std::to_string(field.bytes.size()) + " bytes instead of 16");
  }
  std::copy(field.bytes.begin(), field.bytes.end(), out->begin());
  return true;
}

void Value<std::array<std::uint8_t, 16>>::Encode(std::uint32_t number,
                                                 const std::array<std::uint8_t, 16>& value,
                                                 BackwardWriter& out) {
  out.BytesField(number, std::string(value.begin(), value.end()));
}

}  // namespace almanac::wire
