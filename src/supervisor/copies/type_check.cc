// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/copies/type_check.h"

#include <algorithm>
#include <array>
#include <optional>
#include <ranges>
#include <string_view>

#include "base/text/quantities.h"
#include "datanode/point_encoder.h"

namespace almanac::supervisor::copies {
namespace {

/// Names are shortened because a verdict stores only 300 bytes of text, which must include the
/// advice.
constexpr std::size_t kShownNameBytesMax = 50;

std::string TypeName(tsm::ValueType type) {
  constexpr std::array<std::string_view, 5> kNames{"float", "integer", "boolean", "string",
                                                   "unsigned"};
  return std::string(kNames.at(static_cast<std::size_t>(type)));
}

std::string ShownName(const std::string& name) {
  return "\"" + name.substr(0, kShownNameBytesMax) +
         (name.size() > kShownNameBytesMax ? "...\"" : "\"");
}

}  // namespace

bool TypeCheck::IsConflicting(const ColumnName& column, Side side) {
  const auto parts = datanode::KeyParts::Of(column.key);
  const auto [entry, is_new] =
      is_conflicting_.try_emplace({parts.Measurement(), std::string(parts.field)}, false);
  if (!is_new) return entry->second;

  const std::string& measurement = entry->first.first;
  const std::string& field = entry->first.second;
  const auto type_on = [&](const std::string& node) {
    return client_.TypeOfField(node, shard_, measurement, field).value_or(std::nullopt);
  };
  const std::string& other = nodes_[OtherSide(side)];
  const std::optional<tsm::ValueType> theirs = type_on(other);
  // Ask this side's node too, because nodes report a fixed type for a few reserved field names.
  if (!theirs || theirs == column.type || type_on(nodes_[side]) != column.type) return false;
  if (first_field_.empty()) {
    first_field_ = "field " + ShownName(field) + " of measurement " + ShownName(measurement);
    first_types_ =
        TypeName(column.type) + " on " + nodes_[side] + ", " + TypeName(*theirs) + " on " + other;
  }
  return entry->second = true;
}

std::string TypeCheck::finding() const {
  const auto count = std::ranges::count(std::views::values(is_conflicting_), true);
  if (count == 0) return "";
  return first_field_ + " has two types" +
         (count > 1 ? ", like " + FormatCount(static_cast<std::uint64_t>(count - 1), "other field")
                    : "") +
         "; run heal and backup, then remove-shard -force for each replica with a wrong type, and "
         "heal again (" +
         first_types_ + ")";
}

}  // namespace almanac::supervisor::copies
