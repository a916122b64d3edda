// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A segment of the log as it is found at the start: whatever is in the file, and, behind checksums
// that are right, whatever is in header and entries.
#include <algorithm>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/check.h"
#include "base/crc32c.h"
#include "consensus/raft/log/log_recovery.h"
#include "consensus/raft/log/segment_format.h"
#include "consensus/state_files.h"
#include "fuzz_target.h"
#include "testing/faulty_file_system.h"

namespace almanac::fuzz {
namespace {

using namespace consensus::raft;

// docs/internals/storage_format.md
constexpr std::size_t kHeaderChecksumAt = 96;
constexpr std::size_t kFrameBodyBytesAt = 8;
constexpr std::size_t kFrameBodyChecksumAt = 52;
constexpr std::size_t kFrameChecksumAt = 56;

void Recover(std::string bytes) {
  testing::FaultyFileSystem files;
  CHECK(files.MakeDirectory("/log").has_value());
  files.SetContents(JoinPath("/log", consensus::LogSegmentName(1)), std::move(bytes));
  (void)RecoverLog(files, "/log", LogIndex(1), Term(1));
}

void PutU32(std::string* bytes, std::size_t at, std::uint32_t value) {
  std::string text;
  ByteWriter(&text).U32(value);
  bytes->replace(at, text.size(), text);
}

/// The input as a segment whose checksums are all right, of the header and of every frame: first
/// the header, then, where frames begin, the frames.
std::string WithRightChecksums(std::string_view input) {
  std::string bytes(input.substr(0, kHeaderChecksumAt));
  bytes.resize(static_cast<std::size_t>(kFirstFrame), '\0');
  const std::uint32_t seed = Crc32c(std::string_view(bytes).substr(0, kHeaderChecksumAt));
  PutU32(&bytes, kHeaderChecksumAt, seed);
  bytes += input.substr(std::min(kHeaderChecksumAt, input.size()));
  // Of the size that the header says, unless that is large.
  ByteReader size(std::string_view(bytes).substr(24));
  if (const std::uint64_t said = size.U64(); said <= 64 * 1024) {
    bytes.resize(static_cast<std::size_t>(said), '\0');
  }
  for (std::size_t at = kFirstFrame; at + kFrameHeaderBytes <= bytes.size();) {
    const std::string_view frame = std::string_view(bytes).substr(at);
    ByteReader head(frame.substr(kFrameBodyBytesAt));
    const std::size_t body_bytes = head.U32();
    const std::string_view body = frame.substr(kFrameHeaderBytes, body_bytes);
    if (!frame.starts_with("ALMF") || body.size() < body_bytes) break;
    PutU32(&bytes, at + kFrameBodyChecksumAt, Crc32c(body, seed));
    PutU32(&bytes, at + kFrameChecksumAt,
           Crc32c(std::string_view(bytes).substr(at, kFrameChecksumAt), seed));
    at = static_cast<std::size_t>(NextFrame(at, body_bytes));
  }
  return bytes;
}

}  // namespace

void RunOne(std::string_view input) {
  Recover(std::string(input));
  (void)DecodeSegmentHeader("segment", input);
  Pieces pieces(input);
  const std::uint32_t count = pieces.Byte();
  (void)DecodeEntries(pieces.Rest(), count);
  Recover(WithRightChecksums(input));
}

}  // namespace almanac::fuzz
