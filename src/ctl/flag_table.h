// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Flags declared once: what is parsed and what the help says come from the same table.
//
// Layer: ctl.
#pragma once

#include <algorithm>
#include <optional>
#include <ostream>
#include <string>
#include <string_view>
#include <type_traits>
#include <variant>
#include <vector>

#include "base/go/go_flags.h"
#include "ctl/command_line/times.h"

namespace almanac::ctl {

/// Where the value of a flag is stored. A list gets the value of each occurrence.
using FlagAddress = std::variant<bool*, std::string*, Duration*, std::vector<std::string>*>;

/// One flag of `Values`, a struct of plain values that hold the defaults.
template <typename Values>
struct FlagSpec {
  std::string_view name;
  /// What it takes, as the help shows it; empty for a switch. A command receives a "time" in
  /// RFC 3339, however it was typed.
  std::string_view value;
  std::string_view help;
  /// A field of `Values`, or a function that finds the value elsewhere (see
  /// ctl/command_line/own_flags.h).
  std::variant<bool Values::*, std::string Values::*, Duration Values::*, FlagAddress (*)(Values*)>
      target;

  [[nodiscard]] FlagAddress AddressIn(Values* values) const {
    return std::visit(
        [values](auto place) -> FlagAddress {
          if constexpr (std::is_member_object_pointer_v<decltype(place)>) {
            return &(values->*place);
          } else {
            return place(values);
          }
        },
        target);
  }
};

template <typename Values>
using FlagTable = std::vector<FlagSpec<Values>>;

template <typename Values>
[[nodiscard]] GoFlags Declare(const FlagTable<Values>& table, Values* values) {
  GoFlags parser;
  for (const FlagSpec<Values>& flag : table) {
    const std::string name(flag.name);
    const FlagAddress address = flag.AddressIn(values);
    if (const auto* boolean = std::get_if<bool*>(&address)) {
      parser.Bool(name, *boolean);
    } else if (const auto* text = std::get_if<std::string*>(&address)) {
      parser.String(name, *text);
    } else if (const auto* list = std::get_if<std::vector<std::string>*>(&address)) {
      parser.Value(name, [target = *list](std::string_view value) {
        target->emplace_back(value);
        return Status();
      });
    } else {
      parser.Value(name, [target = std::get<Duration*>(address)](std::string_view value) -> Status {
        const std::optional<Duration> duration = ParseFlagDuration(value);
        if (!duration) return Fail(ErrorCode::kInvalid, "parse error");
        *target = *duration;
        return {};
      });
    }
  }
  return parser;
}

}  // namespace almanac::ctl
