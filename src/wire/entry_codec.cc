// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "wire/entry_codec.h"

#include <cstdint>
#include <optional>
#include <utility>

#include "wire/schema/command_layouts.h"
#include "wire/schema/event_layouts.h"

namespace almanac::wire {
namespace {

// Fields of almanac.schema.Entry.
constexpr std::uint32_t kVersion = 1;
constexpr std::uint32_t kCommandId = 2;
constexpr std::uint32_t kClusterTime = 3;
constexpr std::uint32_t kWallNow = 4;
constexpr std::uint32_t kRetentionAutocreate = 5;
constexpr std::uint32_t kRandom = 6;
constexpr std::uint32_t kVoterAddresses = 7;
constexpr std::uint32_t kSilentDataNodes = 8;
constexpr std::uint32_t kOrigin = 9;
constexpr std::uint32_t kCommand = 15;

/// An entry has the version of what is in it, so that one without anything new is read by all.
std::uint32_t VersionOf(const model::EntryContext& context) {
  return context.silent_data_nodes.empty() ? 1 : 2;
}

constexpr std::uint32_t Bit(std::uint64_t number) { return 1U << number; }
constexpr std::uint32_t kAllRequired = Bit(kVersion) | Bit(kClusterTime) | Bit(kWallNow) |
                                       Bit(kRetentionAutocreate) | Bit(kRandom) | Bit(kCommand);

std::unexpected<Error> Damaged(const std::string& why) {
  return Fail(ErrorCode::kCorrupt, "log entry: " + why);
}

WireType TypeOf(std::uint64_t number) {
  switch (number) {
    case kCommandId:
    case kVoterAddresses:
    case kOrigin:
    case kCommand:
      return WireType::kBytes;
    case kRandom:
      return WireType::kFixed64;
    default:
      return WireType::kVarint;
  }
}

bool Take(const Field& field, DecodeScope& scope, DecodedEntry* entry) {
  model::EntryContext& context = entry->context;
  switch (field.number) {
    case kCommandId:
      return DecodeMessage(field.bytes, scope, &context.command_id.emplace());
    case kClusterTime:
      context.cluster_time = static_cast<std::int64_t>(field.scalar);
      return true;
    case kWallNow:
      context.wall_now.unix_nanos = static_cast<std::int64_t>(field.scalar);
      return true;
    case kRetentionAutocreate:
      context.retention_autocreate = field.scalar != 0;
      return true;
    case kRandom:
      context.random = field.scalar;
      return true;
    case kVoterAddresses:
      context.voter_addresses.emplace_back(field.bytes);
      return true;
    case kSilentDataNodes:
      context.silent_data_nodes.emplace_back(field.scalar);
      return true;
    case kOrigin:
      return DecodeMessage(field.bytes, scope, &context.origin.emplace());
    case kCommand:
      entry->command = field.bytes;
      return true;
    default:
      return true;  // A later addition that may be ignored, or the version once more.
  }
}

}  // namespace

std::string EncodeEntry(std::string_view command, const model::EntryContext& context) {
  // The command comes last and is by far the largest: put behind the rest, it is copied once.
  BackwardWriter head(256);
  head.Varint(command.size());
  head.Tag(kCommand, WireType::kBytes);
  if (context.origin) Value<model::Origin>::Encode(kOrigin, *context.origin, head);
  const auto& silent = context.silent_data_nodes;
  for (auto node = silent.rbegin(); node != silent.rend(); ++node) {
    head.VarintField(kSilentDataNodes, node->value());
  }
  const auto& voters = context.voter_addresses;
  for (auto voter = voters.rbegin(); voter != voters.rend(); ++voter) {
    head.BytesField(kVoterAddresses, *voter);
  }
  head.Fixed64Field(kRandom, context.random);
  head.VarintField(kRetentionAutocreate, context.retention_autocreate ? 1 : 0);
  head.VarintField(kWallNow, static_cast<std::uint64_t>(context.wall_now.unix_nanos));
  head.VarintField(kClusterTime, static_cast<std::uint64_t>(context.cluster_time));
  if (context.command_id) {
    Value<model::CommandId>::Encode(kCommandId, *context.command_id, head);
  }
  head.VarintField(kVersion, VersionOf(context));

  std::string entry;
  entry.reserve(head.size() + command.size());
  entry.append(head.view()).append(command);
  return entry;
}

Result<DecodedEntry> DecodeEntry(std::string_view bytes) {
  FieldReader reader(bytes);
  Field field;
  // The version first: of what a newer one put behind it nothing may be taken for granted.
  if (!reader.Next(&field) || field.number != kVersion || field.type != WireType::kVarint) {
    return Damaged("does not begin with its version");
  }
  if (field.scalar > kEntryVersion) {
    return Fail(ErrorCode::kPrecondition, "log entry has format version " +
                                              std::to_string(field.scalar) +
                                              ", this server reads versions up to " +
                                              std::to_string(kEntryVersion) + "; run a newer one");
  }
  if (field.scalar == 0) return Damaged("format version 0");

  DecodedEntry entry;
  DecodeScope scope;
  std::uint32_t seen = Bit(kVersion);
  while (reader.Next(&field)) {
    if (field.number <= kCommand) {
      if (field.type != TypeOf(field.number)) {
        return Damaged("field " + std::to_string(field.number) + " has another type");
      }
      seen |= Bit(field.number);
    }
    if (!Take(field, scope, &entry)) return Damaged(scope.path + scope.error);
  }
  if (!reader.error().empty()) return Damaged(reader.error());
  if ((seen & kAllRequired) != kAllRequired) return Damaged("a field is missing");
  return entry;
}

std::string_view PeekCommand(std::string_view entry) {
  FieldReader reader(entry);
  std::string_view command;
  for (Field field; reader.Next(&field);) {
    if (field.number == kCommand && field.type == WireType::kBytes) command = field.bytes;
  }
  return command;
}

}  // namespace almanac::wire
