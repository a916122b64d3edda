// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "consensus/raft/log/segmented_log.h"

#include <algorithm>
#include <mutex>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "consensus/state_files.h"

namespace almanac::consensus::raft {
namespace {

/// A frame takes entries up to this, and at least one.
constexpr std::uint64_t kFrameBytesAim = kFrameBytesMax / 2;

std::uint64_t RoundUp(std::uint64_t n, std::uint64_t unit) { return (n + unit - 1) / unit * unit; }

}  // namespace

/// What removals in the background share with the log: whether it still is.
struct SegmentedLog::Removals {
  std::mutex mutex;
  bool is_disowned = false;
};

SegmentedLog::SegmentedLog(FileSystem& files, std::string directory,
                           const SegmentedLogOptions& options)
    : files_(files),
      directory_(std::move(directory)),
      options_(options),
      spare_(files, directory_, options.background),
      removals_(std::make_shared<Removals>()) {
  CHECK(options.segment_bytes <= kSegmentBytesMax && options.segment_bytes % kBlockBytes == 0);
}

SegmentedLog::~SegmentedLog() {
  // After a wipe, the same names may soon be those of another log.
  const std::lock_guard lock(removals_->mutex);
  removals_->is_disowned = true;
}

Result<OpenedLog> SegmentedLog::Open(FileSystem& files, std::string directory,
                                     const SegmentedLogOptions& options, LogIndex snapshot_index,
                                     Term snapshot_term) {
  auto recovery = RecoverLog(files, directory, snapshot_index, snapshot_term);
  if (!recovery) return std::unexpected(recovery.error());
  OpenedLog out;
  out.log.reset(new SegmentedLog(files, std::move(directory), options));
  if (auto adopted = out.log->Adopt(*recovery, snapshot_index, snapshot_term); !adopted) {
    return std::unexpected(adopted.error());
  }
  out.recovered = std::move(recovery->recovered);
  return out;
}

Status SegmentedLog::Adopt(LogRecovery& recovery, LogIndex snapshot_index, Term snapshot_term) {
  last_index_ = recovery.last_index;
  last_term_ = recovery.last_term;
  hard_state_ = recovery.hard_state;
  compacted_ = snapshot_index;
  segments_ = recovery.segments;
  // First, so that a full disk gets back what is not needed; and here, not in the background, which
  // might come to it only when a new temporary has the name of an old one.
  for (const std::string& name : recovery.obsolete) {
    static_cast<void>(files_.RemoveFile(JoinPath(directory_, name)));
  }
  if (segments_.empty()) return StartSegment(HeaderOfNow(), 0);
  if (auto opened = ReopenActive(recovery); !opened) return opened;
  if (recovery.is_replaced) {
    log::Warn("log replaced by a newer snapshot", {{"directory", directory_},
                                                   {"log_last_index", last_index_.value()},
                                                   {"snapshot_index", snapshot_index.value()}});
    const Status begun = ResetNow(snapshot_index, snapshot_term, recovery.recovered.hard_state);
    if (begun || begun.error().code != ErrorCode::kExhausted) return begun;
    return Annotate(begun.error(), "no data is lost, but the new log needs " +
                                       std::to_string(options_.segment_bytes) + " bytes in " +
                                       directory_ + "; free disk space and restart");
  }
  for (const StoredEntry& entry : recovery.recovered.entries) {
    const EntryView view{entry.index, entry.term, entry.type, entry.data, entry.context};
    Remember({.entries = {&view, 1}, .hard_state = {}, .must_sync = true});
  }
  return {};
}

Status SegmentedLog::ReopenActive(const LogRecovery& recovery) {
  const std::string path = JoinPath(directory_, LogSegmentName(recovery.active.number));
  auto file = files_.Open(path, OpenMode::kBlocks);
  if (!file) return std::unexpected(file.error());
  if (recovery.garbage_end > recovery.end) {
    log::Warn(
        "Truncated an incomplete write at the end of the log",
        {{"file", path}, {"offset", recovery.end}, {"bytes", recovery.garbage_end - recovery.end}});
  }
  // What was read will be answered for as durable from now on, and may be in the system's memory
  // only: the last process ended between write and sync, or because of a sync that failed. After
  // the latter the system calls the bytes clean and would not write them: so they are written anew.
  auto active = ActiveSegment::Reopen(std::move(*file), recovery.active, recovery.tail,
                                      recovery.end - recovery.tail.size(), recovery.garbage_end);
  if (!active) return std::unexpected(active.error());
  active_ = std::move(*active);
  return files_.SyncDirectory(directory_);
}

void SegmentedLog::Write(const LogWrite& write, std::function<void(Status)> done) {
  done(WriteNow(write));
}

Status SegmentedLog::WriteNow(const LogWrite& write) {
  if (broken_) return std::unexpected(*broken_);
  for (std::size_t i = 1; i < write.entries.size(); ++i) {
    CHECK(write.entries[i].index == write.entries[i - 1].index.Next(), "entries have a gap");
  }
  if (!write.entries.empty()) {
    const LogIndex first = write.entries.front().index;
    CHECK(first > compacted_ && first <= last_index_.Next(), "the first entry is outside the log");
  }
  if (!write.entries.empty() || write.hard_state) {
    if (auto written = WriteFrames(write); !written) return written;
  }
  if (write.must_sync && active_->has_unsynced()) {
    if (auto synced = Guard(active_->Sync()); !synced) return synced;
  }
  PrepareNextSegment();
  return {};
}

void SegmentedLog::PrepareNextSegment() {
  // Begun where a quarter is used, and whole by 11/12.
  const SegmentHeader& header = active_->header();
  const std::uint64_t begin = header.bytes / 4;
  if (active_->end() <= begin) return;
  spare_.Prepare(header.number + 1, options_.segment_bytes, (active_->end() - begin) * 3 / 2);
}

Status SegmentedLog::WriteFrames(const LogWrite& write) {
  // One frame as a rule. The parts of a huge write become durable together as well; if one of them
  // fails, those before it are overwritten when the write is tried again.
  LogWrite rest = write;
  do {
    LogWrite part = rest;
    std::size_t count = 0;
    for (std::uint64_t bytes = 0; count < rest.entries.size(); ++count) {
      bytes += EntryBytes(rest.entries[count]);
      if (count > 0 && bytes > kFrameBytesAim) break;
    }
    part.entries = rest.entries.first(count);
    rest.entries = rest.entries.subspan(count);
    if (!rest.entries.empty()) part.hard_state.reset();
    part.must_sync = write.must_sync && rest.entries.empty();
    if (auto written = WriteFrame(part); !written) return written;
    Remember(part);
  } while (!rest.entries.empty());
  return {};
}

Status SegmentedLog::WriteFrame(const LogWrite& write) {
  const std::uint64_t frame_bytes = FrameBytes(write);
  if (frame_bytes > kFrameBytesMax) {
    return Guard(Fail(ErrorCode::kInvalid, "an entry of " + std::to_string(frame_bytes) +
                                               " bytes exceeds the log's entry size limit"));
  }
  if (!active_->Fits(frame_bytes)) {
    if (auto started = StartSegment(HeaderOfNow(), frame_bytes); !started) return started;
  }
  return Guard(active_->Append(write, write.must_sync ? Durability::kNow : Durability::kLater));
}

SegmentHeader SegmentedLog::HeaderOfNow() const {
  SegmentHeader header;
  header.last_index = last_index_;
  header.last_term = last_term_;
  header.hard_state = hard_state_;
  return header;
}

Status SegmentedLog::StartSegment(SegmentHeader header, std::uint64_t frame_bytes) {
  const std::uint64_t needed = kFirstFrame + frame_bytes + kSealBytes;
  header.number = segments_.empty() ? 1 : segments_.back().number + 1;
  // An oversized segment has room for the writes that follow while the next one is prepared.
  header.bytes = needed <= options_.segment_bytes
                     ? options_.segment_bytes
                     : RoundUp(needed + options_.segment_bytes / 32, kBlockBytes);
  header.nonce = options_.nonce;
  if (active_ != nullptr) {
    header.previous_end = active_->end();
    header.previous_checksum = active_->seed();
    // Only the newest segment may end in something torn.
    if (active_->has_unsynced()) {
      if (auto synced = Guard(active_->Sync()); !synced) return synced;
    }
  }
  auto spare = spare_.Take(header.number, header.bytes);
  if (!spare) return Guard(std::unexpected(spare.error()));
  auto file = PublishSegment(header, std::move(*spare));
  if (!file) return std::unexpected(file.error());
  if (active_ != nullptr) {
    if (auto sealed = Guard(active_->Seal()); !sealed) return sealed;
  }
  active_ = std::make_unique<ActiveSegment>(std::move(*file), header);
  segments_.push_back({header.number, header.last_index});
  return {};
}

Result<std::unique_ptr<File>> SegmentedLog::PublishSegment(const SegmentHeader& header,
                                                           std::unique_ptr<File> file) {
  const std::string temporary = file->path();
  const std::string path = JoinPath(directory_, LogSegmentName(header.number));
  Status status = file->WriteAt(0, EncodeSegmentHeader(header));
  if (status) status = file->Sync();
  if (status) status = files_.Rename(temporary, path);
  if (!status) {
    // Nothing refers to the file yet, so not even a failed sync has done harm.
    static_cast<void>(files_.RemoveFile(temporary));
    return std::unexpected(Guard(status).error());
  }
  Status synced = files_.SyncDirectory(directory_);
  if (!synced && synced.error().code == ErrorCode::kExhausted) {
    synced = Fail(ErrorCode::kInternal, synced.error().message);
  }
  if (!synced) return std::unexpected(Guard(synced).error());
  // Under its own name, for the messages of later errors.
  file.reset();
  auto renamed = files_.Open(path, OpenMode::kBlocks);
  if (renamed) return renamed;
  return std::unexpected(Guard(Fail(ErrorCode::kInternal, renamed.error().message)).error());
}

void SegmentedLog::Remember(const LogWrite& write) {
  if (!write.entries.empty()) {
    const LogIndex first = write.entries.front().index;
    while (compacted_.value() + entry_bytes_.size() >= first.value()) {
      live_bytes_ -= entry_bytes_.back();
      entry_bytes_.pop_back();
    }
    for (const EntryView& entry : write.entries) {
      entry_bytes_.push_back(static_cast<std::uint32_t>(EntryBytes(entry)));
      live_bytes_ += entry_bytes_.back();
    }
    last_index_ = write.entries.back().index;
    last_term_ = write.entries.back().term;
  }
  if (write.hard_state) hard_state_ = *write.hard_state;
}

void SegmentedLog::Forget(LogIndex index) {
  while (compacted_ < index && !entry_bytes_.empty()) {
    live_bytes_ -= entry_bytes_.front();
    entry_bytes_.pop_front();
    compacted_ = compacted_.Next();
  }
  compacted_ = std::max(compacted_, index);
}

void SegmentedLog::Compact(LogIndex index) {
  if (broken_) return;
  CHECK(index <= last_index_, "compaction beyond the end of the log");
  Forget(index);
  std::size_t count = 0;
  while (count + 1 < segments_.size() && segments_[count + 1].last_index <= index) ++count;
  DropSegments(count);
}

void SegmentedLog::DropSegments(std::size_t count) {
  std::vector<std::string> names;
  for (; count > 0; --count) {
    const std::uint64_t number = segments_.front().number;
    if (!spare_.Keep(number)) names.push_back(LogSegmentName(number));
    segments_.pop_front();
  }
  RemoveFiles(std::move(names));
}

void SegmentedLog::RemoveFiles(std::vector<std::string> names) {
  if (names.empty()) return;
  // Failures are left to the next start, which finds the files obsolete again. Durability matters
  // as little: what comes back after a power cut is recognised.
  const auto remove = [&files = files_, directory = directory_, names = std::move(names),
                       shared = removals_] {
    const std::lock_guard lock(shared->mutex);
    if (shared->is_disowned) return;
    for (const std::string& name : names) {
      static_cast<void>(files.RemoveFile(JoinPath(directory, name)));
    }
  };
  if (!options_.background || !options_.background(remove)) remove();
}

void SegmentedLog::Reset(LogIndex index, Term term, const HardState& hard_state,
                         std::function<void(Status)> done) {
  done(broken_ ? Status(std::unexpected(*broken_)) : ResetNow(index, term, hard_state));
}

Status SegmentedLog::ResetNow(LogIndex index, Term term, const HardState& hard_state) {
  if (index == last_index_ && term == last_term_ && index == compacted_) {
    // As at the first start of a member: the log begins there already, and needs no new segment.
    return WriteNow({.entries = {}, .hard_state = hard_state, .must_sync = true});
  }
  SegmentHeader header;
  header.is_reset = true;
  header.last_index = index;
  header.last_term = term;
  header.hard_state = hard_state;
  if (auto started = StartSegment(header, 0); !started) {
    // What is replaced may be what fills the disk. The snapshot covers it: the next try has its
    // room.
    if (started.error().code == ErrorCode::kExhausted) Compact(std::min(index, last_index_));
    return started;
  }
  entry_bytes_.clear();
  live_bytes_ = 0;
  compacted_ = last_index_ = index;
  last_term_ = term;
  hard_state_ = hard_state;
  DropSegments(segments_.size() - 1);
  return {};
}

Status SegmentedLog::Guard(Status status) {
  if (!status && status.error().code != ErrorCode::kExhausted) {
    broken_ = status.error();
    log::Failure("the log is no longer writable", {{"reason", broken_->message}});
  }
  return status;
}

}  // namespace almanac::consensus::raft
