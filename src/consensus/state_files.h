// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The names of the files in which a member keeps its Raft state, and the way back when they are
// lost: known here, so that the meta directory can tell them from everything else.
//
// Layer: consensus. docs/internals/storage_format.md has what is inside.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/strong_id.h"

namespace almanac::consensus {

/// Below the meta directory: everything of replication, log and snapshots apart.
inline constexpr std::string_view kRaftDirectoryName = "raft";
inline constexpr std::string_view kLogDirectoryName = "log";
inline constexpr std::string_view kSnapshotDirectoryName = "snapshots";

/// "log-<number, 20 digits>.seg"; numbers start at 1 and are never used twice in a directory.
[[nodiscard]] std::string LogSegmentName(std::uint64_t number);
[[nodiscard]] std::optional<std::uint64_t> ParseLogSegmentName(std::string_view name);

struct SnapshotPosition {
  LogIndex index;
  Term term;
  friend auto operator<=>(const SnapshotPosition&, const SnapshotPosition&) = default;
};

/// "snapshot-<index, 20 digits>-<term, 20 digits>.snap".
[[nodiscard]] std::string SnapshotName(SnapshotPosition position);
[[nodiscard]] std::optional<SnapshotPosition> ParseSnapshotName(std::string_view name);

/// A segment or snapshot that is still being made: one of the names above, ".tmp" behind it; a
/// snapshot has a number between the two, so that two of the same position don't meet.
[[nodiscard]] std::string LogSegmentTemporaryName(std::uint64_t number);
[[nodiscard]] std::string SnapshotTemporaryName(SnapshotPosition position, std::uint64_t attempt);
[[nodiscard]] bool IsLogSegmentTemporary(std::string_view name);
[[nodiscard]] bool IsSnapshotTemporary(std::string_view name);

/// Behind any of the above: a wipe has begun, and deletes this file last.
inline constexpr std::string_view kWipeMarkSuffix = ".wipe";

/// Any of the above, exactly: what a wipe may delete.
[[nodiscard]] bool IsRaftStateFile(std::string_view name);

/// What an operator does with a member whose state can't be used; ends messages that refuse it.
inline constexpr std::string_view kRejoinAdvice =
    "remove this node from the cluster with `influxd-ctl remove-meta -force -tcpAddr <raft "
    "address> <address>` on another server, empty its meta directory, start it, and run "
    "`influxd-ctl add-meta <address>` on that other server; a single-node cluster must be restored "
    "from a backup";

}  // namespace almanac::consensus
