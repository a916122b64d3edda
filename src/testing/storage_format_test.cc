// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The examples in docs/internals/storage_format.md are what the programs write, byte by byte, and
// what they read back.
#include <gtest/gtest.h>

#include <algorithm>
#include <fstream>
#include <iomanip>
#include <sstream>
#include <string>

#include "base/text/hex.h"
#include "consensus/raft/log/segmented_log.h"
#include "consensus/raft/snapshot/file_snapshot_store.h"
#include "consensus/state_files.h"
#include "store/node_file.h"
#include "testing/faulty_file_system.h"

namespace almanac::testing {
namespace {

using consensus::SnapshotPosition;
using namespace consensus::raft;  // NOLINT: three formats of that layer, in one test.

constexpr const char* kDirectory = "/d";

std::string Document() {
  std::ifstream in(ALMANAC_STORAGE_FORMAT);
  std::stringstream text;
  text << in.rdbuf();
  return text.str();
}

/// The fenced block behind `<!-- example: NAME -->`.
std::string Block(const std::string& name) {
  const std::string text = Document();
  const std::size_t mark = text.find("<!-- example: " + name + " -->");
  if (mark == std::string::npos) return {};
  const std::size_t fence = text.find("```", mark);
  const std::size_t begin = text.find('\n', fence) + 1;
  return text.substr(begin, text.find("```", begin) - begin);
}

/// Lines of "offset: hexadecimal bytes   explanation"; what they leave out is zero.
std::string BytesOf(const std::string& block, std::size_t size) {
  std::string out(size, '\0');
  std::istringstream lines(block);
  for (std::string line; std::getline(lines, line);) {
    const std::size_t colon = line.find(':');
    if (colon == std::string::npos) continue;
    const std::size_t offset = std::stoul(line.substr(0, colon));
    std::string hex = line.substr(colon + 1, line.find("   ", colon + 2) - colon - 1);
    std::erase(hex, ' ');
    const std::string bytes = HexDecode(hex).value();
    if (out.size() < offset + bytes.size()) out.resize(offset + bytes.size(), '\0');
    out.replace(offset, bytes.size(), bytes);
  }
  return out;
}

/// For the message of a failure: the lines that would be right, without explanations.
std::string Dump(const std::string& bytes) {
  std::ostringstream out;
  for (std::size_t at = 0; at < bytes.size(); at += 8) {
    const std::string part = bytes.substr(at, 8);
    if (std::ranges::all_of(part, [](char c) { return c == '\0'; })) continue;
    out << std::setw(4) << at << ": ";
    for (const char c : part) out << HexEncode(std::string(1, c)) << ' ';
    out << '\n';
  }
  return out.str();
}

class StorageFormat : public ::testing::Test {
 protected:
  StorageFormat() { EXPECT_TRUE(files_.MakeDirectory(kDirectory)); }
  [[nodiscard]] Result<OpenedLog> OpenLog() {
    return SegmentedLog::Open(files_, kDirectory, {8192, 0x0807060504030201, {}}, LogIndex(5),
                              Term(2));
  }
  FaultyFileSystem files_;
};

TEST_F(StorageFormat, OfALogSegment) {
  const std::string path = JoinPath(kDirectory, consensus::LogSegmentName(1));
  auto opened = OpenLog().value();
  const EntryView entry{LogIndex(6), Term(3), EntryType::kNormal, "data", ""};
  opened.log->Write({{&entry, 1}, HardState{Term(3), RaftId(1), LogIndex(5)}, true},
                    [](const Status& done) { ASSERT_TRUE(done); });
  const std::string expected = BytesOf(Block("log segment"), 8192);
  EXPECT_EQ(files_.Contents(path), expected) << Dump(files_.Contents(path));

  files_.SetContents(path, expected);
  opened = OpenLog().value();
  EXPECT_EQ(opened.recovered.hard_state, (HardState{Term(3), RaftId(1), LogIndex(5)}));
  ASSERT_EQ(opened.recovered.entries.size(), 1U);
  EXPECT_EQ(opened.recovered.entries[0].data, "data");
}

TEST_F(StorageFormat, OfASnapshot) {
  SnapshotMeta meta;
  meta.index = LogIndex(5);
  meta.term = Term(2);
  meta.configuration.voters = {RaftId(1), RaftId(2)};
  const std::string path =
      JoinPath(kDirectory, consensus::SnapshotName(SnapshotPosition{meta.index, meta.term}));
  {
    auto store = FileSnapshotStore::Load(files_, kDirectory).value();
    auto writer = store->Create(meta).value();
    ASSERT_TRUE(writer->Append("state"));
    ASSERT_TRUE(writer->Finish());
  }
  const std::string expected = BytesOf(Block("snapshot"), 0);
  EXPECT_EQ(files_.Contents(path), expected) << Dump(files_.Contents(path));

  files_.SetContents(path, expected);
  const auto store = FileSnapshotStore::Load(files_, kDirectory).value();
  EXPECT_EQ(store->newest(), meta);
  auto reader = store->Open(meta.index, meta.term).value();
  EXPECT_EQ(reader->Next().value(), "state");
}

TEST_F(StorageFormat, OfNodeJson) {
  store::NodeIdentity identity;
  identity.state = store::NodeState::kMember;
  identity.node_id = NodeId(3);
  identity.raft_id = RaftId(2);
  for (std::size_t i = 0; i < identity.group.size(); ++i) {
    identity.group[i] = static_cast<std::uint8_t>(i * 16);
  }
  identity.http = "meta2:8091";
  identity.raft = "meta2:8089";
  store::NodeFile file(files_, kDirectory);
  ASSERT_TRUE(file.Save(identity));
  EXPECT_EQ(files_.Contents("/d/node.json"), Block("node.json"));
  EXPECT_EQ(files_.Contents("/d/node.json.sum"), Block("node.json.sum"));
  EXPECT_EQ(file.Load().value(), identity);
}

}  // namespace
}  // namespace almanac::testing
