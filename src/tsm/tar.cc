// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Tar headers (POSIX.1-2001, with GNU long names and sizes) and the names of shard files.
//
// Layer: tsm.
#include "tsm/tar.h"

#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include "base/numbers.h"
#include "tsm/big_endian.h"

namespace almanac::tsm {
namespace {

constexpr std::size_t kRecordBytes = 512;
constexpr std::array<char, 2 * kRecordBytes> kZeroes{};
constexpr std::int64_t kNsPerSecond = 1'000'000'000;
/// An entry has at most a PAX header, a long name and a long link name.
constexpr int kExtensionsMax = 8;
constexpr std::uint64_t kOctalMax = 077777777777;
constexpr std::uint64_t kEntryBytesMax = std::numeric_limits<std::int64_t>::max();

struct HeaderField {
  std::size_t offset;
  std::size_t width;
  [[nodiscard]] std::string_view Of(std::string_view header) const {
    return header.substr(offset, width);
  }
};
constexpr HeaderField kName{0, 100};
constexpr HeaderField kMode{100, 8};
constexpr HeaderField kUser{108, 8};
constexpr HeaderField kGroup{116, 8};
constexpr HeaderField kSize{124, 12};
constexpr HeaderField kModified{136, 12};
constexpr HeaderField kChecksum{148, 8};
constexpr HeaderField kMagic{257, 8};
constexpr HeaderField kPrefix{345, 155};
constexpr std::size_t kTypeOffset = 156;
constexpr std::string_view kUstar{
    "ustar\0"
    "00",
    8};

/// What extension headers say about the entry that follows them.
struct Overrides {
  std::optional<std::string> path;
  std::optional<std::uint64_t> size;
  std::optional<std::int64_t> modified_ns;
};

std::string_view UpToNul(std::string_view text) { return text.substr(0, text.find('\0')); }

bool IsZero(std::string_view bytes) { return bytes.find_first_not_of('\0') == bytes.npos; }

std::optional<std::uint64_t> ParseHeaderNumber(std::string_view field) {
  std::uint64_t number = 0;
  if (field.front() == '\x80') {  // GNU: base 256.
    for (const char byte : field.substr(1)) {
      if (number >> 55 != 0) return std::nullopt;
      number = number << 8 | static_cast<unsigned char>(byte);
    }
    return number;
  }
  field = UpToNul(field);
  while (field.starts_with(' ')) field.remove_prefix(1);
  while (field.ends_with(' ')) field.remove_suffix(1);
  for (const char digit : field) {
    if (digit < '0' || digit > '7') return std::nullopt;
    number = number * 8 + static_cast<std::uint64_t>(digit - '0');
  }
  return number;
}

std::uint64_t HeaderChecksum(std::string_view header) {
  std::uint64_t sum = ' ' * kChecksum.width;
  for (const char byte : header) sum += static_cast<unsigned char>(byte);
  for (const char byte : kChecksum.Of(header)) sum -= static_cast<unsigned char>(byte);
  return sum;
}

std::int64_t ClampedNs(std::uint64_t seconds) {
  constexpr std::uint64_t kSecondsMax = std::numeric_limits<std::int64_t>::max() / kNsPerSecond - 1;
  return static_cast<std::int64_t>(std::min(seconds, kSecondsMax)) * kNsPerSecond;
}

/// Seconds with an optional fraction. A time before 1970 counts as 0.
std::optional<std::int64_t> ParsePaxTime(std::string_view text) {
  if (text.starts_with('-')) return 0;
  const std::size_t dot = std::min(text.find('.'), text.size());
  std::string fraction(text.substr(std::min(dot + 1, text.size()), 9));
  fraction.resize(9, '0');
  const std::optional<std::uint64_t> seconds = ParseUnsigned(text.substr(0, dot));
  const std::optional<std::uint64_t> ns = ParseUnsigned(fraction);
  if (!seconds || !ns) return std::nullopt;
  return ClampedNs(*seconds) + static_cast<std::int64_t>(*ns);
}

/// Each record is "<length> <key>=<value>\n", where the length counts the whole record.
bool ParsePax(std::string_view records, Overrides* overrides) {
  while (!records.empty()) {
    const std::size_t space = records.find(' ');
    if (space == records.npos) return false;
    const std::optional<std::uint64_t> length = ParseUnsigned(records.substr(0, space));
    if (!length || *length > records.size() || *length < space + 2) return false;
    if (records[*length - 1] != '\n') return false;
    const std::string_view record = records.substr(space + 1, *length - space - 2);
    records.remove_prefix(*length);
    if (record.starts_with("path=")) {
      overrides->path = std::string(record.substr(5));
    } else if (record.starts_with("size=")) {
      overrides->size = ParseUnsigned(record.substr(5));
      if (!overrides->size || *overrides->size > kEntryBytesMax) return false;
    } else if (record.starts_with("mtime=")) {
      overrides->modified_ns = ParsePaxTime(record.substr(6));
      if (!overrides->modified_ns) return false;
    }
  }
  return true;
}

Result<TarEntry> ParseHeader(std::string_view header) {
  const std::optional<std::uint64_t> size = ParseHeaderNumber(kSize.Of(header));
  if (ParseHeaderNumber(kChecksum.Of(header)) != HeaderChecksum(header) || !size) {
    return Corrupt("a tar header is damaged");
  }
  TarEntry entry;
  entry.path = UpToNul(kName.Of(header));
  const std::string_view prefix = UpToNul(kPrefix.Of(header));
  if (kMagic.Of(header) == kUstar && !prefix.empty()) {
    entry.path = std::string(prefix) + "/" + entry.path;
  }
  entry.size = *size;
  entry.modified_ns = ClampedNs(ParseHeaderNumber(kModified.Of(header)).value_or(0));
  entry.is_file = header[kTypeOffset] == '0' || header[kTypeOffset] == '\0';
  return entry;
}

void PutOctal(HeaderField field, std::uint64_t number, std::string* header) {
  for (std::size_t i = field.width - 1; i-- > 0; number /= 8) {
    (*header)[field.offset + i] = static_cast<char>('0' + number % 8);
  }
}

std::string UstarHeader(std::string_view name, char type, std::uint64_t size,
                        std::int64_t modified_ns) {
  std::string header(kRecordBytes, '\0');
  name.copy(header.data(), kName.width);
  PutOctal(kMode, 0600, &header);
  PutOctal(kUser, 0, &header);
  PutOctal(kGroup, 0, &header);
  PutOctal(kSize, size, &header);
  const auto seconds =
      static_cast<std::uint64_t>(std::max<std::int64_t>(modified_ns, 0) / kNsPerSecond);
  PutOctal(kModified, std::min(seconds, kOctalMax), &header);
  header[kTypeOffset] = type;
  kUstar.copy(header.data() + kMagic.offset, kMagic.width);
  PutOctal(kChecksum, HeaderChecksum(header), &header);
  return header;
}

std::string PaxRecord(std::string_view key, std::string_view value) {
  const std::string rest = " " + std::string(key) + "=" + std::string(value) + "\n";
  std::size_t length = rest.size();
  while (std::to_string(length).size() + rest.size() != length) ++length;
  return std::to_string(length) + rest;
}

std::string NineDigits(std::uint64_t number) {
  const std::string digits = std::to_string(number);
  return std::string(9 - std::min<std::size_t>(digits.size(), 9), '0') + digits;
}

}  // namespace

Status TarReader::Fill(std::span<char> out) {
  while (!out.empty()) {
    const Result<std::size_t> size = source_.Read(out);
    if (!size) return std::unexpected(size.error());
    if (*size == 0) return Corrupt("the tar stream ends without its end mark");
    position_ += *size;
    out = out.subspan(*size);
  }
  return {};
}

Status TarReader::SkipEntry() {
  if (Status skipped = Skip(*this, unread_); !skipped) return skipped;
  std::array<char, kRecordBytes> padding{};
  return Fill(std::span(padding).first(std::exchange(padding_, 0)));
}

Result<std::optional<TarEntry>> TarReader::Next() {
  if (has_ended_) return std::nullopt;
  Overrides overrides;
  std::string header(kRecordBytes, '\0');
  for (int extensions = 0; extensions <= kExtensionsMax; ++extensions) {
    if (Status read = SkipEntry().and_then([&] { return Fill(header); }); !read) {
      return std::unexpected(read.error());
    }
    if (IsZero(header)) {
      if (Status read = Fill(header); !read) return std::unexpected(read.error());
      if (!IsZero(header) || extensions > 0) return Corrupt("the tar end mark is damaged");
      has_ended_ = true;
      return std::nullopt;
    }
    Result<TarEntry> entry = ParseHeader(header);
    if (!entry) return std::unexpected(entry.error());
    const char type = header[kTypeOffset];
    const bool is_extension = type == 'x' || type == 'g' || type == 'L' || type == 'K';
    if (!is_extension) {
      entry->path = overrides.path.value_or(entry->path);
      entry->modified_ns = overrides.modified_ns.value_or(entry->modified_ns);
      // Links, devices, directories and pipes have no content, whatever their size says.
      entry->size = type >= '1' && type <= '6' ? 0 : overrides.size.value_or(entry->size);
    }
    unread_ = entry->size;
    padding_ = TarPadding(entry->size).size();
    if (!is_extension) return std::move(*entry);
    const Result<std::string> text = ReadAll(kTarExtensionBytesMax);
    if (!text) return std::unexpected(text.error());
    if (type == 'L') overrides.path = std::string(UpToNul(*text));
    if (type == 'x' && !ParsePax(*text, &overrides)) return Corrupt("a PAX header is damaged");
  }
  return Corrupt("a tar entry has too many extension headers");
}

Result<std::size_t> TarReader::Read(std::span<char> out) {
  if (unread_ == 0) return 0;
  Result<std::size_t> size = source_.Read(out.first(std::min<std::uint64_t>(out.size(), unread_)));
  if (!size) return size;
  if (*size == 0) return Corrupt("the tar stream ends inside a file");
  unread_ -= *size;
  position_ += *size;
  return size;
}

Result<std::string> TarReader::ReadAll(std::uint64_t bytes_max) {
  if (unread_ > bytes_max) {
    return Fail(ErrorCode::kExhausted, "a tar entry has " + std::to_string(unread_) +
                                           " bytes; the limit is " + std::to_string(bytes_max));
  }
  std::string content;
  // Reserving avoids copies, and touches no page before its bytes arrive.
  content.reserve(std::min<std::uint64_t>(unread_, 64 << 20));
  if (Status read = ReadAppending(*this, unread_, &content); !read) {
    return std::unexpected(read.error());
  }
  return content;
}

std::string TarHeader(std::string_view path, std::uint64_t size, std::int64_t modified_ns) {
  std::string records;
  const bool is_ascii = std::ranges::all_of(path, [](char c) { return c >= ' ' && c <= '~'; });
  if (path.size() > kName.width || !is_ascii) records += PaxRecord("path", path);
  if (size > kOctalMax) records += PaxRecord("size", std::to_string(size));
  std::string out;
  if (!records.empty()) {
    out = UstarHeader("PaxHeader", 'x', records.size(), modified_ns) + records;
    out += TarPadding(records.size());
  }
  return out + UstarHeader(path, '0', size > kOctalMax ? 0 : size, modified_ns);
}

std::string_view TarPadding(std::uint64_t size) {
  return {kZeroes.data(), (kRecordBytes - size % kRecordBytes) % kRecordBytes};
}

std::string_view TarEndMark() { return {kZeroes.data(), kZeroes.size()}; }

std::optional<FileName> ParseFileName(std::string_view path) {
  const std::string_view name = path.substr(path.rfind('/') + 1);  // npos + 1 is 0.
  const std::size_t dash = name.find('-');
  const std::size_t dot = name.find('.');
  if (dot == name.npos || dash > dot) return std::nullopt;
  const std::optional<std::uint64_t> generation = ParseUnsigned(name.substr(0, dash));
  const std::optional<std::uint64_t> sequence =
      ParseUnsigned(name.substr(dash + 1, dot - dash - 1));
  const std::string_view extension = name.substr(dot);
  if (!generation || !sequence || (extension != ".tsm" && extension != ".tombstone")) {
    return std::nullopt;
  }
  return FileName{*generation, *sequence, extension == ".tombstone"};
}

std::string FormatFileName(const FileName& name) {
  return NineDigits(name.generation) + "-" + NineDigits(name.sequence) +
         (name.is_tombstone ? ".tombstone" : ".tsm");
}

}  // namespace almanac::tsm
