// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "consensus/raft/log/log_recovery.h"

#include <algorithm>
#include <utility>

#include "consensus/raft/log/block_writer.h"
#include "consensus/raft/log/log_image.h"
#include "consensus/raft/log/segment_scan.h"
#include "consensus/state_files.h"

namespace almanac::consensus::raft {
namespace {

struct SegmentFile {
  std::uint64_t number = 0;
  std::string path;
  SegmentHeader header;
};

std::unexpected<Error> Refuse(const std::string& path, const std::string& what) {
  return Fail(ErrorCode::kCorrupt, path + ": " + what + "; " + std::string(kRejoinAdvice));
}

/// The first `size` bytes, or as many as there are: memory is for what is there, whatever a damaged
/// header asks for.
Result<std::string> ReadPart(FileSystem& files, const std::string& path, std::uint64_t size) {
  auto file = files.Open(path, OpenMode::kRead);
  if (!file) return std::unexpected(file.error());
  const auto there = (*file)->Size();
  if (!there) return std::unexpected(there.error());
  std::string bytes(static_cast<std::size_t>(std::min(size, *there)), '\0');
  const auto read = (*file)->ReadAt(0, bytes);
  if (!read) return std::unexpected(read.error());
  bytes.resize(*read);
  return bytes;
}

class Recovery {
 public:
  Recovery(FileSystem& files, const std::string& directory, LogIndex index, Term term)
      : files_(files), directory_(directory), snapshot_index_(index), snapshot_term_(term) {}

  Result<LogRecovery> Run() {
    if (auto listed = ListSegments(); !listed) return std::unexpected(listed.error());
    if (segments_.empty()) {
      out_.last_index = snapshot_index_;
      out_.last_term = snapshot_term_;
      out_.hard_state = HardState{snapshot_term_, RaftId(), snapshot_index_};
      out_.recovered.hard_state = out_.hard_state;
      return std::move(out_);
    }
    if (auto chosen = ChooseStart(); !chosen) return std::unexpected(chosen.error());
    LogImage image(segments_.front().header);
    for (std::size_t i = 0; i < segments_.size(); ++i) {
      if (auto read = ReadSegment(i, image); !read) return std::unexpected(read.error());
    }
    return Finish(std::move(image));
  }

 private:
  /// Takes the names apart: segments in order, and what no start needs.
  Status ListSegments() {
    const auto listed = files_.List(directory_);
    if (!listed) return std::unexpected(listed.error());
    for (const DirectoryEntry& entry : *listed) {
      if (IsLogSegmentTemporary(entry.name)) out_.obsolete.push_back(entry.name);
      if (const auto number = ParseLogSegmentName(entry.name)) {
        segments_.push_back({*number, JoinPath(directory_, entry.name), {}});
      }
    }
    std::ranges::sort(segments_, {}, &SegmentFile::number);
    return {};
  }

  /// Drops the segments that the snapshot covers as a whole, or that lie before a new start of the
  /// log: a power cut may have kept some of those from being deleted, and not even in order.
  Status ChooseStart() {
    std::size_t start = segments_.size();
    while (start > 0) {
      SegmentFile& segment = segments_[--start];
      if (auto read = ReadHeader(segment); !read) return read;
      if (segment.header.is_reset || segment.header.last_index <= snapshot_index_) break;
      if (start == 0) {
        return Refuse(segment.path, "the log continues after entry " +
                                        std::to_string(segment.header.last_index.value()) +
                                        ", but the newest snapshot is of entry " +
                                        std::to_string(snapshot_index_.value()) +
                                        ": an older segment or a newer snapshot is missing");
      }
      if (segments_[start - 1].number + 1 != segment.number) {
        return Refuse(JoinPath(directory_, LogSegmentName(segment.number - 1)),
                      "this log segment is missing");
      }
    }
    for (std::size_t i = 0; i < start; ++i) {
      out_.obsolete.push_back(LogSegmentName(segments_[i].number));
    }
    segments_.erase(segments_.begin(), segments_.begin() + static_cast<std::ptrdiff_t>(start));
    return {};
  }

