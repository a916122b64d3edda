// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/field_request.h"

#include <cstdint>

#include "wire/protobuf/field_reader.h"

namespace almanac::datanode {
namespace {

constexpr char kMapTypeRecord = 27;
// InfluxQL's data types that are not those of a field.
constexpr std::uint64_t kUnknownType = 0;
constexpr std::uint64_t kTagType = 7;

std::string Varint(std::uint64_t number) {
  std::string out;
  for (; number >= 0x80; number >>= 7) out += static_cast<char>(number | 0x80);
  return out + static_cast<char>(number);
}

std::string BytesField(std::uint64_t number, std::string_view bytes) {
  return Varint(number << 3 | 2) + Varint(bytes.size()) + std::string(bytes);
}

}  // namespace

std::string EncodeFieldRequest(ShardId shard, std::string_view measurement,
                               std::string_view field) {
  const std::string message = Varint(1 << 3) + Varint(shard.value()) +
                              BytesField(2, BytesField(3, measurement)) + BytesField(3, field);
  std::string record(1, kMapTypeRecord);
  for (int shift = 56; shift >= 0; shift -= 8) record += static_cast<char>(message.size() >> shift);
  return record + message;
}

Result<bool> DecodeIsField(std::string_view message) {
  wire::FieldReader reader(message);
  std::uint64_t type = kUnknownType;
  for (wire::Field field; reader.Next(&field);) {
    if (field.number == 1) type = field.scalar;
  }
  if (!reader.error().empty()) return Fail(ErrorCode::kCorrupt, "field type: " + reader.error());
  return type != kUnknownType && type != kTagType;
}

}  // namespace almanac::datanode
