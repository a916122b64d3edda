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

#include "backup/manifest.h"
#include "ctl/arguments.h"

namespace almanac::ctl {

enum class BackupAction : std::uint8_t { kBackUp, kOnlyMeta, kEstimate, kVerify, kOnlyPrune };

struct BackupOptions {
  BackupAction action = BackupAction::kBackUp;
  std::string directory;
  bool is_full = false;
  bool skips_comparisons = false;
  backup::Selection selection;
  NodeId preferred_node;               ///< Of -from, once the metadata is known; 0: none.
  std::size_t keep = 0;                ///< 0: do not prune.
  std::uint64_t bytes_per_second = 0;  ///< 0: unlimited.
  Duration patience{};  ///< For handoff, a move or a restart, and for a comparison to advance.
  /// Without -wait: a job's wait does not use up `patience` if the leader knows its end.
  bool outlasts_timed_waits = false;
};

/// -db, -rp, -shard, -start and -end.
[[nodiscard]] std::expected<backup::Selection, CommandError> ParsePointSelection(
    const CommandFlags& flags);
/// In bytes a second; 0 without -rate.
[[nodiscard]] std::expected<std::uint64_t, CommandError> ParseRateFlag(const CommandFlags& flags);

[[nodiscard]] FlagTable<CommandFlags> BackupFlags();
[[nodiscard]] std::expected<BackupOptions, CommandError> ParseBackupOptions(
    const CommandFlags& flags, const Arguments& arguments);

}  // namespace almanac::ctl
