// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "tsm/excerpt.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tsm/file_writer.h"

namespace almanac::tsm {
namespace {

constexpr std::size_t kExcerptPieceBytes = 256 << 10;

/// A file with the last value of the block.
Result<std::string> FileOfLastValue(File& file, std::string_view key, const IndexEntry& entry) {
  FileSource source(file, entry.offset);
  std::string bytes;
  Column column;
  std::string out;
  FileWriter writer(AppendTo(&out));
  return ReadAppending(source, entry.size, &bytes)
      .and_then([&] { return DecodeBlock(std::string_view(bytes).substr(4), &column); })
      .and_then([&] {
        column.Keep({entry.times.last, entry.times.last});
        return writer.Add(key, column);
      })
      .and_then([&] { return writer.Finish(); })
      .and_then([&](std::uint64_t size) -> Result<std::string> {
        if (size == 0) return Corrupt("a TSM block differs from its index entry");
        return out;
      });
}

}  // namespace

Result<Excerpt> Excerpt::Plan(File& file, TimeRange times) {
  Excerpt excerpt(file, times);
  const auto rank_of = [&](const IndexEntry& entry) {
    return entry.times.last < times.first ? entry.times.last : TimeRange().first;
  };
  std::string newest_key;
  std::optional<IndexEntry> newest;
  for (const Result<const IndexReader*>& key : KeysOf(file)) {
    if (!key) return std::unexpected(key.error());
    std::size_t blocks = 0;
    for (const IndexEntry& entry : (*key)->entries()) {
      if (times.Overlaps(entry.times)) {
        ++blocks;
        excerpt.index_offset_ += entry.size;
      } else if (!newest || rank_of(entry) > rank_of(*newest)) {
        newest = entry;
        newest_key = (*key)->key();
      }
    }
    // The key has a length, a type and a count.
    if (blocks > 0) excerpt.index_bytes_ += 5 + (*key)->key().size() + blocks * kIndexEntryBytes;
  }
  if (excerpt.index_bytes_ > 0) return excerpt;
  if (!newest) return Corrupt("a TSM file has no block");
  return FileOfLastValue(file, newest_key, *newest).transform([&](std::string bytes) {
    excerpt.stand_in_ = std::move(bytes);
    return excerpt;
  });
}

Generator<std::string_view> Excerpt::Pieces() const {
  if (index_bytes_ == 0) {
    co_yield stand_in_;
    co_return;
  }
  co_yield kFileHeader;
  std::string piece;
  std::vector<IndexEntry> selected;
  std::uint64_t offset = kFileHeader.size();
  for (const bool is_index : {false, true}) {
    for (const Result<const IndexReader*>& key : KeysOf(*file_)) {
      if (!key) {
        co_yield std::unexpected(key.error());
        co_return;
      }
      selected.assign_range((*key)->entries());
      std::erase_if(selected,
                    [this](const IndexEntry& entry) { return !times_.Overlaps(entry.times); });
      if (selected.empty()) continue;
      if (is_index) {
        for (IndexEntry& entry : selected)
          entry.offset = std::exchange(offset, offset + entry.size);
        piece.clear();
        AppendIndexKey((*key)->key(), (*key)->type(), selected, &piece);
        co_yield piece;
        continue;
      }
      for (const IndexEntry& entry : selected) {
        FileSource block(*file_, entry.offset);
        for (std::size_t left = entry.size; left > 0; left -= piece.size()) {
          piece.resize(std::min(left, kExcerptPieceBytes));
          const Status read = ReadExactly(block, piece);
          co_yield read.transform([&] { return std::string_view(piece); });
          if (!read) co_return;
        }
      }
    }
  }
  piece.clear();
  Store(index_offset_, &piece);
  co_yield piece;
}

}  // namespace almanac::tsm
