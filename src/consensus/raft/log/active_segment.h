// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The newest segment, the only one that is written to.
//
// Layer: consensus/raft/log.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/error.h"
#include "base/os/file_system.h"
#include "consensus/raft/log/block_writer.h"
#include "consensus/raft/log/segment_format.h"
#include "consensus/raft/log_storage.h"

namespace almanac::consensus::raft {

/// An open segment and how far it is written and durable. Of its errors only kExhausted leaves it
/// of use; a full disk that shows in a sync is no kExhausted. Confined to the raft loop.
class ActiveSegment {
 public:
  /// A segment without frames, whose header is durable. `file` is open for blocks.
  ActiveSegment(std::unique_ptr<File> file, const SegmentHeader& header);
  /// A segment as recovery found it, made durable: `tail`, the frames from the beginning of a block
  /// to their end, and zeroes from there to `garbage_end`.
  [[nodiscard]] static Result<std::unique_ptr<ActiveSegment>> Reopen(std::unique_ptr<File> file,
                                                                     const SegmentHeader& header,
                                                                     std::string_view tail,
                                                                     std::uint64_t tail_begin,
                                                                     std::uint64_t garbage_end);

  [[nodiscard]] const SegmentHeader& header() const { return header_; }
  [[nodiscard]] std::uint32_t seed() const { return seed_; }
  [[nodiscard]] std::uint64_t end() const { return writer_.end(); }
  [[nodiscard]] bool has_unsynced() const { return synced_end_ < end(); }
  [[nodiscard]] bool Fits(std::uint64_t frame_bytes) const {
    return end() + frame_bytes + kSealBytes <= header_.bytes;
  }

  /// Writes the frame of `write`, which fits; with Durability::kNow, all before it becomes durable
  /// as well. After kExhausted nothing of it counts.
  [[nodiscard]] Status Append(const LogWrite& write, Durability durability);
  [[nodiscard]] Status Sync();
  /// Says in this segment that there is a later one. A disk too full for that is no error: the seal
  /// only tells, one day, that the later one was lost.
  [[nodiscard]] Status Seal();
  /// Takes away what a failed Append may have left behind the end.
  [[nodiscard]] Status CleanUp();

 private:
  ActiveSegment(std::unique_ptr<File> file, const SegmentHeader& header, std::uint64_t begin);

  SegmentHeader header_;
  std::uint32_t seed_;
  BlockWriter writer_;           ///< Its end is where the next frame goes.
  std::uint64_t synced_end_;     ///< Everything before it is durable.
  std::uint64_t dirty_end_ = 0;  ///< Above the end: a failed write may have left bytes up to here.
  std::string frame_;            ///< Reused from write to write.
};

}  // namespace almanac::consensus::raft
