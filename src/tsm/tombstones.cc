// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Tombstone files. Version 1 is a key on each line. Version 2 is a header and records of a key's
// length, the key and two times. Version 3 has the records in gzip, and version 4 in several
// members.
//
// Layer: tsm.
#include "tsm/tombstones.h"

#include <algorithm>
#include <memory>

#include <libdeflate.h>
#include <zlib.h>

#include "base/check.h"
#include "base/numbers.h"
#include "tsm/big_endian.h"

namespace almanac::tsm {
namespace {

constexpr std::uint32_t kVersion2 = 0x1502;
constexpr std::uint32_t kVersion3 = 0x1503;
constexpr std::uint32_t kVersion4 = 0x1504;
constexpr std::size_t kTombstoneKeyBytesMax = 65535;
/// The estimated memory for one key: a map node with its string and vector.
constexpr std::size_t kBytesPerKey = 128;

/// Adds records to a Tombstones as their bytes arrive, within a budget. Repeated records count too,
/// so the budget also bounds the time.
class RecordParser {
 public:
  RecordParser(Tombstones* out, std::size_t bytes_max) : out_(*out), budget_(bytes_max) {}

  Status Add(std::string_view key, TimeRange range) {
    const std::span<const TimeRange> known = out_.Of(key);
    // An insertion before other ranges moves them, so charge the budget for that time.
    const bool moves = !known.empty() && range.first < known.back().first;
    const std::size_t cost = key.size() + 2 * sizeof range + (known.empty() ? kBytesPerKey : 0) +
                             (moves ? known.size() / 16 : 0);
    if (cost > budget_) {
      return Fail(ErrorCode::kExhausted,
                  "a tombstone file has too many deletes; retry after the shard is compacted");
    }
    budget_ -= cost;
    out_.Add(key, range);
    return {};
  }

  Status Feed(std::string_view bytes) {
    pending_ += bytes;
    std::string_view rest = pending_;
    while (rest.size() >= 4) {
      const std::size_t length = Load<std::uint32_t>(rest);
      if (length > kTombstoneKeyBytesMax) return Corrupt("a tombstone's key is too long");
      if (rest.size() < 4 + length + 16) break;
      const char* times = rest.data() + 4 + length;
      Status added = Add(rest.substr(4, length), {LoadTime(times), LoadTime(times + 8)});
      if (!added) return added;
      rest.remove_prefix(4 + length + 16);
    }
    pending_.erase(0, pending_.size() - rest.size());
    return {};
  }

  [[nodiscard]] Status End() const {
    if (!pending_.empty()) return Corrupt("a tombstone file ends inside a record");
    return {};
  }

 private:
  Tombstones& out_;
  std::size_t budget_;
  std::string pending_;
};

Status FeedGzip(std::string_view members, RecordParser* parser) {
  z_stream stream{};
  CHECK(inflateInit2(&stream, 16 + MAX_WBITS) == Z_OK);
  const std::unique_ptr<z_stream, decltype(&inflateEnd)> ender(&stream, inflateEnd);
  stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(members.data()));
  stream.avail_in = static_cast<uInt>(members.size());
  std::string buffer(32 << 10, '\0');
  for (int state = Z_STREAM_END; state != Z_STREAM_END || stream.avail_in > 0;) {
    if (state == Z_STREAM_END) inflateReset(&stream);
    stream.next_out = reinterpret_cast<Bytef*>(buffer.data());
    stream.avail_out = static_cast<uInt>(buffer.size());
    state = inflate(&stream, Z_NO_FLUSH);
    if (state != Z_OK && state != Z_STREAM_END) return Corrupt("a tombstone file is damaged");
    Status fed = parser->Feed({buffer.data(), buffer.size() - stream.avail_out});
    if (!fed) return fed;
  }
  return {};
}

Status FeedLines(std::string_view text, RecordParser* parser) {
  // Without this check, a damaged header of a later version would make its deletes vanish.
  if (text.find('\0') != text.npos) return Corrupt("a tombstone file has an unknown version");
  while (!text.empty()) {
    std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(line.size() + 1, text.size()));
    if (line.ends_with('\r')) line.remove_suffix(1);
    if (line.empty()) continue;
    if (line.size() > kTombstoneKeyBytesMax) return Corrupt("a tombstone's key is too long");
    if (Status added = parser->Add(line, {}); !added) return added;
  }
  return {};
}

}  // namespace

