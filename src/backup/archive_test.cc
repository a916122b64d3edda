// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Archives and the tar streams in them.
//
// Layer: backup.
#include "backup/archive.h"

#include <map>

#include <gmock/gmock.h>
#include <libdeflate.h>

#include "testing/faulty_file_system.h"
#include "testing/kits/backup_test_kit.h"

namespace almanac::backup {
namespace {

std::string TarMember(const std::string& path, const std::string& content) {
  return tsm::TarHeader(path, content.size()) + content +
         std::string(tsm::TarPadding(content.size()));
}

std::string FileOfKeys(const std::vector<std::pair<std::string, tsm::ValueType>>& keys) {
  std::string file;
  tsm::FileWriter writer(tsm::AppendTo(&file));
  for (const auto& [key, type] : keys) CHECK(writer.Add(key, {type, {1}, {1}, ""}).has_value());
  CHECK(writer.Finish().has_value());
  return file;
}

class ArchiveTest : public ::testing::Test {
 protected:
  ArchiveTest() { CHECK(files_.MakeDirectory("/d")); }

  std::string Pack(const std::string& file) {
    std::string bytes;
    ArchiveWriter writer(tsm::AppendTo(&bytes), &entry_);
    tsm::MemorySource content(file);
    CHECK(writer.Add({4, 2, false}, file.size(), content) && writer.Finish());
    return bytes;
  }
  Status Unpack(std::string_view bytes) {
    tsm::MemorySource source(bytes);
    return ReadArchive(source, entry_, options_, keep_);
  }
  Status Untar(const std::string& members, NewerArchives* newer = nullptr) {
    const std::string tar = members + std::string(tsm::TarEndMark());
    tsm::MemorySource source(tar);
    return ReadShardFiles(source, "db/rp/3/", options_, keep_, newer);
  }

