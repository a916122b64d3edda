// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/copies/file_cursor.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/go/go_time.h"
#include "datanode/point_encoder.h"
#include "tsm/packed_index.h"

namespace almanac::supervisor::copies {

FileCursor::FileCursor(FileStreams& streams, KnownFile file, FileNumber number)
    : streams_(streams),
      file_(std::move(file)),
      number_(number),
      group_(streams.operation().group_times()) {}

Result<std::unique_ptr<FileCursor>> FileCursor::Open(FileStreams& streams, const KnownFile& file,
                                                     FileNumber number) {
  CHECK(!file.lacks_deletions());
  auto cursor = std::make_unique<FileCursor>(streams, file, number);
  if (Status opened = cursor->OpenIndex(); !opened) return cursor->AnnotateWithFile(opened.error());
  if (Status read = cursor->NextKey(); !read) return std::unexpected(read.error());
  return cursor;
}

std::unexpected<Error> FileCursor::AnnotateWithFile(const Error& error) const {
  return Annotate(error, streams_.operation().path().Directory() + tsm::FormatFileName(file_.name) +
                             " on data node " + streams_.node());
}

Status FileCursor::ChargeStream() {
  SharedState& shared = streams_.operation().shared;
  if (shared.memory.Add(charge_, shared.tuning.stream_bytes(), Need::kEssential)) {
    return {};
  }
  return Fail(ErrorCode::kExhausted, "too many files are being read; retry after a compaction");
}

Status FileCursor::OpenIndex() {
  SharedState& shared = streams_.operation().shared;
  const std::uint64_t offset = file_.index_offset;
  if (offset == 0) return tsm::Corrupt("a TSM file is truncated, or its footer is damaged");
  if (file_.deletions != nullptr) {
    const auto parsed = file_.deletions->Parsed(shared.memory);
    if (!parsed) return std::unexpected(parsed.error());
    tombstones_ = *parsed;
  }
  const auto form = file_.kept != nullptr ? file_.kept->form : KeptBytes::Form::kNothing;
  if (form == KeptBytes::Form::kWhole) {
    index_ = std::make_unique<tsm::IndexReader>(
        tsm::SectionReader(file_.kept->bytes.substr(offset)), offset);
    blocks_ = std::make_unique<tsm::SectionReader>(file_.kept->bytes.substr(0, offset));
    return tsm::ReadFileHeader(*blocks_);
  }
  if (Status charged = ChargeStream(); !charged) return charged;
  std::uint64_t from = 0;
  if (form == KeptBytes::Form::kPackedEnd) {
    packed_index_ = std::make_unique<tsm::PackedSource>(file_.kept->bytes);
    from = file_.kept->from;
  } else {
    auto stream = streams_.At(file_);
    if (!stream) return std::unexpected(stream.error());
    index_stream_ = std::move(*stream);
  }
  tsm::Source& source = packed_index_ != nullptr ? *packed_index_ : *index_stream_;
  index_ = std::make_unique<tsm::IndexReader>(
      tsm::SectionReader(source, file_.tsm_size - offset, shared.tuning.read_ahead_bytes()),
      offset);
  return tsm::Skip(source, offset - from);
}

Status FileCursor::OpenBlocks() {
  auto stream = streams_.At(file_);
  if (!stream) return std::unexpected(stream.error());
  block_stream_ = std::move(*stream);
  blocks_ = std::make_unique<tsm::SectionReader>(
      *block_stream_, file_.index_offset, streams_.operation().shared.tuning.read_ahead_bytes());
  return tsm::ReadFileHeader(*blocks_);
}

Status FileCursor::NextKey() {
  if (streams_.operation().client.stop().stop_requested()) {
    return Fail(ErrorCode::kClosed, "stopped");
  }
  while (next_ < earliest_.size()) {
    taken_ = decoded_.size();
    if (Status skipped = SkipBlock(); !skipped) return skipped;
  }
  taken_ = decoded_.size();
  next_ = 0;
  earliest_.clear();
  const Result<bool> has_next = index_->Next();
  if (!has_next) return AnnotateWithFile(has_next.error());
  has_key_ = *has_next;
  if (!has_key_) {
    streams_.Return(std::move(index_stream_));
    streams_.Return(std::move(block_stream_));
    return {};
  }
  if (tombstones_ != nullptr) deleted_ = tombstones_->Of(index_->key());
  for (const tsm::IndexEntry& entry : index_->entries()) earliest_.push_back(entry.times.first);
  for (std::size_t i = earliest_.size() - 1; i > 0; --i) {
    earliest_[i - 1] = std::min(earliest_[i - 1], earliest_[i]);
  }
  return {};
}

Status FileCursor::Seek(const ColumnName& wanted) {
  Status step;
  while (step && has_key_ && name() < wanted) step = NextKey();
  return step;
}

std::int64_t FileCursor::first_time() const {
  if (!has_decoded()) return earliest_[next_];
  const std::int64_t decoded = decoded_.times[taken_];
  return next_ < earliest_.size() ? std::min(decoded, earliest_[next_]) : decoded;
}

std::int64_t FileCursor::step_end() const {
  return has_decoded() ? decoded_.times.back() : next_entry().times.last;
}

const tsm::IndexEntry* FileCursor::self_contained_entry() const {
  if (has_decoded() || next_ == earliest_.size() || !deleted_.empty()) return nullptr;
  const tsm::IndexEntry& entry = next_entry();
  const bool is_overlapped =
      next_ + 1 < earliest_.size() && earliest_[next_ + 1] <= entry.times.last;
  return is_overlapped || !group_.Contains(entry.times) ? nullptr : &entry;
}

Result<const tsm::Block*> FileCursor::PeekBlock() {
  if (has_block_) return &block_;
  const tsm::IndexEntry& entry = next_entry();
  Status step = blocks_ == nullptr ? OpenBlocks() : Status();
  if (step) step = blocks_->Skip(entry.offset - (file_.index_offset - blocks_->remaining()));
  const Result<tsm::Block> block =
      step.and_then([&] { return blocks_->Take(entry.size); })
          .and_then([&](std::string_view bytes) { return index_->BlockOf(entry, bytes); });
  if (!block) return AnnotateWithFile(block.error());
  // Release the stream now, so that the cursor of the next file can reuse it. The next file of a
  // generation continues where this one ends, often within the same key.
  if (blocks_->remaining() == 0) streams_.Return(std::move(block_stream_));
  block_ = *block;
  has_block_ = true;
  return &block_;
}

void FileCursor::DropBlock() {
  has_block_ = false;
  ++next_;
}

// A block whose time range extends beyond the shard group is decoded anyway, because only its
// values show whether the file belongs to another shard.
Status FileCursor::SkipBlock() {
  if (!group_.Contains(next_entry().times)) return DecodeBlock();
  DropBlock();
  return {};
}

Status FileCursor::CheckBlocks() {
  while (next_ < earliest_.size()) {
    taken_ = decoded_.size();
    if (Status step = PeekBlock().and_then([&](auto) { return SkipBlock(); }); !step) return step;
  }
  return {};
}

void FileCursor::RemoveMisdated() {
  if (scratch_.empty() || group_.Contains({scratch_.times.front(), scratch_.times.back()})) return;
  const Operation& operation = streams_.operation();
  if (!std::ranges::contains(operation.shard.first_owners, streams_.node())) return;
  const bool is_early = scratch_.times.front() < group_.first;
  operation.progress.misdated = std::make_shared<const std::string>(
      "skipped points outside the shard's time on " + streams_.node() + ", such as " +
      datanode::DescribeKey(index_->key()) + " at " +
      FormatGoTime(WallTime{is_early ? scratch_.times.front() : scratch_.times.back()}));
  std::vector<tsm::TimeRange> outside;
  if (is_early) outside.push_back({.last = group_.first - 1});
  if (scratch_.times.back() > group_.last) outside.push_back({.first = group_.last + 1});
  scratch_.Remove(outside);
}

Status FileCursor::DecodeBlock() {
  const auto block = PeekBlock();
  if (!block) return std::unexpected(block.error());
  if (Status decoded = tsm::Decode(**block, &scratch_); !decoded)
    return AnnotateWithFile(decoded.error());
  DropBlock();
  scratch_.Remove(deleted_);
  RemoveMisdated();
  if (scratch_.empty()) return {};
  if (!group_.Contains({scratch_.times.front(), scratch_.times.back()})) {
    return AnnotateWithFile(
        Fail(ErrorCode::kInvalid,
             datanode::DescribeKey(index_->key()) +
                 " has points outside the time of the shard group, so this is a copy of "
                 "another shard")
            .error());
  }
  if (has_decoded() || std::ranges::adjacent_find(scratch_.times) != scratch_.times.end()) {
    if (decoded_.size() - taken_ > tsm::kBlockValuesMax ||
        decoded_.text.size() > tsm::kBlockBytesMax) {
      return AnnotateWithFile(
          Fail(ErrorCode::kExhausted, "too many of its blocks overlap; retry after a compaction")
              .error());
    }
    MergedValues merged;
    merged.Overlay(scratch_.type, {&decoded_, taken_, decoded_.size()},
                   {&scratch_, 0, scratch_.size()});
    scratch_ = std::move(merged.column);
  }
  std::swap(decoded_, scratch_);
  taken_ = 0;
  return {};
}

Status FileCursor::SkipBefore(std::int64_t time) {
  // Skip or decode every block that begins before `time`, so that no earlier value remains.
  while (next_ < earliest_.size() && earliest_[next_] < time) {
    Status step = next_entry().times.last < time ? SkipBlock() : DecodeBlock();
    if (!step) return step;
  }
  while (has_decoded() && decoded_.times[taken_] < time) ++taken_;
  return {};
}

Result<ValueSlice> FileCursor::Take(std::int64_t last) {
  while (next_ < earliest_.size() && earliest_[next_] <= last) {
    if (Status decoded = DecodeBlock(); !decoded) return std::unexpected(decoded.error());
  }
  const auto rest = std::span(decoded_.times).subspan(taken_);
  const auto count = static_cast<std::size_t>(std::ranges::upper_bound(rest, last) - rest.begin());
  const std::size_t begin = std::exchange(taken_, taken_ + count);
  return ValueSlice{&decoded_, begin, taken_, number_};
}

Status VisitKeys(FileStreams& streams, const KnownFile& file,
                 const std::function<Status(FileCursor&)>& visitor) {
  const auto opened = FileCursor::Open(streams, file);
  if (!opened) return std::unexpected(opened.error());
  FileCursor& cursor = **opened;
  Status step;
  while (step && cursor.has_key()) {
    step = visitor(cursor).and_then([&] { return cursor.NextKey(); });
  }
  return step;
}

}  // namespace almanac::supervisor::copies
