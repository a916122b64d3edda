// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Walks a TSM file's index and blocks together.
//
// Layer: tsm. For each key the index has its length (16 bits), the key, the type, a count (16 bits)
// and that many entries: first time, last time, offset, and size with the CRC.
#include "tsm/file_reader.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>
#include <vector>

#include "tsm/big_endian.h"

namespace almanac::tsm {
namespace {

constexpr std::size_t kIndexEntryBytes = 28;
constexpr std::size_t kReadAheadBytes = 256 << 10;

/// A stretch of the file, in memory or behind a source, which is never read past the stretch.
class Stretch {
 public:
  explicit Stretch(std::string_view bytes) : ready_(bytes) {}
  Stretch(Source& source, std::uint64_t size) : source_(&source), unread_(size) {}

  [[nodiscard]] std::uint64_t remaining() const { return ready_.size() + unread_; }

  /// The view is valid until the next call.
  Result<std::string_view> Take(std::size_t size) {
    if (size > ready_.size()) {
      if (size > remaining()) return Corrupt("the index of a TSM file is damaged");
      buffer_.erase(0, buffer_.size() - ready_.size());
      const std::uint64_t wanted =
          std::min<std::uint64_t>(std::max(size, kReadAheadBytes) - buffer_.size(), unread_);
      if (Status read = ReadAppending(*source_, wanted, &buffer_); !read) {
        return tl::unexpected(read.error());
      }
      unread_ -= wanted;
      ready_ = buffer_;
    }
    const std::string_view taken = ready_.substr(0, size);
    ready_.remove_prefix(size);
    return taken;
  }

 private:
  Source* source_ = nullptr;
  std::uint64_t unread_ = 0;
  std::string buffer_;
  std::string_view ready_;
};

Status CheckIndexOffset(std::uint64_t offset, std::uint64_t file_size) {
  if (file_size < kFileHeader.size() + kFooterBytes || offset < kFileHeader.size() ||
      offset > file_size - kFooterBytes) {
    return Corrupt("a TSM file is truncated, or its footer is damaged");
  }
  return {};
}

}  // namespace

class FileReader::Cursor {
 public:
  /// The stretches have not been read yet. `index` includes the footer.
  Cursor(Stretch blocks, Stretch index)
      : index_offset_(blocks.remaining()), blocks_(std::move(blocks)), index_(std::move(index)) {}

  void Own(std::unique_ptr<Source> source) { sources_.push_back(std::move(source)); }

  Result<const Block*> Next() {
    block_.starts_key = next_entry_ == entries_.size();
    if (block_.starts_key) {
      if (has_ended_) return nullptr;
      if (Status begun = CheckHeader(); !begun) return tl::unexpected(begun.error());
      if (index_.remaining() == kFooterBytes) {
        return End().map([]() -> const Block* { return nullptr; });
      }
      if (Status read = ReadKey(); !read) return tl::unexpected(read.error());
    }
    return ReadBlock(entries_[next_entry_++]);
  }

 private:
  struct Entry {
    TimeRange times;
    std::uint64_t offset = 0;
    std::uint32_t size = 0;
  };

  [[nodiscard]] std::uint64_t position() const { return index_offset_ - blocks_.remaining(); }

  Status CheckHeader() {
    if (position() > 0) return {};
    const Result<std::string_view> header = blocks_.Take(kFileHeader.size());
    if (!header) return tl::unexpected(header.error());
    if (*header != kFileHeader) return Corrupt("the file is not a TSM file of version 1");
    return {};
  }

  Status End() {
    has_ended_ = true;
    const Result<std::string_view> footer = index_.Take(kFooterBytes);
    if (!footer) return tl::unexpected(footer.error());
    if (Load<std::uint64_t>(*footer) != index_offset_ || blocks_.remaining() != 0) {
      return Corrupt("the index of a TSM file does not list all of its blocks");
    }
    return {};
  }

  Status ReadKey() {
    Result<std::string_view> bytes = index_.Take(2);
    if (!bytes) return tl::unexpected(bytes.error());
    const std::size_t length = Load<std::uint16_t>(*bytes);
    bytes = index_.Take(length + 3);
    if (!bytes) return tl::unexpected(bytes.error());
    const auto type = static_cast<unsigned char>((*bytes)[length]);
    const std::size_t count = Load<std::uint16_t>(bytes->data() + length + 1);
    if (bytes->substr(0, length) <= key_ || type > 4 || count == 0) {
      return Corrupt("the index of a TSM file is damaged");
    }
    key_ = bytes->substr(0, length);
    block_.key = key_;
    block_.type = static_cast<ValueType>(type);
    bytes = index_.Take(count * kIndexEntryBytes);
    if (!bytes) return tl::unexpected(bytes.error());
    entries_.resize(count);
    next_entry_ = 0;
    const char* at = bytes->data();
    for (Entry& entry : entries_) {
      entry = {{LoadTime(at), LoadTime(at + 8)},
               Load<std::uint64_t>(at + 16),
               Load<std::uint32_t>(at + 24)};
      at += kIndexEntryBytes;
    }
    // A node sorts a key's entries by time, whatever the order in which it wrote the blocks.
    if (!std::ranges::is_sorted(entries_, {}, &Entry::offset)) {
      std::ranges::sort(entries_, {}, &Entry::offset);
    }
    return {};
  }

