// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "consensus/raft/log/active_segment.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/planted.h"

namespace almanac::consensus::raft {
namespace {

/// A buffer larger than this is given back after its write.
constexpr std::size_t kFrameBufferKept = 4 * 1024 * 1024;

}  // namespace

ActiveSegment::ActiveSegment(std::unique_ptr<File> file, const SegmentHeader& header)
    : ActiveSegment(std::move(file), header, kFirstFrame) {}

ActiveSegment::ActiveSegment(std::unique_ptr<File> file, const SegmentHeader& header,
                             std::uint64_t begin)
    : header_(header),
      seed_(SegmentSeed(header)),
      writer_(std::move(file), begin, {}),
      synced_end_(begin) {}

Result<std::unique_ptr<ActiveSegment>> ActiveSegment::Reopen(std::unique_ptr<File> file,
                                                             const SegmentHeader& header,
                                                             std::string_view tail,
                                                             std::uint64_t tail_begin,
                                                             std::uint64_t garbage_end) {
  std::unique_ptr<ActiveSegment> segment(new ActiveSegment(std::move(file), header, tail_begin));
  BlockWriter& writer = segment->writer_;
  Status status = writer.Put(tail, Durability::kLater);
  if (status) {
    writer.Advance(tail.size());
    status = writer.PutZeroes(garbage_end);
  }
  if (status) status = segment->Sync();
  if (!status) return std::unexpected(status.error());
  return segment;
}

Status ActiveSegment::Append(const LogWrite& write, Durability durability) {
  const std::uint64_t frame_bytes = FrameBytes(write);
  CHECK(Fits(frame_bytes));
  if (auto clean = CleanUp(); !clean) return clean;
  EncodeFrame(write, end(), synced_end_, seed_, &frame_);
  const Status written =
      writer_.Put(frame_, PLANTED(LogNotSynced) ? Durability::kLater : durability);
  if (frame_.capacity() > kFrameBufferKept) frame_ = {};
  if (!written) {
    dirty_end_ = end() + frame_bytes;
    return written;
  }
  writer_.Advance(static_cast<std::size_t>(frame_bytes));
  if (durability == Durability::kNow) synced_end_ = end();
  return {};
}

Status ActiveSegment::Sync() {
  if (!PLANTED(LogNotSynced)) {
    if (auto synced = writer_.Sync(); !synced) return synced;
  }
  synced_end_ = end();
  return {};
}

Status ActiveSegment::Seal() {
  auto written = writer_.Put(EncodeSeal(end(), seed_), Durability::kNow);
  if (!written && written.error().code == ErrorCode::kExhausted) return {};
  return written;
}

Status ActiveSegment::CleanUp() {
  if (dirty_end_ <= end()) return {};
  // Durably, before anything else is written there: a shorter frame must not have the rest of a
  // failed one behind it, nor between its own sectors after a power cut.
  if (auto zeroed = writer_.PutZeroes(dirty_end_); !zeroed) return zeroed;
  dirty_end_ = 0;
  return Sync();
}

}  // namespace almanac::consensus::raft
