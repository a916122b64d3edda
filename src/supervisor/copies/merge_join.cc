// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/copies/merge_join.h"

#include <algorithm>
#include <optional>

namespace almanac::supervisor::copies {
namespace {

constexpr std::int64_t kLastTime = std::numeric_limits<std::int64_t>::max();

/// Returns the cursor that may have values up to `last`, or null unless there is exactly one.
FileCursor* OnlyCursorUpTo(const std::vector<FileCursor*>& cursors, std::int64_t last) {
  FileCursor* only = nullptr;
  for (FileCursor* cursor : cursors) {
    if (!cursor->has_values() || cursor->first_time() > last) continue;
    if (std::exchange(only, cursor) != nullptr) return nullptr;
  }
  return only;
}

void SkipEqualValues(ValueSlice& ours, ValueSlice& theirs) {
  if (ours.empty() || theirs.empty()) return;
  const bool is_text = ours.is_text();
  while (!ours.empty() && !theirs.empty() && ours.time() == theirs.time() &&
         (is_text ? ours.text() == theirs.text() : ours.bits() == theirs.bits())) {
    ++ours.at;
    ++theirs.at;
  }
}

}  // namespace

Result<bool> MergeJoin::BeginColumn() {
  const FileCursor* first = nullptr;
  for (const Side side : kBothSides) {
    reading_ = side;
    for (FileCursor* cursor : active_[side]) {
      if (Status moved = cursor->NextKey(); !moved) return std::unexpected(moved.error());
    }
    active_[side].clear();
    for (const auto& cursor : cursors_[side]) {
      if (!has_begun_) {
        if (Status moved = cursor->Seek(position_.name()); !moved) {
          return std::unexpected(moved.error());
        }
      }
      if (cursor->has_key() && (first == nullptr || cursor->name() < first->name())) {
        first = cursor.get();
      }
    }
  }
  has_begun_ = true;
  if (first == nullptr) return false;
  if (first->name() != position_.name()) {
    position_.key = first->name().key;
    position_.type = first->name().type;
    position_.time = JoinPosition().time;
  }
  position_.time = std::max(position_.time, times_.first);
  for (const Side side : kBothSides) {
    reading_ = side;
    for (const auto& cursor : cursors_[side]) {
      if (!cursor->has_key() || cursor->name() != position_.name()) continue;
      active_[side].push_back(cursor.get());
      if (Status moved = cursor->SkipBefore(position_.time); !moved) {
        return std::unexpected(moved.error());
      }
    }
  }
  return true;
}

Result<bool> MergeJoin::DropEqualBlocks(std::int64_t last) {
  const Both<FileCursor*> only{OnlyCursorUpTo(active_.source, last),
                               OnlyCursorUpTo(active_.destination, last)};
  Both<std::string_view> bytes;
  for (const Side side : kBothSides) {
    const tsm::IndexEntry* entry =
        only[side] != nullptr ? only[side]->self_contained_entry() : nullptr;
    if (entry == nullptr || entry->times.last != last) return false;
    reading_ = side;
    const auto block = only[side]->PeekBlock();
    if (!block) return std::unexpected(block.error());
    bytes[side] = (*block)->bytes;
  }
  if (bytes.source != bytes.destination) return false;
  only.source->DropBlock();
  only.destination->DropBlock();
  return true;
}

Status MergeJoin::Collect(Side side, std::int64_t last) {
  reading_ = side;
  ValueSlice& all = slices_[side];
  for (FileCursor* cursor : active_[side]) {
    if (!cursor->has_values() || cursor->first_time() > last) continue;
    const Result<ValueSlice> slice = cursor->Take(last);
    if (!slice) return std::unexpected(slice.error());
    if (all.empty()) {
      all = *slice;
    } else if (!slice->empty()) {
      spare_.Overlay(position_.type, all, *slice);
      std::swap(spare_, merged_[side]);
      all = merged_[side].slice();
      if (all.column->text.size() > tsm::kBlockBytesMax) {
        return Fail(ErrorCode::kExhausted, "the strings of one key and time range exceed 256 MiB");
      }
    }
  }
  return {};
}

Result<bool> MergeJoin::SkipSurplus() {
  std::optional<std::int64_t> first;
  for (const FileCursor* cursor : active_.source) {
    if (cursor->has_values()) first = std::min(first.value_or(kLastTime), cursor->first_time());
  }
  if (!first) return false;
  reading_ = Side::kDestination;
  for (FileCursor* cursor : active_.destination) {
    if (Status moved = cursor->SkipBefore(*first); !moved) return std::unexpected(moved.error());
  }
  return true;
}

Result<bool> MergeJoin::Step() {
  if (surplus_ == Surplus::kSkipped) {
    if (Result<bool> has_more = SkipSurplus(); !has_more || !*has_more) return has_more;
  }
  std::int64_t last = times_.last;
  bool has_values = false;
  for (const Side side : kBothSides) {
    for (const FileCursor* cursor : active_[side]) {
      if (!cursor->has_values() || cursor->first_time() > times_.last) continue;
      has_values = true;
      last = std::min(last, cursor->step_end());
    }
  }
  if (!has_values) return false;
  const Result<bool> are_equal = DropEqualBlocks(last);
  if (!are_equal) return are_equal;
  for (const Side side : kBothSides) {
    if (*are_equal) break;
    if (Status read = Collect(side, last); !read) return std::unexpected(read.error());
  }
  // The position can advance already, because the caller compares the slices before anything else
  // can fail.
  position_.time = std::min(last, kLastTime - 1) + 1;
  return true;
}

void MergeJoin::MarkDiffering(Side side) {
  const FileNumber file = slices_[side].file();
  if (std::exchange(last_marked_[side], file) != file) differing_[side].insert(file);
  ++slices_[side].at;
}

bool MergeJoin::CompareSlices(ValueBatch& batch) {
  ValueSlice& ours = slices_.source;
  ValueSlice& theirs = slices_.destination;
  for (SkipEqualValues(ours, theirs); !ours.empty() || !theirs.empty();
       SkipEqualValues(ours, theirs)) {
    if (ours.empty() || (!theirs.empty() && theirs.time() < ours.time())) {
      if (surplus_ == Surplus::kTaken &&
          !batch.Add(position_.name(), Side::kDestination, theirs, 0)) {
        return false;
      }
      MarkDiffering(Side::kDestination);
      continue;
    }
    const bool is_conflict = !theirs.empty() && theirs.time() == ours.time();
    if (!batch.Add(position_.name(), Side::kSource, ours, is_conflict ? theirs.file() : 0)) {
      return false;
    }
    MarkDiffering(Side::kSource);
    if (is_conflict) MarkDiffering(Side::kDestination);
  }
  return true;
}

Result<bool> MergeJoin::Fill(ValueBatch& batch) {
  while (CompareSlices(batch)) {
    Result<bool> has_more = Step();
    if (has_more && !*has_more) has_more = BeginColumn();
    if (!has_more) return has_more;
    if (!*has_more) return true;
  }
  return false;
}

}  // namespace almanac::supervisor::copies
