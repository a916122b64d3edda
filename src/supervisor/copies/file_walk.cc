// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/copies/file_walk.h"

#include <algorithm>
#include <cstring>
#include <limits>

#include "supervisor/copies/incremental_scan.h"
#include "tsm/copy_digest.h"
#include "tsm/file_reader.h"
#include "tsm/packed_index.h"

namespace almanac::supervisor::copies {
namespace {

/// The longest key with its header, which precedes the entry that marks the index.
constexpr std::size_t kIndexLeadBytes = (64 << 10) + 64;

/// The times that a stream shows as `rounded_ns`.
tsm::TimeRange TimesShownAs(std::int64_t rounded_ns) {
  constexpr std::int64_t kHalfSecond = 500'000'000;
  constexpr std::int64_t kLimit = std::numeric_limits<std::int64_t>::max() - 2 * kHalfSecond;
  const std::int64_t time = std::clamp(rounded_ns, -kLimit, kLimit);
  return {time - kHalfSecond, time + kHalfSecond - 1};
}

}  // namespace

Status FileWalk::Open(datanode::StreamOptions options) {
  options.on_lone_tombstone = [this](datanode::ShardFile file) {
    return KeepDeletions(std::move(file.tombstones))
        .transform([&](std::shared_ptr<TombstoneFile> kept) {
          lone_deletions_.emplace_back(file.name, std::move(kept));
        });
  };
  auto stream = FileStream::Open(operation_, node_, std::move(options));
  if (!stream) return std::unexpected(stream.error());
  stream_ = std::move(*stream);
  return {};
}

Result<const datanode::ShardFile*> FileWalk::Next() {
  const auto next = stream_->Next();
  if (!next) return std::unexpected(next.error());
  if (file_ = *next; file_ == nullptr) return nullptr;
  passed_.emplace_back(file_->modified_ns, file_->size);
  if (!file_->tombstones.empty()) {
    operation_.shared.notes.AddTombstones({node_, operation_.shard.id}, file_->tombstones);
  }
  return file_;
}

Result<std::shared_ptr<TombstoneFile>> FileWalk::KeepDeletions(std::string file) const {
  if (file.empty()) return nullptr;
  operation_.shared.notes.AddTombstones({node_, operation_.shard.id}, file);
  for (const KnownFile& other : known_) {
    if (other.deletions != nullptr && other.deletions->file() == file) return other.deletions;
  }
  auto kept = TombstoneFile::Keep(std::move(file), operation_.shared.memory);
  if (kept) return kept;
  return Annotate(kept.error(), operation_.path().Directory() + " on data node " + node_);
}

bool FileWalk::IsCostlyToReach() const {
  // A stream for this file would first send the earlier files that are not older.
  std::uint64_t skipped = 0;
  for (const auto& [modified_ns, size] : std::span(passed_).first(passed_.size() - 1)) {
    if (modified_ns >= file_->modified_ns) skipped += size;
  }
  return file_->size <= skipped;
}

bool FileWalk::ReserveWhole(KeptBytes& kept) const {
  const Tuning& tuning = operation_.shared.tuning;
  // The new files of a busy copy are read several times, by the join and by the rechecks.
  const bool is_new = stream_->since() != kSinceAlways;
  if (file_->size >= tuning.large_bytes && !is_new && !IsCostlyToReach()) return false;
  const Need need = file_->size < tuning.tiny_bytes() ? Need::kBatch : Need::kWholeFile;
  if (!operation_.shared.memory.Add(kept.charge, file_->size, need)) return false;
  if (kept.pages.Map(file_->size)) return true;
  kept.charge.Release();
  return false;
}

void FileWalk::KeepIndex(KeptBytes& kept, std::string_view window, std::size_t fresh,
                         std::uint64_t end) {
  std::string_view added = window.substr(window.size() - fresh);
  if (kept.form == KeptBytes::Form::kNothing) {
    const std::size_t mark = tsm::FindFirstIndexEntry(window, operation_.group_times());
    if (mark == std::string_view::npos) return;
    added = window.substr(mark - std::min(mark, kIndexLeadBytes));
    kept.from = end - added.size();
    kept.form = KeptBytes::Form::kPackedEnd;
    const std::uint64_t packed_max = 2 * (file_->size - kept.from) + kIndexLeadBytes;
    seeks_index_ =
        kept.pages.Map(std::min<std::uint64_t>(packed_max, operation_.shared.tuning.shared_bytes))
            .has_value();
  }
  const std::string packed = tsm::Pack(added);
  const std::span<char> pages = kept.pages.bytes();
  seeks_index_ = seeks_index_ && kept.bytes.size() + packed.size() <= pages.size() &&
                 operation_.shared.memory.Add(kept.charge, packed.size(), Need::kIndex);
  if (!seeks_index_) return;
  std::ranges::copy(packed, pages.data() + kept.bytes.size());
  kept.bytes = {pages.data(), kept.bytes.size() + packed.size()};
}

Status FileWalk::ReadBytes(KnownFile& file, KeptBytes* kept, const tsm::Sink& relay) {
  const bool is_whole = kept != nullptr && ReserveWhole(*kept);
  seeks_index_ = kept != nullptr && !is_whole;
  const std::size_t chunk = operation_.shared.tuning.chunk_bytes;
  const std::size_t lead = std::min(chunk, kIndexLeadBytes);
  if (!is_whole) window_.resize(lead + chunk);
  char* const buffer = is_whole ? kept->pages.bytes().data() : window_.data();
  std::size_t filled = 0;
  tsm::FileDigest digest;
  for (std::uint64_t at = 0; at < file.tsm_size; at += chunk) {
    if (!is_whole && filled > lead) {
      std::memmove(buffer, buffer + filled - lead, lead);
      filled = lead;
    }
    const std::size_t fresh = std::min<std::uint64_t>(chunk, file.tsm_size - at);
    const std::string_view piece(buffer + filled, fresh);
    Status step = tsm::ReadExactly(*stream_, {buffer + filled, fresh});
    if (step && relay) step = relay(piece);
    if (!step) return step;
    digest.Add(piece);
    filled += fresh;
    if (kept != nullptr && seeks_index_) KeepIndex(*kept, {buffer, filled}, fresh, at + fresh);
  }
  const std::string_view end(buffer, filled);
  file.tsm_digest = digest.Finish();
  file.index_offset =
      tsm::ParseFooter(end.substr(filled - std::min(filled, tsm::kFooterBytes)), file.tsm_size)
          .value_or(0);
  if (is_whole) {
    kept->form = KeptBytes::Form::kWhole;
    kept->bytes = end;
  } else if (kept != nullptr && (!seeks_index_ || kept->from > file.index_offset)) {
    kept->form = KeptBytes::Form::kNothing;
    kept->bytes = {};
    kept->pages.Unmap();
    kept->charge.Release();
  }
  return {};
}

Result<KnownFile> FileWalk::Read(bool keeps, const tsm::Sink& relay) {
  KnownFile file{file_->name, file_->size};
  file.modified = TimesShownAs(file_->modified_ns);
  const KnownFile* before = FindFile(known_, file.name);
  const bool is_kept = before != nullptr && before->kept != nullptr &&
                       before->tsm_size == file.tsm_size &&
                       before->modified.Overlaps(file.modified) &&
                       (before->kept->form == KeptBytes::Form::kWhole || !IsCostlyToReach());
  const auto kept = keeps && !is_kept ? std::make_shared<KeptBytes>() : nullptr;
  if (Status read = ReadBytes(file, kept.get(), relay); !read) return std::unexpected(read.error());
  auto deletions = KeepDeletions(std::move(file_->tombstones));
  if (!deletions) return std::unexpected(deletions.error());
  file.SetDeletions(std::move(*deletions));
  if (before != nullptr && before->tsm_digest == file.tsm_digest) file.kept = before->kept;
  if (kept != nullptr && kept->form == KeptBytes::Form::kWhole && before != nullptr)
    file.kept = kept;
  operation_.task.Attach(file);
  if (file.kept == nullptr && keeps) file.kept = is_kept ? std::make_shared<KeptBytes>() : kept;
  return file;
}

}  // namespace almanac::supervisor::copies
