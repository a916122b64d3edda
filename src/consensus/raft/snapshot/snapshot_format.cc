// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "consensus/raft/snapshot/snapshot_format.h"

#include "base/bytes.h"
#include "base/check.h"
#include "base/crc32c.h"
#include "consensus/configuration_codec.h"

namespace almanac::consensus::raft {
namespace {

constexpr std::string_view kMagic = "ALMANSNP";
constexpr std::string_view kEndMagic = "PNSNAMLA";
constexpr std::size_t kChecksumBytes = 4;
constexpr std::size_t kTrailerChecksumAt = 12;

std::unexpected<Error> Corrupt(std::string what) {
  return Fail(ErrorCode::kCorrupt, "the header of this snapshot " + std::move(what));
}

std::uint32_t ChunkChecksum(std::string_view chunk, std::uint64_t number, std::uint32_t seed) {
  std::string prefix;
  ByteWriter out(&prefix);
  out.U64(number);
  out.U32(static_cast<std::uint32_t>(chunk.size()));
  return Crc32c(chunk, Crc32c(prefix, seed));
}

}  // namespace

std::string EncodeSnapshotHeader(const SnapshotMeta& meta) {
  std::string rest;
  ByteWriter body(&rest);
  body.U64(meta.index.value());
  body.U64(meta.term.value());
  EncodeConfiguration(meta.configuration, body);

  std::string bytes(kMagic);
  ByteWriter out(&bytes);
  out.U32(kSnapshotFormat);
  out.U32(static_cast<std::uint32_t>(kSnapshotPreambleBytes + rest.size() + kChecksumBytes));
  CHECK(bytes.size() == kSnapshotPreambleBytes);
  bytes += rest;
  out.U32(Crc32c(bytes));
  CHECK(bytes.size() <= kSnapshotHeaderBytesMax);
  return bytes;
}

std::uint32_t SnapshotSeed(std::string_view encoded_header) {
  ByteReader in(encoded_header.substr(encoded_header.size() - kChecksumBytes));
  return in.U32();
}

Result<std::uint64_t> SnapshotHeaderLength(std::string_view preamble) {
  if (preamble.size() < kSnapshotPreambleBytes) return Corrupt("is cut off");
  if (!preamble.starts_with(kMagic)) return Corrupt("is not one");
  ByteReader in(preamble.substr(kMagic.size()));
  const std::uint32_t format = in.U32();
  if (format > kSnapshotFormat) {
    return Fail(ErrorCode::kPrecondition, "this snapshot has format " + std::to_string(format) +
                                              "; this program reads format " +
                                              std::to_string(kSnapshotFormat) +
                                              ", start the version that wrote it, or a newer one");
  }
  const std::uint32_t length = in.U32();
  if (format != kSnapshotFormat || length < kSnapshotPreambleBytes + kChecksumBytes ||
      length > kSnapshotHeaderBytesMax) {
    return Corrupt("is damaged");
  }
  return std::uint64_t{length};
}

Result<SnapshotHeader> DecodeSnapshotHeader(std::string_view bytes) {
  const auto length = SnapshotHeaderLength(bytes);
  if (!length) return std::unexpected(length.error());
  if (bytes.size() != *length) return Corrupt("is cut off");
  SnapshotHeader header;
  header.checksum = SnapshotSeed(bytes);
  const std::string_view covered = bytes.substr(0, bytes.size() - kChecksumBytes);
  if (Crc32c(covered) != header.checksum) return Corrupt("is damaged");
  ByteReader in(covered.substr(kSnapshotPreambleBytes));
  header.meta.index = LogIndex(in.U64());
  header.meta.term = Term(in.U64());
  if (!DecodeConfiguration(in, &header.meta.configuration) || !in.AtEnd()) {
    return Corrupt("is inconsistent");
  }
  return header;
}

std::string EncodeChunkHeader(std::string_view chunk, std::uint64_t number, std::uint32_t seed) {
  std::string bytes;
  ByteWriter out(&bytes);
  out.U32(static_cast<std::uint32_t>(chunk.size()));
  out.U32(ChunkChecksum(chunk, number, seed));
  return bytes;
}

ChunkHeader DecodeChunkHeader(std::string_view bytes) {
  ByteReader in(bytes);
  ChunkHeader header;
  header.bytes = in.U32();
  header.checksum = in.U32();
  return header;
}

bool IsChunkWhole(const ChunkHeader& header, std::string_view chunk, std::uint64_t number,
                  std::uint32_t seed) {
  return chunk.size() == header.bytes && ChunkChecksum(chunk, number, seed) == header.checksum;
}

std::string EncodeSnapshotTrailer(std::uint64_t state_bytes, std::uint32_t seed) {
  std::string bytes;
  ByteWriter out(&bytes);
  out.U32(0);  // The length of no chunk.
  out.U64(state_bytes);
  out.U32(Crc32c(bytes, seed));
  bytes += kEndMagic;
  CHECK(bytes.size() == kSnapshotTrailerBytes);
  return bytes;
}

std::optional<std::uint64_t> DecodeSnapshotTrailer(std::string_view bytes, std::uint32_t seed) {
  if (bytes.size() != kSnapshotTrailerBytes || !bytes.ends_with(kEndMagic)) return std::nullopt;
  ByteReader in(bytes);
  const std::uint32_t zero = in.U32();
  const std::uint64_t state_bytes = in.U64();
  const std::uint32_t checksum = in.U32();
  if (zero != 0 || checksum != Crc32c(bytes.substr(0, kTrailerChecksumAt), seed)) {
    return std::nullopt;
  }
  return state_bytes;
}

}  // namespace almanac::consensus::raft
