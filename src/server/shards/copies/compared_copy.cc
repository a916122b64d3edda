// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/copies/compared_copy.h"

#include <algorithm>

namespace almanac::server::copies {
namespace {

/// A search is repeated when a compaction interferes with it, up to this many attempts in all.
constexpr int kSearchAttemptsMax = 4;

}  // namespace

Status ComparedCopy::Scan(Evidence evidence, const FileFilter& is_needed,
                          std::optional<Digest> expected) {
  const Status guarded = has_scanned_ ? Status() : reader_.EnsureSafeToFlush();
  Result<KnownFiles> files =
      guarded.and_then([&] { return expected ? reader_.Recognize(*expected) : std::nullopt; })
          .and_then([&](std::optional<KnownFiles> recognized) {
            return recognized ? *std::move(recognized) : reader_.Scan(evidence, is_needed);
          });
  const bool may_be_absent = side_ == Side::kDestination && (is_absent_ || !has_scanned_);
  has_scanned_ = true;
  is_absent_ = may_be_absent && !files && files.error().code == ErrorCode::kNotFound;
  if (!files && !is_absent_) return tl::unexpected(files.error());
  files_ = std::move(files).value_or(KnownFiles());
  return {};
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
  FileCursors cursors;
  for (std::size_t i = 0; i < files_.size(); ++i) {
    const FileNumber number = NumberOf(files_[i]);
    (i < first_joined ? unjoined_ : joined_).insert(number);
    if (i < first_joined) continue;
    auto cursor = FileCursor::Open(reader_.streams(), files_[i], number);
    if (!cursor) return tl::unexpected(cursor.error());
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
      if (!opened) return tl::unexpected(opened.error());
      cursor = std::move(*opened);
    }
    const ColumnName& name = batch.NameOf(value);
    if (Status moved = cursor->Seek(name); !moved) return moved;
    if (!cursor->has_key()) break;
    if (cursor->name() != name) continue;
    const Result<ValueSlice> found =
        cursor->SkipBefore(value.time).and_then([&] { return cursor->Take(value.time); });
    if (!found) return tl::unexpected(found.error());
    if (found->empty()) continue;
    value.file[side_] = number;
    value.is_same[side_] =
        found->is_text() ? found->text() == batch.TextOf(value) : found->bits() == value.bits;
    if (value.side == side_ && !value.is_same[side_]) value.is_stale = true;
  }
  return {};
}

Result<bool> ComparedCopy::MarkDeletedValues(const ValueBatch& batch, Values values) {
  std::map<FileNumber, const KnownFile*> current;
  for (const KnownFile& file : files_) current[NumberOf(file)] = &file;
  std::erase_if(cursors_, [&](const auto& entry) { return !current.contains(entry.first); });
  for (ValueBatch::Value& value : values) {
    if (value.file[side_] == 0) continue;
    if (const auto found = current.find(value.file[side_]); found != current.end()) {
      const KnownFile& file = *found->second;
      if (file.may_be_gone && !value.is_stale && !value.is_settled()) return false;
      if (file.deletions == nullptr) continue;
      const auto tombstones = file.deletions->Parsed(operation_.shared.memory);
      if (!tombstones) return tl::unexpected(tombstones.error());
      if (!(*tombstones)->Covers(batch.NameOf(value).key, value.time)) continue;
    }
    // The delete may not have reached the other copy yet.
    value.file[side_] = 0;
    value.is_same[side_] = false;
    value.is_stale = true;
  }
  return true;
}

Status ComparedCopy::SearchFiles(const ValueBatch& batch, Values values, bool includes_unjoined) {
  bool is_file_gone = false;
  for (int attempt = 0; attempt < kSearchAttemptsMax; ++attempt) {
    Status step;
    // A full scan of a large copy takes minutes, so first ask only for the doubtful files.
    const bool is_full = is_file_gone || attempt == kSearchAttemptsMax - 1;
    if (attempt > 0 || !includes_unjoined) {
      step = Scan(is_full ? Evidence::kWhole : Evidence::kAny, [attempt](const KnownFile& file) {
        return file.lacks_deletions() || (attempt > 0 && file.may_be_gone);
      });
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
    const Result<bool> is_certain = step.and_then([&] { return MarkDeletedValues(batch, values); });
    if (!is_certain) return tl::unexpected(is_certain.error());
    if (*is_certain) return {};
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

}  // namespace almanac::server::copies
