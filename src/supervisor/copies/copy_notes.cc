// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/copies/copy_notes.h"

#include <algorithm>

namespace almanac::supervisor::copies {
namespace {

/// A note takes about 1 KB. At the limit, the older half is dropped.
constexpr std::size_t kNotesMax = 16'384;
constexpr std::size_t kNotedTombstoneBytesMax = 16 << 20;

}  // namespace

CopyNotes::Note& CopyNotes::Use(const CopyKey& copy) {
  if (notes_.size() >= kNotesMax) {
    for (auto at = notes_.begin(); at != notes_.end();) {
      const bool is_old = at->second.used + kNotesMax / 2 < uses_;
      if (is_old) DropTombstones(at->second);
      at = is_old ? notes_.erase(at) : std::next(at);
    }
  }
  Note& note = notes_[copy];
  note.used = ++uses_;
  return note;
}

void CopyNotes::DropTombstones(Note& note) {
  for (const std::string& file : note.tombstones) tombstone_bytes_ -= file.size();
  note.tombstones.clear();
}

LastScan CopyNotes::LastScanOf(const CopyKey& copy) {
  const std::lock_guard lock(mutex_);
  return Use(copy).scan;
}

void CopyNotes::SetLastScan(const CopyKey& copy, LastScan scan) {
  for (KnownFile& file : scan.files) {
    file.kept = nullptr;
    file.deletions = nullptr;
  }
  const std::lock_guard lock(mutex_);
  Use(copy).scan = std::move(scan);
}

std::vector<std::string> CopyNotes::TombstonesOf(const CopyKey& copy) {
  const std::lock_guard lock(mutex_);
  return Use(copy).tombstones;
}

void CopyNotes::AddTombstones(const CopyKey& copy, const std::string& file) {
  const std::lock_guard lock(mutex_);
  Note& note = Use(copy);
  if (file.size() > kNotedTombstoneBytesMax || std::ranges::contains(note.tombstones, file)) {
    return;
  }
  while (tombstone_bytes_ + file.size() > kNotedTombstoneBytesMax) {
    const auto oldest = std::ranges::min_element(notes_, {}, [](const auto& entry) {
      return std::pair(entry.second.tombstones.empty(), entry.second.used);
    });
    DropTombstones(oldest->second);
  }
  note.tombstones.push_back(file);
  tombstone_bytes_ += file.size();
}

void CopyNotes::Forget(const CopyKey& copy) {
  const std::lock_guard lock(mutex_);
  DropTombstones(Use(copy));
  notes_.erase(copy);
}

}  // namespace almanac::supervisor::copies
