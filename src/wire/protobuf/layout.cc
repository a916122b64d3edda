// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "wire/protobuf/layout.h"

namespace almanac::wire {

void KeepUnknown(const Field& field, std::string* kept) {
  if (field.number == 0 || field.number >= kFirstOwnField) return;
  const auto number = static_cast<std::uint32_t>(field.number);
  BackwardWriter out(16);
  switch (field.type) {
    case WireType::kVarint:
      out.VarintField(number, field.scalar);
      break;
    case WireType::kFixed64:
      out.Fixed64Field(number, field.scalar);
      break;
    case WireType::kFixed32:
      out.Fixed32Field(number, static_cast<std::uint32_t>(field.scalar));
      break;
    case WireType::kBytes:
      out.BytesField(number, field.bytes);
      break;
    case WireType::kStartGroup:
    case WireType::kEndGroup:
      return;
  }
  kept->append(out.view());
}

}  // namespace almanac::wire
