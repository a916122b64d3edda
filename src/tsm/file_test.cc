// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// TSM files: writing, the three ways of reading, damage, and rewriting.
//
// Layer: tsm.
#include <map>

#include <gmock/gmock.h>

#include "testing/faulty_file_system.h"
#include "tsm/file_reader.h"
#include "tsm/file_writer.h"

namespace almanac::tsm {
namespace {

using TimesByKey = std::map<std::string, std::vector<std::int64_t>>;

Column Counting(std::int64_t first, std::int64_t last) {
  Column column;
  column.Reset(ValueType::kInteger);
  for (std::int64_t time = first; time <= last; ++time) {
    column.Add(time, static_cast<std::uint64_t>(time * 3));
  }
  return column;
}

std::string FileOf(std::int64_t last, std::size_t block_values) {
  std::string file;
  FileWriter writer(AppendTo(&file));
  for (const char* key : {"a", "b", "c"}) {
    EXPECT_TRUE(writer.Add(key, Counting(1, last), block_values));
  }
  const std::uint64_t size = writer.Finish().value();
  EXPECT_EQ(size, file.size());
  return file;
}

Result<TimesByKey> TimesOf(Result<FileReader> reader) {
  if (!reader) return std::unexpected(reader.error());
  TimesByKey times;
  Column column;
  while (true) {
    const Result<const Block*> block = reader->Next();
    if (!block) return std::unexpected(block.error());
    if (*block == nullptr) return times;
    if (Status decoded = Decode(**block, &column); !decoded)
      return std::unexpected(decoded.error());
    for (std::size_t i = 0; i < column.size(); ++i) {
      if (column.values[i] != static_cast<std::uint64_t>(column.times[i] * 3)) ADD_FAILURE();
    }
    std::vector<std::int64_t>& all = times[std::string((*block)->key)];
    all.insert(all.end(), column.times.begin(), column.times.end());
  }
}

TEST(TsmFile, AStreamInSmallPiecesReadsLikeMemory) {
  const std::string file = FileOf(20'000, 1000);
  const std::uint64_t offset = ParseFooter(file.substr(file.size() - 8), file.size()).value();
  MemorySource whole(file);
  FunctionSource blocks([&](std::span<char> out) {
    return whole.Read(out.first(std::min<std::size_t>(out.size(), 777)));
  });
  MemorySource index(file);
  ASSERT_TRUE(Skip(index, offset));
  const TimesByKey streamed = TimesOf(FileReader::Open(blocks, index, file.size(), offset)).value();
  EXPECT_EQ(streamed.at("c"), Counting(1, 20'000).times);
  EXPECT_EQ(streamed, TimesOf(FileReader::Open(file)).value());
  std::string rest;
  ASSERT_TRUE(ReadAppending(whole, file.size() - offset, &rest));
  EXPECT_EQ(rest, file.substr(offset)) << "the blocks were read up to the index, and no further";
}

TEST(TsmFile, ALargeIndexGoesThroughItsSpoolAndIsReadFromDisk) {
  testing::FaultyFileSystem files;
  ASSERT_TRUE(files.MakeDirectory("/d"));
  const std::unique_ptr<File> spool = files.Open("/d/spool", OpenMode::kCreate).value();
  std::string bytes;
  FileWriter writer(AppendTo(&bytes), spool.get());
  for (int i = 100; i < 200; ++i) {
    ASSERT_TRUE(writer.Add(std::string(60'000, 'k') + std::to_string(i), Counting(i, i + 1)));
  }
  ASSERT_TRUE(writer.Finish());
  EXPECT_GT(spool->Size().value(), 0U);
  const std::unique_ptr<File> file = files.Open("/d/file", OpenMode::kCreate).value();
  ASSERT_TRUE(file->WriteAt(0, bytes));
  FileReader reader = FileReader::Open(*file).value();
  const FileSummary summary = Check(reader, CheckDepth::kValues).value();
  EXPECT_EQ(summary.keys, 100U);
  EXPECT_EQ(summary.values, 200U);
  EXPECT_EQ(summary.times, (TimeRange{100, 200}));
}

TEST(TsmFile, ReadsBlocksThatWereWrittenOutOfOrder) {
  std::string file;
  FileWriter writer(AppendTo(&file));
  ASSERT_TRUE(writer.Add("a", Counting(5, 6)));
  ASSERT_TRUE(writer.Add("a", Counting(1, 2)));
  ASSERT_TRUE(writer.Finish());
  EXPECT_EQ(TimesOf(FileReader::Open(file)).value(), (TimesByKey{{"a", {5, 6, 1, 2}}}));
}

TEST(TsmFile, FindsEveryCutAndEveryFlippedBitOutsideTheKeys) {
  const std::string file = FileOf(4, 2);
  std::size_t missed = 0;
  for (std::size_t at = 0; at < file.size(); ++at) {
    EXPECT_FALSE(TimesOf(FileReader::Open(file.substr(0, at)))) << at;
    std::string damaged = file;
    damaged[at] = static_cast<char>(damaged[at] ^ 4);
    if (TimesOf(FileReader::Open(damaged))) ++missed;
  }
  EXPECT_EQ(missed, 1U) << "only the last key can change and stay in order";
}

TEST(TsmFile, TheWriterRefusesWhatANodeCouldNotOpen) {
  std::string file;
  FileWriter writer(AppendTo(&file));
  ASSERT_TRUE(writer.Add("b", Counting(1, 1)));
  EXPECT_FALSE(writer.Add("a", Counting(1, 1)));
  EXPECT_FALSE(writer.Add(std::string(65'536, 'c'), Counting(1, 1)));
  Column other = Counting(2, 2);
  other.type = ValueType::kUnsigned;
  EXPECT_FALSE(writer.Add("b", other));
  EXPECT_FALSE(writer.Add("d", Counting(1, 65'536), 1));
}

TEST(TsmFile, RewritingAppliesDeletesAndTheTimeRange) {
  const std::string file = FileOf(9, 3);
  const auto rewritten = [&](const Tombstones& deleted, TimeRange keep) {
    std::string out;
    FileWriter writer(AppendTo(&out));
    FileReader reader = FileReader::Open(file).value();
    const std::uint64_t size = Rewrite(reader, deleted, keep, writer).value();
    EXPECT_EQ(size, out.size());
    return out;
  };
  Tombstones deleted;
  EXPECT_EQ(rewritten(deleted, {}), file);
  EXPECT_EQ(rewritten(deleted, {10, 20}), "");
  deleted.Add("a", {});
  deleted.Add("b", {3, 7});
  EXPECT_EQ(TimesOf(FileReader::Open(rewritten(deleted, {2, 8}))).value(),
            (TimesByKey{{"b", {2, 8}}, {"c", {2, 3, 4, 5, 6, 7, 8}}}));
}

}  // namespace
}  // namespace almanac::tsm