Result<Tombstones> Tombstones::Parse(std::string_view file, std::size_t bytes_max) {
  if (file.size() > std::min(bytes_max, kTombstoneBytesMax)) {
    return Fail(ErrorCode::kExhausted,
                "a tombstone file is too large; retry after the shard is compacted");
  }
  Tombstones tombstones;
  RecordParser parser(&tombstones, bytes_max);
  const std::uint32_t version = file.size() < 4 ? 0 : Load<std::uint32_t>(file);
  Status status;
  if (version == kVersion2) {
    status = parser.Feed(file.substr(4));
  } else if (version == kVersion3 || version == kVersion4) {
    status = FeedGzip(file.substr(4), &parser);
  } else {
    status = FeedLines(file, &parser);
  }
  if (status) status = parser.End();
  if (!status) return std::unexpected(status.error());
  return tombstones;
}

std::string Tombstones::Encode() const {
  std::string records;
  for (const auto& [key, ranges] : ranges_) {
    for (const TimeRange range : ranges) {
      Store(static_cast<std::uint32_t>(key.size()), &records);
      records += key;
      StoreTime(range.first, &records);
      StoreTime(range.last, &records);
    }
  }
  const std::unique_ptr<libdeflate_compressor, decltype(&libdeflate_free_compressor)> compressor(
      libdeflate_alloc_compressor(1), libdeflate_free_compressor);
  CHECK(compressor != nullptr);
  std::string file;
  Store(kVersion4, &file);
  file.resize(4 + libdeflate_gzip_compress_bound(compressor.get(), records.size()));
  file.resize(4 + libdeflate_gzip_compress(compressor.get(), records.data(), records.size(),
                                           file.data() + 4, file.size() - 4));
  return file;
}

void Tombstones::Add(std::string_view key, TimeRange range) {
  if (range.first > range.last) return;
  auto found = ranges_.lower_bound(key);
  if (found == ranges_.end() || found->first != key) {
    found = ranges_.emplace_hint(found, key, std::vector<TimeRange>());
  }
  std::vector<TimeRange>& ranges = found->second;
  const auto begin =
      std::ranges::lower_bound(ranges, ClampedSum(range.first, -1), {}, &TimeRange::last);
  const auto end =
      std::ranges::upper_bound(ranges, ClampedSum(range.last, 1), {}, &TimeRange::first);
  if (begin == end) {
    ranges.insert(begin, range);
    return;
  }
  *begin = {std::min(range.first, begin->first), std::max(range.last, std::prev(end)->last)};
  ranges.erase(std::next(begin), end);
}

void Tombstones::Add(const Tombstones& other) {
  for (const auto& [key, ranges] : other.ranges_) {
    for (const TimeRange range : ranges) Add(key, range);
  }
}

std::span<const TimeRange> Tombstones::Of(std::string_view key) const {
  const auto found = ranges_.find(key);
  if (found == ranges_.end()) return {};
  return found->second;
}

bool Tombstones::Covers(std::string_view key, std::int64_t time) const {
  return Covers(key, TimeRange{time, time});
}

bool Tombstones::Covers(std::string_view key, TimeRange range) const {
  const std::span<const TimeRange> ranges = Of(key);
  const auto found = std::ranges::lower_bound(ranges, range.first, {}, &TimeRange::last);
  return found != ranges.end() && found->Contains(range);
}

bool Tombstones::Overlaps(std::string_view key, TimeRange range) const {
  const std::span<const TimeRange> ranges = Of(key);
  const auto found = std::ranges::lower_bound(ranges, range.first, {}, &TimeRange::last);
  return found != ranges.end() && found->Overlaps(range);
}

}  // namespace almanac::tsm
