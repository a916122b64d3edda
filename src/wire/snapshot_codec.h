// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Snapshots of the whole replicated state, streamed in small records
// (proto/almanac/snapshot.proto).
//
// Layer: wire.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include "base/error.h"
#include "model/cluster.h"

namespace almanac::wire {

/// A snapshot's format version records the feature level of its state. A server that lacks the
/// level therefore refuses the snapshot before it reads any record.
[[nodiscard]] constexpr std::uint32_t SnapshotVersionOf(model::FeatureLevel level) {
  return model::LevelNumber(level) + 1;
}

/// The newest version of the snapshot format that this program reads.
inline constexpr std::uint32_t kSnapshotVersion = SnapshotVersionOf(model::kSupportedLevel);

/// Takes the next bytes; an error stops the writing.
using SnapshotSink = std::function<Status(std::string_view)>;
/// Gives the next bytes, valid until the next call; empty at the end.
using SnapshotSource = std::function<Result<std::string_view>()>;

/// Writes all replicated state, in chunks of about limits::kSnapshotChunkBytes; no more than one
/// chunk and one record is in memory at a time. Equal states give equal bytes. Only the sink's own
/// errors come back.
[[nodiscard]] Status EncodeSnapshot(const model::Cluster& cluster, const SnapshotSink& sink);

/// Reads one back: same content, same full_digest, which is checked.
///
/// kPrecondition for a version above ours, kCorrupt for anything that EncodeSnapshot can't have
/// written (cut off, continued, out of order, of another digest), and the source's own errors.
[[nodiscard]] Result<std::shared_ptr<const model::Cluster>> DecodeSnapshot(
    const SnapshotSource& source);
[[nodiscard]] Result<std::shared_ptr<const model::Cluster>> DecodeSnapshot(std::string_view bytes);

}  // namespace almanac::wire
