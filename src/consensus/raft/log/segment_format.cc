// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "consensus/raft/log/segment_format.h"

#include <algorithm>

#include "base/bytes.h"
#include "base/check.h"
#include "base/crc32c.h"
#include "consensus/state_files.h"

namespace almanac::consensus::raft {
namespace {

constexpr std::string_view kSegmentMagic = "ALMANLOG";
constexpr std::size_t kSegmentHeaderBytes = 100;
constexpr std::uint32_t kFlagReset = 1;

// The first and the last byte of a frame's header, and the last of a body, have several bits: rot
// of one bit never makes the zero that stands for "not written".
constexpr std::string_view kFrameMagic = "ALMF";
constexpr std::string_view kFrameEndMagic = "FMLA";
constexpr char kBodyEndMark = 'E';
constexpr std::uint8_t kFlagHardState = 1;
constexpr std::size_t kChecksumAt = 56;  // Of the frame header; the end mark is behind it.

/// index, term, type, two lengths.
constexpr std::uint64_t kEntryOverhead = 8 + 8 + 1 + 4 + 4;

void PutHardState(ByteWriter& out, const HardState& state) {
  out.U64(state.term.value());
  out.U64(state.vote.value());
  out.U64(state.commit.value());
}

HardState TakeHardState(ByteReader& in) {
  HardState state;
  state.term = Term(in.U64());
  state.vote = RaftId(in.U64());
  state.commit = LogIndex(in.U64());
  return state;
}

std::uint64_t BodyBytes(const LogWrite& write) {
  if (write.entries.empty()) return 0;
  std::uint64_t bytes = 1;  // The end mark.
  for (const EntryView& entry : write.entries) bytes += EntryBytes(entry);
  return bytes;
}

bool IsZero(std::string_view bytes) {
  return bytes.find_first_not_of('\0') == std::string_view::npos;
}

/// In how many sectors of the file `body`, which starts at `offset`, has nothing but zeroes.
std::uint32_t CountZeroSectors(std::string_view body, std::uint64_t offset) {
  std::uint32_t count = 0;
  while (!body.empty()) {
    const std::uint64_t in_sector = kSectorBytes - offset % kSectorBytes;
    const std::string_view part = body.substr(0, static_cast<std::size_t>(in_sector));
    if (IsZero(part)) ++count;
    offset += part.size();
    body.remove_prefix(part.size());
  }
  return count;
}

std::string EncodeFrameHeader(const FrameHeader& header, std::uint32_t seed) {
  std::string bytes(kFrameMagic);
  ByteWriter out(&bytes);
  out.U8(static_cast<std::uint8_t>(header.kind));
  out.U8(header.hard_state ? kFlagHardState : 0);
  out.U8(0);
  out.U8(0);
  out.U32(header.body_bytes);
  out.U32(header.offset);
  out.U32(header.synced_end);
  out.U32(header.entry_count);
  PutHardState(out, header.hard_state.value_or(HardState{}));
  out.U32(header.zero_sectors);
  out.U32(header.body_checksum);
  CHECK(bytes.size() == kChecksumAt);
  out.U32(Crc32c(bytes, seed));
  bytes += kFrameEndMagic;
  CHECK(bytes.size() == kFrameHeaderBytes);
  return bytes;
}

}  // namespace

std::string EncodeSegmentHeader(const SegmentHeader& header) {
  std::string bytes(kSegmentMagic);
  ByteWriter out(&bytes);
  out.U32(kSegmentFormat);
  out.U32(header.is_reset ? kFlagReset : 0);
  out.U64(header.number);
  out.U64(header.bytes);
  out.U64(header.nonce);
  out.U64(header.last_index.value());
  out.U64(header.last_term.value());
  PutHardState(out, header.hard_state);
  out.U64(header.previous_end);
  out.U32(header.previous_checksum);
  out.U32(0);
  out.U32(Crc32c(bytes));
  CHECK(bytes.size() == kSegmentHeaderBytes);
  return bytes;
}

std::uint32_t SegmentSeed(const SegmentHeader& header) {
  const std::string bytes = EncodeSegmentHeader(header);
  return Crc32c(std::string_view(bytes).substr(0, bytes.size() - 4));
}

Result<SegmentHeader> DecodeSegmentHeader(const std::string& path, std::string_view bytes) {
  const auto corrupt = [&](std::string_view what) {
    return Fail(ErrorCode::kCorrupt, path + ": the header of this log segment " +
                                         std::string(what) + "; " + std::string(kRejoinAdvice));
  };
  if (bytes.size() < kSegmentHeaderBytes) return corrupt("is cut off");
  bytes = bytes.substr(0, kSegmentHeaderBytes);
  if (!bytes.starts_with(kSegmentMagic)) return corrupt("is not one");
  ByteReader in(bytes.substr(kSegmentMagic.size()));
  // Before the checksum: a newer format may have it elsewhere.
  if (const std::uint32_t format = in.U32(); format != kSegmentFormat) {
    if (format < kSegmentFormat) return corrupt("has an invalid format number");
    return Fail(ErrorCode::kPrecondition,
                path + ": this log segment has format " + std::to_string(format) +
                    "; this program reads format " + std::to_string(kSegmentFormat) +
                    ", start the version that wrote it, or a newer one; if none ever ran here, the "
                    "file is damaged: " +
                    std::string(kRejoinAdvice));
  }
  ByteReader checksum(bytes.substr(kSegmentHeaderBytes - 4));
  if (checksum.U32() != Crc32c(bytes.substr(0, kSegmentHeaderBytes - 4))) {
    return corrupt("is damaged");
  }
  SegmentHeader header;
  const std::uint32_t flags = in.U32();
  if ((flags & ~kFlagReset) != 0) return corrupt("has unknown flags");
  header.is_reset = flags == kFlagReset;
  header.number = in.U64();
  header.bytes = in.U64();
  header.nonce = in.U64();
  header.last_index = LogIndex(in.U64());
  header.last_term = Term(in.U64());
  header.hard_state = TakeHardState(in);
  header.previous_end = in.U64();
  header.previous_checksum = in.U32();
  if (header.bytes < kFirstFrame + kSealBytes || header.bytes > kSegmentBytesMax) {
    return corrupt("has an invalid size");
  }
  return header;
}

std::uint64_t NextFrame(std::uint64_t offset, std::uint64_t body_bytes) {
  const std::uint64_t end = offset + kFrameHeaderBytes + body_bytes;
  return (end + kFrameAlignment - 1) / kFrameAlignment * kFrameAlignment;
}

std::uint64_t EntryBytes(const EntryView& entry) {
  return kEntryOverhead + entry.data.size() + entry.context.size();
}

std::uint64_t FrameBytes(const LogWrite& write) { return NextFrame(0, BodyBytes(write)); }

void EncodeFrame(const LogWrite& write, std::uint64_t offset, std::uint64_t synced_end,
                 std::uint32_t seed, std::string* out) {
  const std::uint64_t body_bytes = BodyBytes(write);
  const std::uint64_t frame_bytes = NextFrame(0, body_bytes);
  CHECK(frame_bytes <= kFrameBytesMax && offset + frame_bytes <= kSegmentBytesMax);
  CHECK(offset % kFrameAlignment == 0 && synced_end <= offset);
  out->clear();
  out->reserve(static_cast<std::size_t>(frame_bytes));
  out->append(kFrameHeaderBytes, '\0');
  ByteWriter body(out);
  for (const EntryView& entry : write.entries) {
    body.U64(entry.index.value());
    body.U64(entry.term.value());
    body.U8(static_cast<std::uint8_t>(entry.type));
    body.Bytes(entry.context);
    body.Bytes(entry.data);
  }
  if (!write.entries.empty()) *out += kBodyEndMark;
  CHECK(out->size() == kFrameHeaderBytes + body_bytes);

  FrameHeader header;
  header.kind = FrameKind::kWrite;
  header.body_bytes = static_cast<std::uint32_t>(body_bytes);
  header.offset = static_cast<std::uint32_t>(offset);
  header.synced_end = static_cast<std::uint32_t>(synced_end);
  header.entry_count = static_cast<std::uint32_t>(write.entries.size());
  header.hard_state = write.hard_state;
  const auto written = std::string_view(*out).substr(kFrameHeaderBytes);
  header.body_checksum = Crc32c(written, seed);
  header.zero_sectors = CountZeroSectors(written, offset + kFrameHeaderBytes);
  out->replace(0, kFrameHeaderBytes, EncodeFrameHeader(header, seed));
  out->resize(static_cast<std::size_t>(frame_bytes), '\0');
}

std::string EncodeSeal(std::uint64_t offset, std::uint32_t seed) {
  FrameHeader header;
  header.kind = FrameKind::kSeal;
  header.offset = static_cast<std::uint32_t>(offset);
  header.synced_end = header.offset;
  header.body_checksum = Crc32c({}, seed);
  return EncodeFrameHeader(header, seed);
}

std::optional<FrameHeader> DecodeFrameHeader(std::string_view bytes, std::uint64_t offset,
                                             std::uint32_t seed) {
  if (bytes.size() < kFrameHeaderBytes || !bytes.starts_with(kFrameMagic)) return std::nullopt;
  bytes = bytes.substr(0, kFrameHeaderBytes);
  if (!bytes.ends_with(kFrameEndMagic)) return std::nullopt;
  ByteReader in(bytes.substr(kFrameMagic.size()));
  FrameHeader header;
  const std::uint8_t kind = in.U8();
  const std::uint8_t flags = in.U8();
  const bool reserved_zero = in.U8() == 0 && in.U8() == 0;
  header.kind = static_cast<FrameKind>(kind);
  header.body_bytes = in.U32();
  header.offset = in.U32();
  header.synced_end = in.U32();
  header.entry_count = in.U32();
  const HardState state = TakeHardState(in);
  if (flags == kFlagHardState) header.hard_state = state;
  header.zero_sectors = in.U32();
  header.body_checksum = in.U32();
  const bool is_whole = in.U32() == Crc32c(bytes.substr(0, kChecksumAt), seed);
  const bool known = (kind == static_cast<std::uint8_t>(FrameKind::kWrite) ||
                      kind == static_cast<std::uint8_t>(FrameKind::kSeal)) &&
                     (flags & ~kFlagHardState) == 0 && reserved_zero;
  if (!is_whole || header.offset != offset || !known) return std::nullopt;
  return header;
}

Result<std::vector<StoredEntry>> DecodeEntries(std::string_view body, std::uint32_t count) {
  const auto corrupt = [] { return Fail(ErrorCode::kCorrupt, "the entries don't fill the frame"); };
  std::vector<StoredEntry> entries;
  ByteReader in(body);
  for (std::uint32_t i = 0; i < count && in.ok(); ++i) {
    StoredEntry entry;
    entry.index = LogIndex(in.U64());
    entry.term = Term(in.U64());
    const std::uint8_t type = in.U8();
    if (type > static_cast<std::uint8_t>(EntryType::kConfChangeV2)) return corrupt();
    entry.type = static_cast<EntryType>(type);
    entry.context = std::string(in.Bytes());
    entry.data = std::string(in.Bytes());
    entries.push_back(std::move(entry));
  }
  const std::size_t rest = count == 0 ? 0 : 1;
  if (!in.ok() || in.rest().size() != rest) return corrupt();
  return entries;
}

bool IsBodyWhole(const FrameHeader& header, std::string_view body, std::uint32_t seed) {
  return body.size() == header.body_bytes && Crc32c(body, seed) == header.body_checksum;
}

bool IsHeaderMissing(std::string_view bytes) {
  return bytes.size() < kFrameHeaderBytes || bytes[0] == '\0' ||
         bytes[kFrameHeaderBytes - 1] == '\0';
}

bool IsBodyMissing(const FrameHeader& header, std::string_view body) {
  return !body.empty() &&
         (body.back() == '\0' ||
          CountZeroSectors(body, header.offset + kFrameHeaderBytes) > header.zero_sectors);
}

}  // namespace almanac::consensus::raft
