// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Incremental scans. A *scan* streams a copy's files from its data node to learn which files it
// has. A *full* scan streams all of them. An *incremental* scan requests only the newer files, and
// infers the others from the previous scan and from the size that the node lists for the shard.
//
// Layer: supervisor/copies. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <optional>

#include "datanode/data_node_rpc.h"
#include "supervisor/copies/known_file.h"

namespace almanac::supervisor::copies {

inline constexpr std::int64_t kSinceAlways = std::numeric_limits<std::int64_t>::min();

/// The result of the most recent scan of a copy.
struct LastScan {
  KnownFiles files;
  bool is_worth_listing = false;
  bool is_whole = false;  ///< True if every file was streamed, so none is merely assumed.
  /// As long as the node's listing of the copy equals this one, `files` hold all of its values.
  std::optional<datanode::HeldShard> listing;
  /// `files` include every flush up to this time, by the node's clock.
  std::int64_t known_until = kSinceAlways;
};

/// What an incremental scan skips. It requests the files modified after `since`, so the node may
/// not send those in `files`.
struct SkippedFiles {
  std::int64_t since = kSinceAlways;
  KnownFiles files{};
  /// If a file of at least this size disappears, the listed size reveals it.
  std::uint64_t threshold = 0;
};

using FileFilter = std::function<bool(const KnownFile&)>;

/// Chooses to skip the files up to the last one that has at least `threshold` bytes, but stops
/// before any file for which `is_needed` is true. `is_needed` may be null.
[[nodiscard]] SkippedFiles ChooseSkippedFiles(const LastScan& last, std::uint64_t threshold,
                                              const FileFilter& is_needed);

/// Infers all files of the copy from those that `arrived`, those that were skipped, and the size
/// and the time of change that the node listed just before the scan. Returns nothing if the sizes
/// do not add up; the caller must then scan again and skip fewer files.
[[nodiscard]] std::optional<KnownFiles> InferCurrentFiles(const KnownFiles& before,
                                                          SkippedFiles skipped, KnownFiles arrived,
                                                          std::uint64_t listed_bytes,
                                                          std::int64_t listed_ns);

}  // namespace almanac::supervisor::copies
