// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/copies/compared_copy.h"

#include <algorithm>

namespace almanac::supervisor::copies {
namespace {

/// A search is repeated when a compaction interferes with it, up to this many attempts in all.
constexpr int kSearchAttemptsMax = 8;

}  // namespace

Status ComparedCopy::Scan(ScanDepth depth, const FileFilter& is_needed,
                          std::optional<Digest> expected) {
  const Status guarded = has_scanned_ ? Status() : reader_.EnsureSafeToFlush();
  Result<KnownFiles> files =
      guarded.and_then([&] { return expected ? reader_.Recognize(*expected) : std::nullopt; })
          .and_then([&](std::optional<KnownFiles> recognized) {
            return recognized ? *std::move(recognized) : reader_.Scan(depth, is_needed);
          });
  const bool may_be_absent = side_ == Side::kDestination && (is_absent_ || !has_scanned_);
  has_scanned_ = true;
  is_absent_ = may_be_absent && !files && files.error().code == ErrorCode::kNotFound;
  if (!files && !is_absent_) return std::unexpected(files.error());
  files_ = std::move(files).value_or(KnownFiles());
  return {};
}

Status ComparedCopy::ScanAfterCompaction(const FileFilter& is_needed) {
  return reader_.ScanAfterCompaction(is_needed).transform(
      [this](KnownFiles files) { files_ = std::move(files); });
}

Result<bool> ComparedCopy::PrepareJoin(std::size_t first_joined, bool holds) {
  if (first_joined == files_.size()) return true;
  // Only an earlier task has read these files, or their streams would probably not find them.
  const auto is_needed = [first = files_[first_joined].name, holds](const KnownFile& file) {
    if (file.lacks_deletions()) return true;
    if (file.name < first || file.kept == nullptr) return file.name >= first;
    return holds && file.may_be_gone && file.kept->form != KeptBytes::Form::kWhole;
  };
  if (std::ranges::any_of(files_, is_needed)) {
    return Scan(ScanDepth::kAny, is_needed).transform([] { return false; });
  }
  FileStreams& streams = reader_.streams();
  const Status held = holds ? streams.Hold(std::span(files_).subspan(first_joined)) : Status();
  if (held) return true;
  streams.CloseIdle();
  if (!streams.TakeFileGoneFlag()) return std::unexpected(held.error());
  return ScanAfterCompaction().transform([] { return false; });
}

FileNumber ComparedCopy::NumberOf(const KnownFile& file) {
  const auto [entry, is_new] =
      numbers_.try_emplace({file.name, file.tsm_digest}, static_cast<FileNumber>(names_.size()));
  if (is_new) names_.push_back(file.name);
  return entry->second;
}

Result<FileCursors> ComparedCopy::OpenJoin(std::size_t first_joined) {
  joined_.clear();
  unjoined_.clear();
  cursors_.clear();
  reader_.streams().EndHold();
  FileCursors cursors;
  for (std::size_t i = 0; i < files_.size(); ++i) {
    const FileNumber number = NumberOf(files_[i]);
    (i < first_joined ? unjoined_ : joined_).insert(number);
    if (i < first_joined) continue;
    auto cursor = FileCursor::Open(reader_.streams(), files_[i], number);
    if (!cursor) return std::unexpected(cursor.error());
    cursors.push_back(std::move(*cursor));
  }
  return cursors;
}

void ComparedCopy::BeginBatch() { consulted_ = joined_; }

Status ComparedCopy::LookUpInFile(const ValueBatch& batch, Values values, const KnownFile& file) {
  const FileNumber number = NumberOf(file);
  std::unique_ptr<FileCursor>& cursor = cursors_[number];
  for (ValueBatch::Value& value : values) {
    const bool has_later_file = value.file[side_] != 0 && names_[value.file[side_]] > file.name;
    if (has_later_file || (unjoined_.contains(number) && (value.is_stale || value.is_settled()))) {
      continue;
    }
    if (cursor == nullptr) {
      auto opened = FileCursor::Open(reader_.streams(), file, number);
      if (!opened) return std::unexpected(opened.error());
      cursor = std::move(*opened);
    }
    const ColumnName& name = batch.NameOf(value);
    if (Status moved = cursor->Seek(name); !moved) return moved;
    if (!cursor->has_key()) break;
    if (cursor->name() != name) continue;
    const Result<ValueSlice> found =
        cursor->SkipBefore(value.time).and_then([&] { return cursor->Take(value.time); });
    if (!found) return std::unexpected(found.error());
    if (found->empty()) continue;
    if (on_found) on_found(value, *found);
    value.file[side_] = number;
    value.is_same[side_] =
        found->is_text() ? found->text() == batch.TextOf(value) : found->bits() == value.bits;
    if (value.side == side_ && !value.is_same[side_]) value.is_stale = true;
  }
  return {};
}

Result<std::optional<tsm::FileName>> ComparedCopy::MarkDeletedValues(const ValueBatch& batch,
                                                                     Values values) {
  std::map<FileNumber, const KnownFile*> current;
  for (const KnownFile& file : files_) current[NumberOf(file)] = &file;
  std::erase_if(cursors_, [&](const auto& entry) { return !current.contains(entry.first); });
  std::optional<tsm::FileName> doubted;
  for (const ValueBatch::Value& value : values) {
    const auto found = current.find(value.file[side_]);
    if (found == current.end() || value.is_stale || value.is_settled()) continue;
    const KnownFile& file = *found->second;
    if (file.may_be_gone) doubted = std::min(doubted.value_or(file.name), file.name);
  }
  if (doubted) return doubted;
  for (ValueBatch::Value& value : values) {
    if (value.file[side_] == 0) continue;
    if (const auto found = current.find(value.file[side_]); found != current.end()) {
      const KnownFile& file = *found->second;
      if (file.deletions == nullptr) continue;
      const auto tombstones = file.deletions->Parsed(operation_.shared.memory);
      if (!tombstones) return std::unexpected(tombstones.error());
      if (!(*tombstones)->Covers(batch.NameOf(value).key, value.time)) continue;
    }
    // The delete may not have reached the other copy yet.
    value.file[side_] = 0;
    value.is_same[side_] = false;
    value.is_stale = true;
  }
  return std::nullopt;
}

Status ComparedCopy::SearchFiles(const ValueBatch& batch, Values values, bool includes_unjoined) {
  bool is_file_gone = false;
  std::optional<tsm::FileName> doubted;
  const auto is_needed = [&doubted](const KnownFile& file) {
    return file.lacks_deletions() || (file.may_be_gone && doubted && file.name >= *doubted);
  };
  for (int attempt = 0; attempt < kSearchAttemptsMax; ++attempt) {
    Status step;
    // A full scan of a large copy takes minutes, so it is the last resort.
    if (attempt == kSearchAttemptsMax - 1) {
      const Rereading rereading(operation_.progress);
      step = Scan(ScanDepth::kWhole, is_needed);
    } else if (is_file_gone) {
      step = ScanAfterCompaction(is_needed);
    } else if (attempt > 0 || !includes_unjoined) {
      step = Scan(ScanDepth::kAny, is_needed);
    }
    // Search the newest file first, so that an older one is read only for values not found yet.
    for (auto file = files_.rbegin(); step && file != files_.rend(); ++file) {
      const FileNumber number = NumberOf(*file);
      if (consulted_.contains(number) || (!includes_unjoined && unjoined_.contains(number)))
        continue;
      step = LookUpInFile(batch, values, *file);
      if (step) {
        consulted_.insert(number);
      } else {
        cursors_.erase(number);
      }
    }
    is_file_gone = !step && reader_.streams().TakeFileGoneFlag();
    if (is_file_gone) continue;
    const auto marked = step.and_then([&] { return MarkDeletedValues(batch, values); });
    if (!marked) return std::unexpected(marked.error());
    doubted = *marked;
    if (!doubted) return {};
  }
  return Fail(ErrorCode::kUnavailable,
              "data node " + reader_.node() + " keeps compacting the shard");
}

Status ComparedCopy::RecheckValues(const ValueBatch& batch, Values values) {
  return SearchFiles(batch, values, /*includes_unjoined=*/false);
}

Status ComparedCopy::SearchUnjoinedFiles(const ValueBatch& batch, Values values) {
  return unjoined_.empty() ? Status() : SearchFiles(batch, values, /*includes_unjoined=*/true);
}

}  // namespace almanac::supervisor::copies
