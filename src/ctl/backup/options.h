// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The flags of `backup`, checked and typed.
//
// Layer: ctl.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "ctl/backup/manifest.h"
#include "ctl/commands.h"

namespace almanac::ctl::backup {

enum class Action : std::uint8_t { kBackUp, kOnlyMeta, kEstimate, kVerify, kOnlyPrune };

struct Options {
  Action action = Action::kBackUp;
  std::string directory;
  bool is_full = false;
  Selection selection;
  std::size_t keep = 0;                ///< 0: do not prune.
  std::uint64_t bytes_per_second = 0;  ///< 0: unlimited.
  Duration patience{};                 ///< For handoff queues, and for a comparison to advance.
};

[[nodiscard]] FlagTable<CommandFlags> Flags();
[[nodiscard]] tl::expected<Options, CommandError> ParseOptions(const CommandFlags& flags,
                                                               const Arguments& arguments);

}  // namespace almanac::ctl::backup
