// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "wire/command_codec.h"

#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <type_traits>
#include <utility>
#include <variant>

#include "wire/data_codec.h"
#include "wire/schema/command_layouts.h"
#include "wire/schema/data_conversions.h"

namespace almanac::wire {
namespace {

constexpr std::uint64_t kTypeField = 1;
constexpr std::uint32_t kCommandIdField = 1000;
/// A body is the extension of this number plus its type.
constexpr int kBodyFieldBase = 100;

template <typename T>
constexpr std::uint32_t kBodyField = static_cast<std::uint32_t>(kBodyFieldBase + T::kType);

std::unexpected<Error> Unreadable(const std::string& why) {
  return Fail(ErrorCode::kInvalid, "unable to unmarshal command: " + why);
}

std::unexpected<Error> Refused(const std::string& why) {
  return Fail(ErrorCode::kInvalid, "invalid command: " + why);
}

/// The type, once the whole envelope has been found readable.
Result<std::int32_t> ReadType(std::string_view bytes) {
  std::optional<std::int32_t> type;
  FieldReader reader(bytes);
  Field field;
  while (reader.Next(&field)) {
    if (field.number == kTypeField && field.type == WireType::kVarint) {
      type = static_cast<std::int32_t>(field.scalar);
    }
  }
  if (!reader.error().empty()) return Unreadable(reader.error());
  if (!type) return Unreadable("proto: required field \"type\" not set");
  return *type;
}

/// Merges the pieces of the extension `number`, in order, into `out`. Every piece must be complete,
/// and there must be one. The envelope has been found readable.
template <typename T>
bool ReadExtension(std::string_view bytes, std::uint64_t number, DecodeScope& scope, T* out) {
  bool has_one = false;
  FieldReader reader(bytes);
  Field field;
  while (reader.Next(&field)) {
    if (field.number != number) continue;
    if (field.type != WireType::kBytes) {
      return scope.Fail("body has wire type " + std::to_string(static_cast<int>(field.type)));
    }
    if (!DecodeMessage(field.bytes, scope, out)) return false;
    has_one = true;
  }
  return has_one || scope.Fail("body is missing");
}

/// The struct that a body is read into, and what becomes of it.
template <typename T>
struct Body {
  using Struct = T;
  static T Finish(T body) { return body; }
};
template <>
struct Body<model::SetData> {
  using Struct = SetDataMessage;
  static model::SetData Finish(SetDataMessage body) {
    return {std::make_shared<const model::PublicState>(ToModel(std::move(body.data)))};
  }
};

template <typename T>
constexpr bool kIgnoresBody =
    std::is_same_v<T, model::DeleteNode> || std::is_same_v<T, model::UpdateNode>;

template <typename T>
Result<model::Command> ReadBody(std::string_view bytes, Source source) {
  if constexpr (kIgnoresBody<T>) {
    return T{};
  } else {
    typename Body<T>::Struct body{};
    DecodeScope scope;
    // What is in the log was accepted, and each member must read it alike, whatever its structs
    // take in memory.
    if (source == Source::kLog) scope.bytes_left = std::numeric_limits<std::size_t>::max();
    if (!ReadExtension(bytes, kBodyField<T>, scope, &body)) {
      return Refused(std::string(T::kName) + " (type " + std::to_string(T::kType) +
                     "): " + scope.path + scope.error);
    }
    return Body<T>::Finish(std::move(body));
  }
}

/// Picks the alternative of the variant by its type number; nullptr if there is none.
template <std::size_t... I>
auto ReaderOf(std::int32_t type, std::index_sequence<I...>) {
  Result<model::Command> (*reader)(std::string_view, Source) = nullptr;
  const auto pick = [&]<typename T>(std::in_place_type_t<T>) {
    if (T::kType == type) reader = &ReadBody<T>;
  };
  (pick(std::in_place_type<std::variant_alternative_t<I, model::CommandVariant>>), ...);
  return reader;
}

auto ReaderOf(std::int32_t type) {
  return ReaderOf(type, std::make_index_sequence<std::variant_size_v<model::CommandVariant>>());
}

}  // namespace

Result<std::int32_t> DecodeCommandType(std::string_view bytes, Source source) {
  Result<std::int32_t> type = ReadType(bytes);
  if (!type) return type;
  const bool is_own = *type >= model::kFirstOwnType;
  if (is_own && source == Source::kLog && ReaderOf(*type) == nullptr) {
    return Fail(ErrorCode::kPrecondition,
                "command of type " + std::to_string(*type) + ", which needs a newer version");
  }
  if (ReaderOf(*type) == nullptr || (is_own && source == Source::kClient)) {
    return Refused("unknown type " + std::to_string(*type));
  }
  return type;
}

Result<model::Command> DecodeCommand(std::string_view bytes, Source source) {
  const Result<std::int32_t> type = DecodeCommandType(bytes, source);
  if (!type) return std::unexpected<Error>(type.error());
  return ReaderOf(*type)(bytes, source);
}

Result<std::optional<model::CommandId>> DecodeCommandId(std::string_view bytes) {
  std::optional<model::CommandId> id;
  FieldReader reader(bytes);
  Field field;
  while (reader.Next(&field)) {
    if (field.number != kCommandIdField) continue;
    DecodeScope scope;
    if (field.type != WireType::kBytes || !DecodeMessage(field.bytes, scope, &id.emplace())) {
      return Refused("command id: " +
                     (scope.error.empty() ? "no message" : scope.path + scope.error));
    }
  }
  if (!reader.error().empty()) return Unreadable(reader.error());
  if (id && id->client == model::ClientId{}) return Refused("command id: client is zero");
  if (id && id->sequence == 0) return Refused("command id: sequence is zero");
  if (id && id->acked_below > id->sequence) {
    return Refused("command id: acked_below is above sequence");
  }
  return id;
}

std::string EncodeCommand(const model::Command& command,
                          const std::optional<model::CommandId>& id) {
  BackwardWriter out;
  out.VarintField(kTypeField, static_cast<std::uint64_t>(model::TypeNumber(command)));
  if (id) Value<model::CommandId>::Encode(kCommandIdField, *id, out);
  const std::size_t mark = out.size();
  std::visit(
      [&]<typename T>(const T& body) {
        if constexpr (std::is_same_v<T, model::SetData>) {
          const std::size_t data_mark = out.size();
          EncodeFields(*body.state, Extent::kWhole, out);
          out.CloseMessage(1, data_mark);
        } else {
          EncodeMessage(body, out);
        }
        out.CloseMessage(kBodyField<T>, mark);
      },
      command);
  return out.str();
}

}  // namespace almanac::wire
