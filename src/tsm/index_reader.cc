// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "tsm/index_reader.h"

#include <algorithm>

#include "tsm/big_endian.h"

namespace almanac::tsm {

Result<bool> IndexReader::Next() {
  entries_.clear();
  if (index_.remaining() == 0) return false;
  if (index_.remaining() != kFooterBytes) return ReadKey().transform([] { return true; });
  const Result<std::string_view> footer = index_.Take(kFooterBytes);
  if (!footer) return std::unexpected(footer.error());
  if (Load<std::uint64_t>(*footer) != index_offset_ || next_offset_ != index_offset_) {
    return Corrupt("the index of a TSM file does not list all of its blocks");
  }
  return false;
}

Status IndexReader::ReadKey() {
  Result<std::string_view> bytes = index_.Take(2);
  if (!bytes) return std::unexpected(bytes.error());
  const std::size_t length = Load<std::uint16_t>(*bytes);
  bytes = index_.Take(length + 3);
  if (!bytes) return std::unexpected(bytes.error());
  const auto type = static_cast<unsigned char>((*bytes)[length]);
  const std::size_t count = Load<std::uint16_t>(bytes->data() + length + 1);
  if (bytes->substr(0, length) <= key_ || type > 4 || count == 0 ||
      count * kIndexEntryBytes + kFooterBytes > index_.remaining()) {
    return Corrupt("the index of a TSM file is damaged");
  }
  key_ = bytes->substr(0, length);
  type_ = static_cast<ValueType>(type);
  bytes = index_.Take(count * kIndexEntryBytes);
  if (!bytes) return std::unexpected(bytes.error());
  entries_.resize(count);
  const char* at = bytes->data();
  for (IndexEntry& entry : entries_) {
    entry = {{LoadTime(at), LoadTime(at + 8)},
             Load<std::uint64_t>(at + 16),
             Load<std::uint32_t>(at + 24)};
    at += kIndexEntryBytes;
  }
  // A node sorts a key's entries by time, which can differ from the order of the blocks in the
  // file.
  if (!std::ranges::is_sorted(entries_, {}, &IndexEntry::offset)) {
    std::ranges::sort(entries_, {}, &IndexEntry::offset);
  }
  for (const IndexEntry& entry : entries_) {
    if (entry.offset != next_offset_ || entry.size <= 4 ||
        entry.size > index_offset_ - next_offset_ || entry.times.first > entry.times.last) {
      return Corrupt("the index of a TSM file is damaged");
    }
    if (entry.size > kBlockBytesMax) {
      return Fail(ErrorCode::kExhausted, "a block of a TSM file exceeds 256 MiB");
    }
    next_offset_ += entry.size;
  }
  return {};
}

Result<Block> IndexReader::BlockOf(const IndexEntry& entry, std::string_view bytes) const {
  const Block block{key_, type_, entry.times, bytes.substr(4), &entry == entries_.data()};
  if (Load<std::uint32_t>(bytes) != Crc32(block.bytes)) {
    return Corrupt("the block at offset " + std::to_string(entry.offset) +
                   " of a TSM file fails its checksum");
  }
  if (block.bytes[0] != static_cast<char>(type_)) {
    return Corrupt("a block of a TSM file has another type than its index entry");
  }
  return block;
}

Generator<const IndexReader*> KeysOf(File& file) {
  const Result<std::uint64_t> size = file.Size();
  const auto offset = size.and_then([&](std::uint64_t bytes) {
    std::string footer(kFooterBytes, '\0');
    FileSource end(file, bytes - std::min(bytes, kFooterBytes));
    return ReadExactly(end, footer).and_then([&] { return ParseFooter(footer, bytes); });
  });
  if (!offset) {
    co_yield std::unexpected(offset.error());
    co_return;
  }
  FileSource source(file, *offset);
  IndexReader index(SectionReader(source, *size - *offset), *offset);
  Result<bool> has_key = index.Next();
  for (; has_key.value_or(false); has_key = index.Next()) co_yield &index;
  if (!has_key) co_yield std::unexpected(has_key.error());
}

void AppendIndexKey(std::string_view key, ValueType type, std::span<IndexEntry> entries,
                    std::string* index) {
  Store(static_cast<std::uint16_t>(key.size()), index);
  *index += key;
  index->push_back(static_cast<char>(type));
  Store(static_cast<std::uint16_t>(entries.size()), index);
  std::ranges::sort(entries, {}, [](const IndexEntry& entry) {
    return std::pair(entry.times.first, entry.offset);
  });
  for (const IndexEntry& entry : entries) {
    StoreTime(entry.times.first, index);
    StoreTime(entry.times.last, index);
    Store(entry.offset, index);
    Store(entry.size, index);
  }
}

Status ReadFileHeader(SectionReader& blocks) {
  const Result<std::string_view> header = blocks.Take(kFileHeader.size());
  if (!header) return std::unexpected(header.error());
  if (*header != kFileHeader) return Corrupt("the file is not a TSM file of version 1");
  return {};
}

}  // namespace almanac::tsm