  Status ReadHeader(SegmentFile& segment) {
    const auto bytes = ReadPart(files_, segment.path, kFirstFrame);
    if (!bytes) return std::unexpected(bytes.error());
    auto header = DecodeSegmentHeader(segment.path, *bytes);
    if (!header) return std::unexpected(header.error());
    if (header->number != segment.number) {
      return Refuse(segment.path, "it is the log segment with number " +
                                      std::to_string(header->number) + " under another name");
    }
    segment.header = *header;
    return {};
  }

  Status ReadSegment(std::size_t i, LogImage& image) {
    const SegmentFile& segment = segments_[i];
    if (i > 0) {
      if (auto fits = CheckFollows(segments_[i - 1].header, segment, image); !fits) return fits;
    }
    const auto bytes = ReadPart(files_, segment.path, segment.header.bytes);
    if (!bytes) return std::unexpected(bytes.error());
    if (bytes->size() != segment.header.bytes) {
      return Refuse(segment.path, "it has " + std::to_string(bytes->size()) +
                                      " bytes, but was made with " +
                                      std::to_string(segment.header.bytes));
    }
    const bool is_newest = i + 1 == segments_.size();
    std::optional<std::uint64_t> expected_end;
    if (!is_newest) expected_end = segments_[i + 1].header.previous_end;
    const auto scan = ScanSegment(segment.path, *bytes, SegmentSeed(segment.header), expected_end);
    if (!scan) return std::unexpected(scan.error());
    if (is_newest && scan->is_sealed) {
      return Refuse(JoinPath(directory_, LogSegmentName(segment.number + 1)),
                    "this log segment is missing: the previous segment names it as its successor");
    }
    out_.end = scan->end;
    out_.garbage_end = scan->garbage_end;
    if (is_newest && !scan->frames.empty()) {
      const std::uint64_t begin = BlockWriter::BlockOf(scan->frames.back().header.synced_end);
      out_.tail = bytes->substr(static_cast<std::size_t>(begin),
                                static_cast<std::size_t>(scan->end - begin));
    }
    for (const ScannedFrame& frame : scan->frames) {
      auto entries = DecodeEntries(frame.body, frame.header.entry_count);
      const Status applied = entries ? image.Apply(frame.header, std::move(*entries))
                                     : Status(std::unexpected(entries.error()));
      if (!applied) {
        return Refuse(segment.path, "offset " + std::to_string(frame.header.offset) + ": " +
                                        applied.error().message);
      }
    }
    return {};
  }

  [[nodiscard]] static Status CheckFollows(const SegmentHeader& before, const SegmentFile& segment,
                                           const LogImage& image) {
    const SegmentHeader& header = segment.header;
    if (header.previous_checksum != SegmentSeed(before)) {
      return Refuse(segment.path, "the previous log segment belongs to another log");
    }
    if (header.last_index != image.last_index() || header.last_term != image.last_term() ||
        header.hard_state != image.hard_state()) {
      return Refuse(segment.path, "it does not continue the previous log segments");
    }
    return {};
  }

  Result<LogRecovery> Finish(LogImage image) {
    for (const SegmentFile& segment : segments_) {
      out_.segments.push_back({segment.number, segment.header.last_index});
    }
    const SegmentFile& newest = segments_.back();
    out_.active = newest.header;
    out_.last_index = image.last_index();
    out_.last_term = image.last_term();
    out_.hard_state = image.hard_state();
    auto remains = std::move(image).BehindSnapshot(snapshot_index_, snapshot_term_);
    if (!remains) return Refuse(newest.path, remains.error().message);
    out_.recovered = std::move(remains->recovered);
    out_.is_replaced = remains->is_replaced;
    return std::move(out_);
  }

  FileSystem& files_;
  const std::string& directory_;
  LogIndex snapshot_index_;
  Term snapshot_term_;
  std::vector<SegmentFile> segments_;
  LogRecovery out_;
};

}  // namespace

Result<LogRecovery> RecoverLog(FileSystem& files, const std::string& directory,
                               LogIndex snapshot_index, Term snapshot_term) {
  return Recovery(files, directory, snapshot_index, snapshot_term).Run();
}

}  // namespace almanac::consensus::raft
