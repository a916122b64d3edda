// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The bytes of a snapshot file: header, chunks, trailer, each with its own checksum, so that rot is
// found where it is.
//
// Layer: consensus/raft/snapshot. Pure; docs/internals/storage_format.md has the same byte by byte.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/error.h"
#include "consensus/raft/snapshot_store.h"

namespace almanac::consensus::raft {

inline constexpr std::uint32_t kSnapshotFormat = 1;
/// The header up to and with its own length.
inline constexpr std::uint64_t kSnapshotPreambleBytes = 16;
/// Enough for some thousand members.
inline constexpr std::uint64_t kSnapshotHeaderBytesMax = 64 * 1024;
inline constexpr std::uint64_t kChunkHeaderBytes = 8;
inline constexpr std::uint64_t kSnapshotTrailerBytes = 24;

struct SnapshotHeader {
  SnapshotMeta meta;
  std::uint32_t checksum = 0;  ///< Seeds those of chunks and trailer.
};

[[nodiscard]] std::string EncodeSnapshotHeader(const SnapshotMeta& meta);
/// The checksum at the end of an encoded header.
[[nodiscard]] std::uint32_t SnapshotSeed(std::string_view encoded_header);
/// How long the header is that starts with `preamble`. Errors as DecodeSnapshotHeader.
[[nodiscard]] Result<std::uint64_t> SnapshotHeaderLength(std::string_view preamble);
/// kCorrupt, or kPrecondition for a format newer than ours; the caller names the file.
[[nodiscard]] Result<SnapshotHeader> DecodeSnapshotHeader(std::string_view bytes);

struct ChunkHeader {
  std::uint32_t bytes = 0;
  std::uint32_t checksum = 0;
};

/// Chunks are numbered from 0.
[[nodiscard]] std::string EncodeChunkHeader(std::string_view chunk, std::uint64_t number,
                                            std::uint32_t seed);
[[nodiscard]] ChunkHeader DecodeChunkHeader(std::string_view bytes);
[[nodiscard]] bool IsChunkWhole(const ChunkHeader& header, std::string_view chunk,
                                std::uint64_t number, std::uint32_t seed);

[[nodiscard]] std::string EncodeSnapshotTrailer(std::uint64_t state_bytes, std::uint32_t seed);
/// The bytes of the state; nothing if this is not the trailer of that snapshot.
[[nodiscard]] std::optional<std::uint64_t> DecodeSnapshotTrailer(std::string_view bytes,
                                                                 std::uint32_t seed);

}  // namespace almanac::consensus::raft
