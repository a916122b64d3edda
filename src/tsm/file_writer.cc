// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Writes TSM files. file_reader.cc describes the index.
//
// Layer: tsm.
#include "tsm/file_writer.h"

#include <algorithm>
#include <utility>

#include "tsm/big_endian.h"

namespace almanac::tsm {
namespace {

constexpr std::size_t kPendingBytesMax = 256 << 10;
constexpr std::size_t kHeldIndexBytesMax = 4 << 20;
/// The index stores a key's length and its number of blocks in 16 bits each.
constexpr std::size_t kIndexCountMax = 65535;

}  // namespace

FileWriter::FileWriter(Sink sink, File* index_spool)
    : sink_(std::move(sink)), index_spool_(index_spool) {}

Status FileWriter::Add(std::string_view key, const Column& column, std::size_t block_values) {
  if (block_values == 0 || block_values > kBlockValuesMax ||
      !std::ranges::is_sorted(column.times)) {
    return Fail(ErrorCode::kInvalid, "a TSM block needs 1 to 1048576 values in order of time");
  }
  for (std::size_t begin = 0; begin < column.size(); begin += block_values) {
    const std::size_t end = std::min(begin + block_values, column.size());
    encoded_.clear();
    EncodeBlock(column, begin, end, &encoded_);
    const TimeRange times{column.times[begin], column.times[end - 1]};
    if (Status added = Add(Block{key, column.type, times, encoded_}); !added) return added;
  }
  return {};
}

Status FileWriter::Add(const Block& block) {
  if (block.key.empty() || block.key.size() > kIndexCountMax || block.key < key_) {
    return Fail(ErrorCode::kInvalid, "TSM keys must ascend, and have 1 to 65535 bytes");
  }
  if (block.key != key_) {
    if (Status ended = EndKey(); !ended) return ended;
    key_ = block.key;
    type_ = block.type;
  }
  if (block.type != type_ || entries_.size() == kIndexCountMax ||
      block.bytes.size() + 4 > kBlockBytesMax) {
    return Fail(ErrorCode::kInvalid,
                "a TSM key must have one type, and at most 65535 blocks of 256 MiB");
  }
  if (size_ == 0) {
    pending_ = kFileHeader;
    size_ = kFileHeader.size();
  }
  entries_.push_back({block.times, size_, static_cast<std::uint32_t>(block.bytes.size() + 4)});
  size_ += entries_.back().size;
  Store(Crc32(block.bytes), &pending_);
  pending_ += block.bytes;
  return pending_.size() >= kPendingBytesMax ? Flush() : Status();
}

Status FileWriter::Flush() {
  Status status = pending_.empty() ? Status() : sink_(pending_);
  pending_.clear();
  return status;
}

Status FileWriter::EndKey() {
  if (entries_.empty()) return {};
  AppendIndexKey(key_, type_, entries_, &index_);
  entries_.clear();
  if (index_spool_ == nullptr || index_.size() < kHeldIndexBytesMax) return {};
  Status written = index_spool_->WriteAt(spooled_, index_);
  spooled_ += index_.size();
  index_.clear();
  return written;
}

Result<std::uint64_t> FileWriter::Finish() {
  if (size_ == 0) return 0;
  Status status = EndKey().and_then([this] { return Flush(); });
  if (status && spooled_ > 0) {
    FileSource spool(*index_spool_);
    status = Copy(spool, spooled_, sink_);
  }
  Store(size_, &index_);
  if (status) status = sink_(index_);
  return status.transform([this] { return size_ + spooled_ + index_.size(); });
}

Result<std::uint64_t> Rewrite(FileReader& reader, const Tombstones& deleted, TimeRange keep,
                              FileWriter& writer) {
  Column column;
  while (true) {
    const Result<const Block*> next = reader.Next();
    if (!next) return std::unexpected(next.error());
    if (*next == nullptr) return writer.Finish();
    const Block& block = **next;
    if (!keep.Overlaps(block.times) || deleted.Covers(block.key, block.times)) continue;
    Status status;
    if (keep.Contains(block.times) && !deleted.Overlaps(block.key, block.times)) {
      status = writer.Add(block);
    } else {
      status = Decode(block, &column).and_then([&] {
        column.Keep(keep);
        column.Remove(deleted.Of(block.key));
        // Do not split the block, so that the key stays within its limit of 65,535 blocks.
        return writer.Add(block.key, column, kBlockValuesMax);
      });
    }
    if (!status) return std::unexpected(status.error());
  }
}

}  // namespace almanac::tsm
