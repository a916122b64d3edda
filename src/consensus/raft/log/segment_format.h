// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The bytes of a log segment: its header, and the frames behind it, one for each write.
//
// Layer: consensus/raft/log. Pure functions; docs/internals/storage_format.md has the same byte by
// byte.
//
// A segment is made of zeroes, durably, before its name appears; so whatever a power cut kept from
// being written reads as zeroes, in whole sectors. A frame carries enough to tell that from rot:
//   * its header lies in one sector, between marks that are not zero: either is there or is not;
//   * its body ends in a mark, and the header counts the body's sectors that are zero by nature:
//     if something is missing, there are more of them, or the mark is zero;
//   * synced_end says up to where the segment was durable when the frame was written: if it lies
//     behind a place that can't be read, then that place was readable once.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"
#include "base/strong_id.h"
#include "consensus/raft/log_storage.h"

namespace almanac::consensus::raft {

inline constexpr std::uint32_t kSegmentFormat = 1;
/// Frames start here: the header has the first page for itself.
inline constexpr std::uint64_t kFirstFrame = 4096;
inline constexpr std::uint64_t kFrameHeaderBytes = 64;
/// Frames start at multiples of this, so that their headers never lie across two sectors.
inline constexpr std::uint64_t kFrameAlignment = 64;
/// Kept free at the end of every segment for the frame that seals it.
inline constexpr std::uint64_t kSealBytes = kFrameHeaderBytes;
/// What a disk writes as a whole or not at all.
inline constexpr std::uint64_t kSectorBytes = 512;
/// The largest frame; four times what the engine keeps uncommitted.
inline constexpr std::uint64_t kFrameBytesMax = 256 * 1024 * 1024;
inline constexpr std::uint64_t kSegmentBytesMax = 1024 * 1024 * 1024;

/// The start of a segment: also everything that has to be known if it is the oldest one left.
struct SegmentHeader {
  std::uint64_t number = 0;
  std::uint64_t bytes = 0;  ///< Of the whole file.
  std::uint64_t nonce = 0;  ///< Drawn at each start of the process.
  /// The log starts anew behind last_index; nothing older counts.
  bool is_reset = false;
  // The log as it was when the segment was started.
  LogIndex last_index;
  Term last_term;
  HardState hard_state;
  // The segment before this one, 0 if there was none.
  std::uint64_t previous_end = 0;       ///< Where its frames ended.
  std::uint32_t previous_checksum = 0;  ///< Of its header.

  friend bool operator==(const SegmentHeader&, const SegmentHeader&) = default;
};

[[nodiscard]] std::string EncodeSegmentHeader(const SegmentHeader& header);
/// kCorrupt, or kPrecondition for a format that is newer than ours; the message names `path`.
[[nodiscard]] Result<SegmentHeader> DecodeSegmentHeader(const std::string& path,
                                                        std::string_view bytes);
/// The checksum of the header: the seed of every checksum in the segment, so that a frame of any
/// other segment, or of an earlier life of this disk space, is never taken for one of this.
[[nodiscard]] std::uint32_t SegmentSeed(const SegmentHeader& header);

enum class FrameKind : std::uint8_t {
  kWrite = 1,
  kSeal = 2,  ///< A later segment exists.
};

struct FrameHeader {
  FrameKind kind = FrameKind::kWrite;
  std::uint32_t body_bytes = 0;
  std::uint32_t offset = 0;      ///< Of the frame in its segment.
  std::uint32_t synced_end = 0;  ///< Everything before this offset was durable already.
  std::uint32_t entry_count = 0;
  std::uint32_t zero_sectors = 0;  ///< Sectors in which the body has nothing but zeroes.
  std::optional<HardState> hard_state;
  std::uint32_t body_checksum = 0;
};

/// Where the frame after one of `body_bytes` at `offset` starts.
[[nodiscard]] std::uint64_t NextFrame(std::uint64_t offset, std::uint64_t body_bytes);
/// Space that the frame of `write` takes, alignment included.
[[nodiscard]] std::uint64_t FrameBytes(const LogWrite& write);
/// Bytes of one entry inside a frame.
[[nodiscard]] std::uint64_t EntryBytes(const EntryView& entry);
/// Replaces `out` by the frame of `write` at `offset`, padded to the alignment.
void EncodeFrame(const LogWrite& write, std::uint64_t offset, std::uint64_t synced_end,
                 std::uint32_t seed, std::string* out);
[[nodiscard]] std::string EncodeSeal(std::uint64_t offset, std::uint32_t seed);

/// Nothing unless `bytes` starts with a whole header that belongs at `offset` of this segment.
[[nodiscard]] std::optional<FrameHeader> DecodeFrameHeader(std::string_view bytes,
                                                           std::uint64_t offset,
                                                           std::uint32_t seed);
/// The entries of a body whose checksum is right; kCorrupt if they don't fill it exactly.
[[nodiscard]] Result<std::vector<StoredEntry>> DecodeEntries(std::string_view body,
                                                             std::uint32_t count);
[[nodiscard]] bool IsBodyWhole(const FrameHeader& header, std::string_view body,
                               std::uint32_t seed);

/// A header that was cut off or never written: one of its marks is zero.
[[nodiscard]] bool IsHeaderMissing(std::string_view bytes);
/// A body of which a part was never written, as told by the marks and the sectors of zeroes.
[[nodiscard]] bool IsBodyMissing(const FrameHeader& header, std::string_view body);

}  // namespace almanac::consensus::raft
