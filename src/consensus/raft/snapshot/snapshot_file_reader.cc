// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "consensus/raft/snapshot/snapshot_file_reader.h"

#include "base/limits.h"
#include "consensus/state_files.h"

namespace almanac::consensus::raft {

Result<std::unique_ptr<SnapshotFileReader>> SnapshotFileReader::Open(FileSystem& files,
                                                                     const std::string& path) {
  auto file = files.Open(path, OpenMode::kRead);
  if (!file) return std::unexpected(file.error());
  std::unique_ptr<SnapshotFileReader> reader(new SnapshotFileReader(std::move(*file)));
  if (auto read = reader->ReadEnds(); !read) return std::unexpected(read.error());
  return reader;
}

Status SnapshotFileReader::ReadEnds() {
  const auto size = file_->Size();
  if (!size) return std::unexpected(size.error());
  if (*size < kSnapshotPreambleBytes + kSnapshotTrailerBytes) return Corrupt(0, "it is cut off");
  const auto preamble = Read(0, kSnapshotPreambleBytes);
  if (!preamble) return std::unexpected(preamble.error());
  const auto length = SnapshotHeaderLength(*preamble);
  if (!length && length.error().code == ErrorCode::kCorrupt) {
    return Corrupt(0, length.error().message);
  }
  if (!length) {
    return Fail(length.error().code,
                file_->path() + ": " + length.error().message +
                    "; if none ever ran here, the file is damaged: " + std::string(kRejoinAdvice));
  }
  end_ = *size - kSnapshotTrailerBytes;
  if (*length > end_) return Corrupt(0, "it is cut off");
  const auto bytes = Read(0, *length);
  if (!bytes) return std::unexpected(bytes.error());
  auto header = DecodeSnapshotHeader(*bytes);
  if (!header) return Corrupt(0, header.error().message);
  header_ = std::move(*header);
  const auto trailer = Read(end_, kSnapshotTrailerBytes);
  if (!trailer) return std::unexpected(trailer.error());
  const auto state_bytes = DecodeSnapshotTrailer(*trailer, header_.checksum);
  if (!state_bytes) return Corrupt(end_, "its end is damaged or cut off");
  state_bytes_ = *state_bytes;
  offset_ = *length;
  return {};
}

Result<std::string_view> SnapshotFileReader::Next() {
  if (offset_ == end_) {
    if (given_ != state_bytes_) return Corrupt(offset_, "chunks are missing");
    return std::string_view();
  }
  if (end_ - offset_ < kChunkHeaderBytes) return Corrupt(offset_, "a chunk is cut off");
  const auto head = Read(offset_, kChunkHeaderBytes);
  if (!head) return std::unexpected(head.error());
  const ChunkHeader header = DecodeChunkHeader(*head);
  const std::uint64_t begin = offset_ + kChunkHeaderBytes;
  if (header.bytes == 0 || header.bytes > limits::kSnapshotChunkBytes ||
      header.bytes > end_ - begin) {
    return Corrupt(offset_, "a chunk has an invalid length");
  }
  auto chunk = Read(begin, header.bytes);
  if (!chunk) return std::unexpected(chunk.error());
  if (!IsChunkWhole(header, *chunk, number_, header_.checksum)) {
    return Corrupt(offset_, "chunk " + std::to_string(number_) + " is damaged");
  }
  chunk_ = std::move(*chunk);
  offset_ = begin + chunk_.size();
  given_ += chunk_.size();
  ++number_;
  return std::string_view(chunk_);
}

Result<std::string> SnapshotFileReader::Read(std::uint64_t offset, std::uint64_t size) {
  std::string bytes(static_cast<std::size_t>(size), '\0');
  const auto read = file_->ReadAt(offset, bytes);
  if (!read) return std::unexpected(read.error());
  if (*read != size) return Corrupt(offset, "it is cut off");
  return bytes;
}

std::unexpected<Error> SnapshotFileReader::Corrupt(std::uint64_t offset,
                                                   const std::string& what) const {
  return Fail(ErrorCode::kCorrupt, file_->path() + ": offset " + std::to_string(offset) + ": " +
                                       what + "; " + std::string(kRejoinAdvice));
}

}  // namespace almanac::consensus::raft
