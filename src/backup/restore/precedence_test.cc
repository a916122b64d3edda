// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which value a node reads after a shard has been united from several archives.
//
// Layer: backup.
#include <map>

#include <gmock/gmock.h>

#include "backup/archive.h"
#include "backup/restore/prepared_shard.h"
#include "backup/store/directory_store.h"
#include "base/check.h"
#include "testing/faulty_file_system.h"
#include "tsm/file_writer.h"

namespace almanac::backup {
namespace {

using ValuesByTime = std::map<std::int64_t, std::uint64_t>;
using FilesOfArchive = std::map<tsm::FileName, ValuesByTime>;

class ReceivedFiles final : public datanode::UploadWriter {
 public:
  Status AddFile(const tsm::FileName& name, std::uint64_t) override {
    CHECK(!files_.contains(name));
    file_ = &files_[name];
    return {};
  }
  Status Write(std::string_view bytes) override { return tsm::AppendTo(file_)(bytes); }
  [[nodiscard]] std::stop_token stop() const override { return {}; }

  /// As a node reads them: the greater name wins.
  [[nodiscard]] ValuesByTime Values() const {
    ValuesByTime values;
    for (const auto& [name, file] : files_) {
      tsm::Column column;
      tsm::FileReader reader = tsm::FileReader::Open(file).value();
      CHECK(tsm::Decode(*reader.Next().value(), &column).has_value());
      for (std::size_t i = 0; i < column.size(); ++i) values[column.times[i]] = column.values[i];
    }
    return values;
  }

 private:
  std::map<tsm::FileName, std::string> files_;
  std::string* file_ = nullptr;
};

/// The oldest archive comes first.
ValuesByTime United(const std::vector<FilesOfArchive>& contents) {
  testing::FaultyFileSystem files;
  CHECK(files.MakeDirectory("/d").has_value());
  ShardArchives archives;
  for (const FilesOfArchive& content : contents) {
    ArchiveEntry entry{"db", "rp", ShardId(3), std::to_string(archives.size()), 0, {}};
    std::string bytes;
    ArchiveWriter archive(tsm::AppendTo(&bytes), &entry);
    for (const auto& [name, values] : content) {
      tsm::Column column;
      column.Reset(tsm::ValueType::kInteger);
      for (const auto& [time, value] : values) column.Add(time, value);
      std::string file;
      tsm::FileWriter writer(tsm::AppendTo(&file));
      CHECK(writer.Add("m#!~#v", column) && writer.Finish());
      tsm::MemorySource source(file);
      CHECK(archive.Add(name, file.size(), source).has_value());
    }
    CHECK(archive.Finish().has_value());
    files.SetContents("/d/" + entry.file_name, bytes);
    archives.insert(archives.begin(), entry);
  }
  const ShardFileOptions options{files, "/d"};
  PreparedShard shard(options);
  ReceivedFiles node;
  CHECK(shard.Read(*OpenDirectory(files, "/d"), archives, {}) && shard.Send(node));
  return node.Values();
}

/// The value at time 1 was overwritten.
FilesOfArchive ThreeFlushes() {
  return {{{1, 1}, {{1, 10}}}, {{2, 1}, {{2, 20}}}, {{3, 1}, {{1, 11}}}};
}

TEST(Precedence, TheLaterArchiveWinsAfterTheGenerationsHaveStartedAgain) {
  EXPECT_EQ(United({{{{4, 2}, {{1, 10}}}}, {{{1, 1}, {{1, 99}}}}}), (ValuesByTime{{1, 99}}));
  EXPECT_EQ(United({ThreeFlushes(), {{{1, 1}, {{1, 99}}}}}).at(1), 99U);
  EXPECT_EQ(United({ThreeFlushes(), {{{2, 2}, {{1, 99}, {2, 20}}}}}).at(1), 99U)
      << "the new files were compacted to a name that the old ones could have got";
}

TEST(Precedence, EachFurtherStartWins) {
  const FilesOfArchive second{{{2, 2}, {{1, 50}, {2, 50}}}};
  EXPECT_EQ(United({{{{7, 3}, {{1, 10}, {2, 10}, {3, 10}}}}, second, {{{1, 1}, {{1, 99}}}}}),
            (ValuesByTime{{1, 99}, {2, 50}, {3, 10}}));
}

TEST(Precedence, ACompactionOfOldValuesLosesToAnUnchangedFile) {
  const ValuesByTime compacted{{1, 10}, {2, 20}};
  const ValuesByTime expected{{1, 11}, {2, 20}};
  EXPECT_EQ(United({ThreeFlushes(), {{{2, 2}, compacted}}}), expected);
  EXPECT_EQ(United({{{{2, 2}, compacted}, {{3, 1}, {{1, 11}}}}, {{{2, 2}, compacted}}}), expected)
      << "the backups overlap";
}

}  // namespace
}  // namespace almanac::backup