  Result<const Block*> ReadBlock(const Entry& entry) {
    if (entry.offset != position() || entry.size <= 4 || entry.size > blocks_.remaining() ||
        entry.times.first > entry.times.last) {
      return Corrupt("the index of a TSM file is damaged");
    }
    if (entry.size > kBlockBytesMax) {
      return Fail(ErrorCode::kExhausted, "a block of a TSM file exceeds 256 MiB");
    }
    const Result<std::string_view> bytes = blocks_.Take(entry.size);
    if (!bytes) return tl::unexpected(bytes.error());
    block_.times = entry.times;
    block_.bytes = bytes->substr(4);
    if (Load<std::uint32_t>(*bytes) != Crc32(block_.bytes)) {
      return Corrupt("the block at offset " + std::to_string(entry.offset) +
                     " of a TSM file fails its checksum");
    }
    if (block_.bytes[0] != static_cast<char>(block_.type)) {
      return Corrupt("a block of a TSM file has another type than its index entry");
    }
    return &block_;
  }

  std::vector<std::unique_ptr<Source>> sources_;
  std::uint64_t index_offset_;
  Stretch blocks_;
  Stretch index_;
  std::string key_;
  std::vector<Entry> entries_;
  std::size_t next_entry_ = 0;
  Block block_;
  bool has_ended_ = false;
};

Result<std::uint64_t> ParseFooter(std::string_view footer, std::uint64_t file_size) {
  const std::uint64_t offset = footer.size() == kFooterBytes ? Load<std::uint64_t>(footer) : 0;
  return CheckIndexOffset(offset, file_size).map([offset] { return offset; });
}

FileReader::FileReader(std::unique_ptr<Cursor> cursor) : cursor_(std::move(cursor)) {}
FileReader::FileReader(FileReader&&) noexcept = default;
FileReader& FileReader::operator=(FileReader&&) noexcept = default;
FileReader::~FileReader() = default;

Result<FileReader> FileReader::Open(std::string_view file) {
  const Result<std::uint64_t> offset =
      ParseFooter(file.substr(file.size() - std::min(file.size(), kFooterBytes)), file.size());
  if (!offset) return tl::unexpected(offset.error());
  return FileReader(
      std::make_unique<Cursor>(Stretch(file.substr(0, *offset)), Stretch(file.substr(*offset))));
}

Result<FileReader> FileReader::Open(File& file) {
  const Result<std::uint64_t> size = file.Size();
  if (!size) return tl::unexpected(size.error());
  std::array<char, kFooterBytes> footer{};
  const Result<std::size_t> read =
      file.ReadAt(*size - std::min<std::uint64_t>(*size, kFooterBytes), footer);
  if (!read) return tl::unexpected(read.error());
  const Result<std::uint64_t> offset = ParseFooter({footer.data(), *read}, *size);
  if (!offset) return tl::unexpected(offset.error());
  auto blocks = std::make_unique<FileSource>(file);
  auto index = std::make_unique<FileSource>(file, *offset);
  Result<FileReader> reader = Open(*blocks, *index, *size, *offset);
  if (reader) {
    reader->cursor_->Own(std::move(blocks));
    reader->cursor_->Own(std::move(index));
  }
  return reader;
}

Result<FileReader> FileReader::Open(Source& blocks, Source& index, std::uint64_t file_size,
                                    std::uint64_t index_offset) {
  if (Status valid = CheckIndexOffset(index_offset, file_size); !valid) {
    return tl::unexpected(valid.error());
  }
  return FileReader(std::make_unique<Cursor>(Stretch(blocks, index_offset),
                                             Stretch(index, file_size - index_offset)));
}

Result<const Block*> FileReader::Next() { return cursor_->Next(); }

Status Decode(const Block& block, Column* out) {
  if (Status decoded = DecodeBlock(block.bytes, out); !decoded) return decoded;
  if (TimeRange{out->times.front(), out->times.back()} != block.times ||
      !std::ranges::is_sorted(out->times)) {
    return Corrupt("the times of a block differ from its index entry");
  }
  return {};
}

Result<FileSummary> Check(FileReader& reader, CheckDepth depth) {
  FileSummary summary;
  Column column;
  while (true) {
    const Result<const Block*> next = reader.Next();
    if (!next) return tl::unexpected(next.error());
    if (*next == nullptr) return summary;
    const Block& block = **next;
    if (summary.blocks++ == 0) summary.times = block.times;
    summary.times = {std::min(summary.times.first, block.times.first),
                     std::max(summary.times.last, block.times.last)};
    if (block.starts_key) ++summary.keys;
    if (depth == CheckDepth::kChecksums) continue;
    if (Status decoded = Decode(block, &column); !decoded) return tl::unexpected(decoded.error());
    summary.values += column.size();
  }
}

}  // namespace almanac::tsm
