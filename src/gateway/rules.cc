// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/rules.h"

#include <algorithm>
#include <utility>

#include "wire/data_node_codec.h"
#include "wire/protobuf/field_reader.h"

namespace almanac::gateway {
namespace {

using wire::Field;
using wire::WireType;

constexpr std::size_t kFrameLengthBytes = 4;
/// A point with an empty name, no tags, the time 0 and `nil` false, followed by the tag of a trace.
constexpr std::string_view kTraceStart("\x0a\x00\x12\x00\x18\x00\x20\x00\x6a", 9);
/// The same with the tag of statistics, which a node sends before it has computed any point.
constexpr std::string_view kStatisticsStart("\x0a\x00\x12\x00\x18\x00\x20\x00\x5a", 9);
/// A Flux frame has a type and eight bytes of length. The asker refuses 1 GiB, so four are zero.
constexpr std::size_t kFluxHeadBytes = 9;
constexpr char kFluxTrailerType = 2;
/// It bounds the memory of a request's list, in which an id can take one byte.
constexpr std::size_t kRequestShardsMax = 1'000'000;

/// Calls visit(field) for each field. False if the message is malformed, or `visit` says so.
template <typename Visit>
bool ReadFields(std::string_view message, const Visit& visit) {
  wire::FieldReader reader(message);
  for (Field field; reader.Next(&field);) {
    if (!visit(field)) return false;
  }
  return reader.error().empty();
}

struct Expression {
  std::string_view call{};
  std::string_view name{};
  std::string_view cast{};
};

/// The asker prints `name`, `name::cast` or `call(name::cast)`, and quotes any unusual name.
Expression SplitExpression(std::string_view text) {
  Expression parts;
  const std::size_t open = text.find_first_of("(\"");
  if (open != std::string_view::npos && text[open] == '(' && text.ends_with(')')) {
    parts.call = text.substr(0, open);
    text = text.substr(open + 1, text.size() - open - 2);
  }
  const std::size_t colons = text.ends_with('"') ? std::string_view::npos : text.rfind("::");
  if (colons != std::string_view::npos) parts.cast = text.substr(colons + 2);
  parts.name = text.substr(0, colons);
  return parts;
}

/// The asker turns a SHOW statement with a time condition into a SELECT of these names.
bool IsSystemName(std::string_view name) {
  return name == "_name" || name == "_tagKey" || name == "_tagValue" || name == "_seriesKey" ||
         name == "_fieldKey";
}

ValueType TypeOfCast(std::string_view cast) {
  if (cast == "integer") return ValueType::kInteger;
  if (cast == "string") return ValueType::kString;
  if (cast == "boolean") return ValueType::kBoolean;
  return cast == "unsigned" ? ValueType::kUnsigned : ValueType::kFloat;
}

bool ReadShards(const Field& field, std::vector<ShardId>* shards) {
  if (field.type == WireType::kVarint) shards->emplace_back(field.scalar);
  std::string_view packed = field.type == WireType::kBytes ? field.bytes : std::string_view();
  for (std::uint64_t id = 0;
       shards->size() <= kRequestShardsMax && wire::ReadVarint(&packed, &id);) {
    shards->emplace_back(id);
  }
  return packed.empty() && shards->size() <= kRequestShardsMax;
}

bool ReadMeasurement(std::string_view message, ReadRequest* request) {
  bool has_database = false;
  const bool is_valid = ReadFields(message, [&](const Field& field) {
    const bool has_text = field.type == WireType::kBytes && !field.bytes.empty();
    if (field.number == 1) has_database = has_text;
    if (field.number == 6 && has_text) request->is_for_points = false;  // A system iterator.
    return true;
  });
  if (!has_database) request->is_for_points = false;
  return is_valid;
}

/// Field 1 is the expression, and each field 2 names a further column.
bool ReadIteratorOptions(std::string_view message, ReadRequest* request) {
  request->implied = ValueType::kFloat;
  return ReadFields(message, [&](const Field& field) {
    if (field.type != WireType::kBytes || field.number > 2) return true;
    if (field.number == 1) {
      request->implied = ImpliedType(field.bytes);
      request->notices_cut = !SplitExpression(field.bytes).call.empty();
    }
    if (IsSystemName(SplitExpression(field.bytes).name)) request->is_for_points = false;
    return true;
  });
}

}  // namespace

Handling HandlingOf(std::uint8_t request_type) {
  for (const ReadKind kind :
       {ReadKind::kReadFilter, ReadKind::kReadGroup, ReadKind::kCreateIterator,
        ReadKind::kFieldDimensions, ReadKind::kMapType}) {
    if (request_type == static_cast<std::uint8_t>(kind)) return Handling::kInspect;
  }
  // Type 1 is a write, and writes have a pool of connections of their own. After each type above
  // kMapType, the node closes the connection.
  const bool shares_pool = request_type % 2 == 1 && request_type > 1 &&
                           request_type < static_cast<std::uint8_t>(ReadKind::kMapType);
  using enum wire::data_node::RecordType;
  const bool is_for_gateway = request_type == std::to_underlying(kDeleteOrder) ||
                              request_type == std::to_underlying(kDeliveries);
  return shares_pool || is_for_gateway ? Handling::kPass : Handling::kRelay;
}

ValueType ImpliedType(std::string_view expression) {
  const auto [call, name, cast] = SplitExpression(expression);
  const ValueType type = IsSystemName(name) ? ValueType::kString : TypeOfCast(cast);
  if (call == "count") return ValueType::kInteger;
  // A node that has such series fails. One that has none must not make the asker fail.
  const bool is_unsupported =
      (type == ValueType::kString && (call == "sum" || call == "min" || call == "max")) ||
      (type == ValueType::kBoolean && call == "sum");
  return call == "mean" || is_unsupported ? ValueType::kFloat : type;
}

std::optional<ReadRequest> ParseReadRequest(ReadKind kind, std::string_view message) {
  ReadRequest request{.kind = kind, .notices_cut = kind < ReadKind::kCreateIterator};
  const bool is_valid = ReadFields(message, [&](const Field& field) {
    if (field.number == 1) return ReadShards(field, &request.shards);
    if (kind < ReadKind::kCreateIterator || field.type != WireType::kBytes) return true;
    if (field.number == 2) return ReadMeasurement(field.bytes, &request);
    if (field.number != 3) return true;
    if (kind == ReadKind::kCreateIterator) return ReadIteratorOptions(field.bytes, &request);
    if (IsSystemName(field.bytes)) request.is_for_points = false;
    return true;
  });
  return is_valid ? std::optional(std::move(request)) : std::nullopt;
}

std::optional<ReadReply> ParseReadReply(ReadKind kind, std::string_view message) {
  const auto [error_number, type_number] =
      kind == ReadKind::kMapType ? std::pair(2U, 1U) : std::pair(1U, 2U);
  ReadReply reply;
  wire::FieldReader reader(message);
  for (Field field; reader.Next(&field);) {
    if (field.number == error_number && field.type == WireType::kBytes) reply.error = field.bytes;
    if (field.number == type_number && field.type == WireType::kVarint) {
      reply.has_type = field.scalar != 0;
    }
  }
  return reader.error().empty() ? std::optional(std::move(reply)) : std::nullopt;
}

std::string EmptyIteratorReply(ValueType type) {
  // The record's type, its length in eight bytes, and field 2.
  return std::string("\x16\0\0\0\0\0\0\0\x02\x10", 10) + static_cast<char>(type);
}

bool ReadVerdict::Refuses(const std::vector<ShardId>& shards) const {
  const auto is_behind = [&](ShardId shard) { return std::ranges::binary_search(behind, shard); };
  return std::ranges::any_of(shards, is_behind) && Covers(shards);
}

bool ReadVerdict::Covers(const std::vector<ShardId>& shards) const {
  return std::ranges::all_of(
      shards, [&](ShardId shard) { return std::ranges::binary_search(covered, shard); });
}

bool ReadVerdict::IsChanging(const std::vector<ShardId>& shards) const {
  return std::ranges::any_of(
      shards, [&](ShardId shard) { return std::ranges::binary_search(changing, shard); });
}

std::uint64_t BigEndianNumber(std::string_view bytes) {
  std::uint64_t number = 0;
  for (const char byte : bytes) number = number << 8U | static_cast<unsigned char>(byte);
  return number;
}

void PointStream::Add(std::string_view bytes) {
  const std::size_t head = is_flux_ ? kFluxHeadBytes : kFrameLengthBytes;
  const std::string_view length(&start_[head - kFrameLengthBytes], kFrameLengthBytes);
  const auto frame_end = [&] { return head + (position_ < head ? 0 : BigEndianNumber(length)); };
  while (!bytes.empty()) {
    is_empty_ = false;
    const std::string_view part = bytes.substr(0, frame_end() - position_);
    if (position_ < start_.size()) part.copy(&start_[position_], start_.size() - position_);
    bytes.remove_prefix(part.size());
    position_ += part.size();
    if (position_ == frame_end()) EndFrame();
  }
}

void PointStream::EndFrame() {
  const std::string_view start(start_.data(), start_.size());
  const std::uint64_t size = std::exchange(position_, 0);
  const auto begins = [&](std::string_view with) {
    return size > start.size() && start.ends_with(with);
  };
  has_end_mark_ = is_flux_ ? start.front() == kFluxTrailerType : begins(kTraceStart);
  const bool lacks_points = is_flux_ ? size == kFluxHeadBytes : begins(kStatisticsStart);
  if (!has_end_mark_ && !lacks_points) has_points_ = true;
}

}  // namespace almanac::gateway
