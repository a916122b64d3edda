// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "consensus/raft/log/segment_scan.h"

#include "base/planted.h"
#include "consensus/state_files.h"

namespace almanac::consensus::raft {
namespace {

std::uint64_t EndOfContent(std::string_view bytes) {
  const std::size_t last = bytes.find_last_not_of('\0');
  return last == std::string_view::npos ? 0 : last + 1;
}

class Scanner {
 public:
  Scanner(const std::string& path, std::string_view bytes, std::uint32_t seed)
      : path_(path), bytes_(bytes), seed_(seed) {
    scan_.garbage_end = EndOfContent(bytes);
  }

  Result<SegmentScan> Run(std::optional<std::uint64_t> expected_end) {
    const std::uint64_t limit = expected_end.value_or(bytes_.size());
    while (scan_.end + kFrameHeaderBytes <= limit) {
      const auto step = ReadFrame(expected_end.has_value());
      if (!step) return std::unexpected(step.error());
      if (*step == Step::kEnd) break;
    }
    // What a closed segment has behind its last frame, a seal or its torn beginning, is of no use.
    if (expected_end) {
      if (scan_.end != *expected_end) {
        return Corrupt(scan_.end, "the frames don't end where the next segment says");
      }
      scan_.garbage_end = scan_.end;
    }
    return std::move(scan_);
  }

 private:
  enum class Step { kFrame, kEnd };

  Result<Step> ReadFrame(bool is_closed) {
    const std::uint64_t at = scan_.end;
    const std::string_view head = bytes_.substr(static_cast<std::size_t>(at));
    const auto header = DecodeFrameHeader(head, at, seed_);
    if (!header) {
      if (is_closed || !IsHeaderMissing(head)) return Corrupt(at, "a frame's header is damaged");
      return EndUnlessDurable(at);
    }
    if (header->synced_end > at) {
      return Corrupt(at, "a frame's durable offset lies after the frame");
    }
    if (header->body_bytes > head.size() - kFrameHeaderBytes) {
      return Corrupt(at, "a frame is longer than the segment");
    }
    const std::string_view body = head.substr(kFrameHeaderBytes, header->body_bytes);
    if (!IsBodyWhole(*header, body, seed_) && !PLANTED(TornFrameTakenAsWhole)) {
      if (is_closed || !IsBodyMissing(*header, body)) return Corrupt(at, "a frame is damaged");
      return EndUnlessDurable(at);
    }
    if (header->kind == FrameKind::kSeal) {
      scan_.is_sealed = true;
      scan_.garbage_end = at;
      return Step::kEnd;
    }
    scan_.frames.push_back({*header, body});
    scan_.end = NextFrame(at, header->body_bytes);
    return Step::kFrame;
  }

  /// The frame at `at` is incomplete. That is the end of the log, unless a later frame knows that
  /// this place was durable once: then the disk lost it.
  Result<Step> EndUnlessDurable(std::uint64_t at) {
    for (std::uint64_t next = at + kFrameAlignment; next + kFrameHeaderBytes <= scan_.garbage_end;
         next += kFrameAlignment) {
      const auto later =
          DecodeFrameHeader(bytes_.substr(static_cast<std::size_t>(next)), next, seed_);
      if (later && later->synced_end > at) {
        return Corrupt(at, "a frame is missing that was durable when the one at offset " +
                               std::to_string(next) + " was written");
      }
    }
    return Step::kEnd;
  }

  [[nodiscard]] std::unexpected<Error> Corrupt(std::uint64_t offset, std::string_view what) const {
    return Fail(ErrorCode::kCorrupt, path_ + ": offset " + std::to_string(offset) + ": " +
                                         std::string(what) +
                                         ", and that is not the end of an interrupted write; " +
                                         std::string(kRejoinAdvice));
  }

  const std::string& path_;
  std::string_view bytes_;
  std::uint32_t seed_;
  SegmentScan scan_;
};

}  // namespace

Result<SegmentScan> ScanSegment(const std::string& path, std::string_view bytes, std::uint32_t seed,
                                std::optional<std::uint64_t> expected_end) {
  if (expected_end && (*expected_end < kFirstFrame || *expected_end > bytes.size())) {
    return Fail(ErrorCode::kCorrupt,
                path + ": the next segment says that this one ends at offset " +
                    std::to_string(*expected_end) + "; " + std::string(kRejoinAdvice));
  }
  return Scanner(path, bytes, seed).Run(expected_end);
}

}  // namespace almanac::consensus::raft