  testing::FaultyFileSystem files_;
  ShardFileOptions options_{files_, "/d"};
  ArchiveEntry entry_{"db", "rp", ShardId(3), "a.tar.gz", 0, {}};
  std::map<std::string, std::string> seen_;
  const FileVisitor keep_ = [this](const tsm::FileName& name, std::uint64_t size,
                                   tsm::Source& content) {
    return tsm::ReadAppending(content, size, &seen_[tsm::FormatFileName(name)]);
  };
};

TEST_F(ArchiveTest, AFileOfSeveralMembersSurvivesARoundTrip) {
  const std::string file = TsmFileUpTo(150'000);
  const std::string bytes = Pack(file);
  EXPECT_EQ(entry_.sha256, Sha256::Of(bytes));
  EXPECT_EQ(entry_.tsm_bytes, file.size());
  EXPECT_EQ(entry_.file_bytes, bytes.size());
  ASSERT_TRUE(Unpack(bytes));
  EXPECT_TRUE(seen_.at("000000004-000000002.tsm") == file);
}

TEST_F(ArchiveTest, ReadsOneLargeMemberAsInfluxDbWritesIt) {
  const std::string file = TsmFileUpTo(400'000);
  const std::string tar = TarMember("db/rp/3/1-1.tsm", file) + std::string(tsm::TarEndMark());
  libdeflate_compressor* const stored = libdeflate_alloc_compressor(0);
  std::string bytes(2 * tar.size(), '\0');
  bytes.resize(
      libdeflate_gzip_compress(stored, tar.data(), tar.size(), bytes.data(), bytes.size()));
  libdeflate_free_compressor(stored);
  ASSERT_TRUE(Unpack(bytes));
  EXPECT_TRUE(seen_.at("000000001-000000001.tsm") == file);
  EXPECT_FALSE(Unpack(bytes.substr(0, bytes.size() - 1)));
}

TEST_F(ArchiveTest, EveryFlippedOrMissingByteIsNoticed) {
  const std::string bytes = Pack(TsmFileUpTo(3));
  for (std::size_t at = 0; at < bytes.size(); ++at) {
    std::string damaged = bytes;
    damaged[at] = static_cast<char>(damaged[at] ^ 2);
    EXPECT_FALSE(Unpack(damaged)) << at;
  }
  entry_.sha256.clear();
  for (std::size_t at = 0; at < bytes.size(); ++at) EXPECT_FALSE(Unpack(bytes.substr(0, at))) << at;
  EXPECT_FALSE(Unpack(bytes + bytes));
  ASSERT_TRUE(Unpack(bytes));
  entry_.shard = ShardId(4);
  EXPECT_FALSE(Unpack(bytes)) << "the archive of another shard";
}

TEST_F(ArchiveTest, DeletesApplyToTheirOwnFileInMemoryAndOnDisk) {
  tsm::Tombstones some;
  some.Add("k", {4, 9});
  tsm::Tombstones all;
  all.Add("k", {});
  const std::string file = TsmFileUpTo(9);
  for (const std::uint64_t memory : {1U << 20, 10U}) {
    options_.memory_bytes_max = memory;
    seen_.clear();
    ASSERT_TRUE(Untar(TarMember("db/rp/3/1-1.tombstone", some.Encode()) +
                      TarMember("db/rp/3/1-1.tsm", file) + TarMember("db/rp/3/2-1.tsm", file) +
                      TarMember("db/rp/3/3-1.tombstone", all.Encode()) +
                      TarMember("db/rp/3/3-1.tsm", file) + TarMember("db/rp/3/fields.idx", "x")));
    EXPECT_EQ(seen_,
              (std::map<std::string, std::string>{{"000000001-000000001.tsm", TsmFileUpTo(3)},
                                                  {"000000002-000000001.tsm", file}}));
    EXPECT_TRUE(files_.List("/d").value().empty());
  }
}

TEST_F(ArchiveTest, RefusesATombstoneThatWouldNotBeApplied) {
  const std::string tombstone = TarMember("db/rp/3/1-1.tombstone", tsm::Tombstones().Encode());
  const std::string first = TarMember("db/rp/3/1-1.tsm", TsmFileUpTo(2));
  EXPECT_FALSE(Untar(tombstone));
  EXPECT_FALSE(Untar(first + tombstone));
  EXPECT_FALSE(Untar(tombstone + TarMember("db/rp/3/2-1.tsm", TsmFileUpTo(2))));
  EXPECT_FALSE(Untar(first + first));
}

TEST_F(ArchiveTest, AnIncrementDeletesFromOlderArchivesButNotFromLaterWrites) {
  tsm::Tombstones some;
  some.Add("k", {4, 9});
  const std::string file = TsmFileUpTo(9);
  const auto with = [&](const std::string& name) { return TarMember("db/rp/3/" + name, file); };
  const std::string tombstone = TarMember("db/rp/3/2-2.tombstone", some.Encode());
  NewerArchives newer;
  ASSERT_TRUE(Untar(tombstone + with("3-1.tsm") + with("4-1.tsm"), &newer));
  EXPECT_EQ(newer.FindMissing(), (tsm::FileName{2, 2, false}));
  // The backups overlap, and 2-2 is the compaction of 1-1 and 2-1.
  ASSERT_TRUE(Untar(with("2-2.tsm") + with("3-1.tsm"), &newer));
  ASSERT_TRUE(Untar(with("1-1.tsm") + with("2-1.tsm"), &newer));
  EXPECT_EQ(newer.FindMissing(), std::nullopt);
  EXPECT_EQ(seen_, (std::map<std::string, std::string>{{"000000001-000000001.tsm", TsmFileUpTo(3)},
                                                       {"000000002-000000001.tsm", TsmFileUpTo(3)},
                                                       {"000000002-000000002.tsm", TsmFileUpTo(3)},
                                                       {"000000003-000000001.tsm", file},
                                                       {"000000004-000000001.tsm", file}}));
}

TEST_F(ArchiveTest, AFieldKeepsTheTypeThatItHasInTheNewestArchive) {
  using enum tsm::ValueType;
  const std::string retyped = FileOfKeys({{"m,h=new#!~#f", kInteger}});
  NewerArchives newer;
  ASSERT_TRUE(Untar(TarMember("db/rp/3/2-1.tsm", retyped), &newer));
  const std::string old = FileOfKeys({{"m,h=old#!~#f", kFloat}, {"n#!~#f", kFloat}});
  ASSERT_TRUE(Untar(TarMember("db/rp/3/1-1.tsm", old), &newer));
  EXPECT_EQ(seen_.at("000000001-000000001.tsm"), FileOfKeys({{"n#!~#f", kFloat}}));
  EXPECT_EQ(seen_.at("000000002-000000001.tsm"), retyped);
}

TEST_F(ArchiveTest, RefusesAFieldWithTwoTypesUnlessOneWasDeleted) {
  using enum tsm::ValueType;
  const std::string floats = TarMember("db/rp/3/1-1.tsm", FileOfKeys({{"m\\,1,h=a#!~#f", kFloat}}));
  const auto integers = [](const std::string& key) {
    return TarMember("db/rp/3/2-1.tsm", FileOfKeys({{key, kInteger}}));
  };
  EXPECT_THAT(Untar(floats + integers("m\\,1#!~#f")).error().message,
              ::testing::StartsWith(R"(field "f" of measurement "m,1" has float and integer)"));
  EXPECT_TRUE(Untar(floats + integers("m\\,2#!~#f")));
  EXPECT_TRUE(Untar(floats + integers("m\\,1#!~#g")));
  tsm::Tombstones all;
  all.Add("m\\,1,h=a#!~#f", {});
  EXPECT_TRUE(
      Untar(TarMember("db/rp/3/1-1.tombstone", all.Encode()) + floats + integers("m\\,1#!~#f")));
}

TEST_F(ArchiveTest, SplitsAFileIntoOnePartForEachForeignType) {
  using enum tsm::ValueType;
  for (const std::uint64_t memory : {1U << 20, 10U}) {
    options_.memory_bytes_max = memory;
    SpooledFile file(options_);
    ASSERT_TRUE(file.Append(FileOfKeys({{"m,h=a#!~#f", kFloat},
                                        {"m,h=b#!~#f", kInteger},
                                        {"m,h=b#!~#g", kInteger},
                                        {"m,h=c#!~#f", kBoolean}})));
    std::map<std::optional<tsm::ValueType>, std::string> parts;
    FieldTypes types;
    ASSERT_TRUE(SplitByType(file, &types, options_, [&](auto type, const SpooledFile& part) {
      return tsm::ReadAppending(*part.ReadFrom(0), part.size(), &parts[type]);
    }));
    EXPECT_EQ(parts,
              (decltype(parts){
                  {std::nullopt, FileOfKeys({{"m,h=a#!~#f", kFloat}, {"m,h=b#!~#g", kInteger}})},
                  {kInteger, FileOfKeys({{"m,h=b#!~#f", kInteger}})},
                  {kBoolean, FileOfKeys({{"m,h=c#!~#f", kBoolean}})}}));
  }
}

TEST_F(ArchiveTest, AFileWhoseNameWasUsedAgainIsNotCutByTheOldTombstone) {
  tsm::Tombstones all;
  all.Add("k", {});
  NewerArchives newer;
  ASSERT_TRUE(Untar(TarMember("db/rp/3/1-1.tsm", TsmFileUpTo(2)), &newer));
  ASSERT_TRUE(Untar(TarMember("db/rp/3/1-1.tombstone", all.Encode()) +
                        TarMember("db/rp/3/1-1.tsm", TsmFileUpTo(9)),
                    &newer));
  EXPECT_EQ(seen_,
            (std::map<std::string, std::string>{{"000000001-000000001.tsm", TsmFileUpTo(2)}}));
}

}  // namespace
}  // namespace almanac::backup
