// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "wire/data_reader.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "wire/data_codec.h"
#include "wire/schema/data_conversions.h"

namespace almanac::wire {
namespace {

constexpr std::uint64_t kDatabases = 5;
constexpr std::uint64_t kUsers = 6;
/// How many neighbours may have been dropped at once. Beyond, all is decoded.
constexpr std::size_t kDroppedMax = 16;

using Pieces = std::vector<std::string_view>;

/// The message Data taken apart: the bytes of each database and user, and all that is between them.
struct Parts {
  Pieces databases;
  Pieces users;
  std::string head;
};

std::optional<Parts> TakeApart(std::string_view bytes) {
  Parts parts;
  FieldReader reader(bytes);
  Field field;
  for (std::string_view rest = bytes; reader.Next(&field); rest = reader.rest()) {
    const bool is_database = field.number == kDatabases;
    if (field.type == WireType::kBytes && (is_database || field.number == kUsers)) {
      (is_database ? parts.databases : parts.users).push_back(field.bytes);
    } else {
      parts.head.append(rest.substr(0, rest.size() - reader.rest().size()));
    }
  }
  if (!reader.error().empty()) return std::nullopt;
  return parts;
}

/// `list`, which came from the pieces `then`, with what the pieces `now` say. Nothing where that
/// takes more than to drop, replace and append, and where a piece can't be decoded.
template <typename PieceMessage, typename List>
std::optional<List> Edited(List list, const Pieces& then, const Pieces& now, DecodeScope& scope) {
  std::vector<model::Ordinal> ordinals;
  ordinals.reserve(then.size());
  list.ForEachUntil([&](model::Ordinal ordinal, const auto&) {
    ordinals.push_back(ordinal);
    return false;
  });
  if (ordinals.size() != then.size()) return std::nullopt;
  std::size_t at = 0;
  const auto drop_until = [&](std::size_t end) {
    for (; at < end; ++at) list.Erase(ordinals[at]);
  };
  for (const std::string_view piece : now) {
    const std::size_t end = std::min(then.size(), at + kDroppedMax);
    const auto same = std::find(then.begin() + static_cast<std::ptrdiff_t>(at),
                                then.begin() + static_cast<std::ptrdiff_t>(end), piece);
    if (const auto found = static_cast<std::size_t>(same - then.begin()); found < end) {
      drop_until(found);
      ++at;
      continue;
    }
    PieceMessage message;
    if (!scope.Charge(Value<PieceMessage>::kBytes) || !DecodeMessage(piece, scope, &message)) {
      return std::nullopt;
    }
    auto value = ToModel(std::move(message));
    if (at == then.size()) {
      list.Append(std::move(value));
    } else if (list.Get(ordinals[at])->name == value.name) {
      list.Replace(ordinals[at++], std::move(value));
    } else {
      return std::nullopt;
    }
  }
  drop_until(then.size());
  return list;
}

}  // namespace

struct DataReader::Version {
  std::string bytes;
  Parts parts;  ///< Of `bytes`.
  model::PublicState state;
};

DataReader::DataReader() = default;
DataReader::~DataReader() = default;

Result<model::PublicState> DataReader::Read(std::string_view bytes) {
  auto version = std::make_unique<Version>();
  version->bytes = bytes;
  auto parts = TakeApart(version->bytes);
  const auto edited = [&]() -> std::optional<model::PublicState> {
    if (!parts || before_ == nullptr) return std::nullopt;
    DecodeScope scope;
    DataMessage head;
    if (!DecodeMessage(parts->head, scope, &head)) return std::nullopt;
    const Version& before = *before_;
    auto databases = Edited<DatabaseMessage>(before.state.databases, before.parts.databases,
                                             parts->databases, scope);
    if (!databases) return std::nullopt;
    auto users = Edited<UserMessage>(before.state.users, before.parts.users, parts->users, scope);
    if (!users) return std::nullopt;
    model::PublicState state = ToModel(std::move(head));
    state.databases = std::move(*databases);
    state.users = std::move(*users);
    return state;
  }();
  if (edited) {
    version->state = *edited;
  } else {
    auto state = DecodeData(bytes);
    if (!state) return state;
    version->state = std::move(*state);
  }
  version->parts = std::move(*parts);
  before_ = std::move(version);
  return before_->state;
}

}  // namespace almanac::wire
