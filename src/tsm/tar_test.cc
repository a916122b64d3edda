// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Tar streams and file names.
//
// Layer: tsm.
#include "tsm/tar.h"

#include <gmock/gmock.h>

namespace almanac::tsm {
namespace {

std::string Member(std::string_view path, const std::string& content) {
  return TarHeader(path, content.size(), 5'000'000'000) + content +
         std::string(TarPadding(content.size()));
}

/// A member with another type flag. Its name changes by as much, which keeps the checksum.
std::string Typed(char type, const std::string& content) {
  std::string member = Member("x", content);
  member[156] = type;
  member[0] = static_cast<char>('x' - (type - '0'));
  return member;
}

Result<std::vector<TarEntry>> Entries(std::string_view archive) {
  MemorySource source(archive);
  TarReader tar(source);
  std::vector<TarEntry> entries;
  while (true) {
    const Result<std::optional<TarEntry>> next = tar.Next();
    if (!next) return std::unexpected(next.error());
    const std::optional<TarEntry>& entry = *next;
    if (!entry) return entries;
    entries.push_back(*entry);
  }
}

TEST(Tar, ReadsWhatWasWrittenAndStopsAtTheEndMark) {
  const std::string long_path = std::string(200, 'd') + "/größe/1/000000001-000000001.tsm";
  const std::string archive = Member("a", "one") + Member(long_path, std::string(512, 'x')) +
                              Member("empty", "") + std::string(TarEndMark());
  const std::string followed = archive + "more";
  MemorySource source(followed);
  TarReader tar(source);
  EXPECT_EQ(tar.Next().value(), (TarEntry{"a", 3, 5'000'000'000, true}));
  EXPECT_EQ(tar.ReadAll(3).value(), "one");
  EXPECT_EQ(tar.Next().value(), (TarEntry{long_path, 512, 5'000'000'000, true}));
  EXPECT_EQ(tar.Next().value(), (TarEntry{"empty", 0, 5'000'000'000, true}));
  EXPECT_EQ(tar.Next().value(), std::nullopt);
  EXPECT_EQ(tar.position(), archive.size());
}

TEST(Tar, AppliesPaxTimesAndGnuLongNames) {
  const std::string archive = Typed('x', "14 mtime=12.5\n") + Typed('L', "long/name") +
                              Member("short", "") + Typed('5', "") + std::string(TarEndMark());
  const std::vector<TarEntry> entries = Entries(archive).value();
  ASSERT_EQ(entries.size(), 2U);
  EXPECT_EQ(entries[0], (TarEntry{"long/name", 0, 12'500'000'000, true}));
  EXPECT_FALSE(entries[1].is_file);
}

TEST(Tar, CarriesASizeBeyondEightGibibytes) {
  const std::string header = TarHeader("big", 1ULL << 34);
  MemorySource source(header);
  TarReader tar(source);
  EXPECT_EQ(tar.Next().value(), (TarEntry{"big", 1ULL << 34, 0, true}));
  EXPECT_EQ(tar.ReadAll(1 << 20).error().code, ErrorCode::kExhausted);
}

TEST(Tar, RefusesTruncationAndDamagedHeaders) {
  const std::string archive = Member("é", "content") + std::string(TarEndMark());
  for (std::size_t size = 0; size < archive.size(); size += 7) {
    EXPECT_EQ(Entries(archive.substr(0, size)).error().code, ErrorCode::kCorrupt) << size;
  }
  EXPECT_FALSE(Entries("Q" + archive.substr(1)));
  EXPECT_FALSE(Entries(Typed('x', "99 path=a\n") + archive));
  EXPECT_EQ(Entries(Typed('x', std::string(kTarExtensionBytesMax + 1, 'x'))).error().code,
            ErrorCode::kExhausted);
}

TEST(FileName, ParsesOnlyTsmAndTombstoneFiles) {
  EXPECT_EQ(ParseFileName("a-b.c/rp/1/000000012-000000003.tsm"), (FileName{12, 3, false}));
  EXPECT_EQ(FormatFileName({12, 3, true}), "000000012-000000003.tombstone");
  for (const char* name : {"fields.idx", "1-1.tsm.tmp", "1.tsm", "-1.tsm", "1-1", "1-1.tsm/"}) {
    EXPECT_EQ(ParseFileName(name), std::nullopt) << name;
  }
}

}  // namespace
}  // namespace almanac::tsm
