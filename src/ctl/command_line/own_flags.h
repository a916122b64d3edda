// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Lets a command keep its flags in a struct of its own, instead of adding fields to CommandFlags.
// The struct holds the defaults, as fields of one of the types of FlagAddress:
//
//   struct SweepFlags {
//     std::string database;
//     Duration pause = std::chrono::seconds(5);
//   };
//
// The command's definition names each field with OwnFlag:
//
//   .flags = {{"db", "name", "only this database", OwnFlag<&SweepFlags::database>},
//             {"pause", "duration", "wait this long between shards", OwnFlag<&SweepFlags::pause>}}
//
// The command reads the values with `OwnFlags<SweepFlags>(flags)`. Parsing, help, the manual page,
// flag order and completion treat these rows like any other. A command has at most one such struct.
// It may also list fields of CommandFlags, and -o always goes to CommandFlags::output.
//
// Layer: ctl.
#pragma once

#include <any>

#include "base/check.h"
#include "ctl/command_line/command_flags.h"
#include "ctl/flag_table.h"

namespace almanac::ctl {

/// The address of `field` in the command's own struct, which the first call creates.
template <typename Own, typename Value>
[[nodiscard]] Value* OwnFlagAddress(CommandFlags* flags, Value Own::* field) {
  if (!flags->own.has_value()) flags->own.emplace<Own>();
  Own* own = std::any_cast<Own>(&flags->own);
  CHECK(own != nullptr);
  return &(own->*field);
}

/// A value for FlagSpec::target. `kField` is a pointer to a member of the command's own struct.
template <auto kField>
[[nodiscard]] FlagAddress OwnFlag(CommandFlags* flags) {
  return OwnFlagAddress(flags, kField);
}

/// The parsed values. The command's table must have an OwnFlag row for a field of `Own`.
template <typename Own>
[[nodiscard]] const Own& OwnFlags(const CommandFlags& flags) {
  const Own* own = std::any_cast<Own>(&flags.own);
  CHECK(own != nullptr);
  return *own;
}

}  // namespace almanac::ctl
