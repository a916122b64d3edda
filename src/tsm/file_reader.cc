// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Walks a TSM file's index and blocks together.
//
// Layer: tsm.
#include "tsm/file_reader.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>
#include <vector>

#include "tsm/big_endian.h"
#include "tsm/index_reader.h"

namespace almanac::tsm {
namespace {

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
  Cursor(SectionReader blocks, SectionReader index)
      : index_(std::move(index), blocks.remaining()), blocks_(std::move(blocks)) {}

  void Own(std::unique_ptr<Source> source) { sources_.push_back(std::move(source)); }

  Result<const Block*> Next() {
    if (!std::exchange(has_begun_, true)) {
      if (Status begun = ReadFileHeader(blocks_); !begun) return std::unexpected(begun.error());
    }
    if (next_entry_ == index_.entries().size()) {
      next_entry_ = 0;
      const Result<bool> has_key = index_.Next();
      if (!has_key) return std::unexpected(has_key.error());
      if (!*has_key) return nullptr;
    }
    const IndexEntry& entry = index_.entries()[next_entry_++];
    const Result<Block> block = blocks_.Take(entry.size).and_then([&](std::string_view bytes) {
      return index_.BlockOf(entry, bytes);
    });
    if (!block) return std::unexpected(block.error());
    block_ = *block;
    return &block_;
  }

 private:
  std::vector<std::unique_ptr<Source>> sources_;
  IndexReader index_;
  SectionReader blocks_;
  std::size_t next_entry_ = 0;
  Block block_;
  bool has_begun_ = false;
};

Result<std::uint64_t> ParseFooter(std::string_view footer, std::uint64_t file_size) {
  const std::uint64_t offset = footer.size() == kFooterBytes ? Load<std::uint64_t>(footer) : 0;
  return CheckIndexOffset(offset, file_size).transform([offset] { return offset; });
}

FileReader::FileReader(std::unique_ptr<Cursor> cursor) : cursor_(std::move(cursor)) {}
FileReader::FileReader(FileReader&&) noexcept = default;
FileReader& FileReader::operator=(FileReader&&) noexcept = default;
FileReader::~FileReader() = default;

Result<FileReader> FileReader::Open(std::string_view file) {
  const Result<std::uint64_t> offset =
      ParseFooter(file.substr(file.size() - std::min(file.size(), kFooterBytes)), file.size());
  if (!offset) return std::unexpected(offset.error());
  return FileReader(std::make_unique<Cursor>(SectionReader(file.substr(0, *offset)),
                                             SectionReader(file.substr(*offset))));
}

Result<FileReader> FileReader::Open(File& file) {
  const Result<std::uint64_t> size = file.Size();
  if (!size) return std::unexpected(size.error());
  std::array<char, kFooterBytes> footer{};
  const Result<std::size_t> read =
      file.ReadAt(*size - std::min<std::uint64_t>(*size, kFooterBytes), footer);
  if (!read) return std::unexpected(read.error());
  const Result<std::uint64_t> offset = ParseFooter({footer.data(), *read}, *size);
  if (!offset) return std::unexpected(offset.error());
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
    return std::unexpected(valid.error());
  }
  return FileReader(std::make_unique<Cursor>(SectionReader(blocks, index_offset),
                                             SectionReader(index, file_size - index_offset)));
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
    if (!next) return std::unexpected(next.error());
    if (*next == nullptr) return summary;
    const Block& block = **next;
    if (summary.blocks++ == 0) summary.times = block.times;
    summary.times = {std::min(summary.times.first, block.times.first),
                     std::max(summary.times.last, block.times.last)};
    if (block.starts_key) ++summary.keys;
    if (depth == CheckDepth::kChecksums) continue;
    if (Status decoded = Decode(block, &column); !decoded) return std::unexpected(decoded.error());
    summary.values += column.size();
  }
}

}  // namespace almanac::tsm
