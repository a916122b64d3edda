// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Manifests: Almanac's, InfluxDB's, and edited ones.
//
// Layer: backup.
#include "backup/manifest.h"

#include <gmock/gmock.h>

namespace almanac::backup {
namespace {

Manifest SampleManifest() {
  Manifest manifest;
  manifest.name = "m";
  manifest.meta = {"1.meta", 5, "aa"};
  manifest.cluster_id = ~0ULL;
  manifest.selection = {"d\xff\"", "rp", ShardId(3), {-5, 7}};
  manifest.files = {
      {"d\xff\"", "rp", ShardId(3), "1.s3.tar.gz", 9, {8}, "bb", 7, {{NodeId(2), {6, {5}}}}, 4}};
  ArchiveEntry set_aside = manifest.files[0];
  set_aside.database = "d";
  set_aside.type = tsm::ValueType::kUnsigned;
  manifest.files[0].set_aside = {set_aside};
  manifest.files[0].proof = Proof::kSize;
  manifest.files[0].is_uncompared = true;
  manifest.unconfirmed_nodes = {"data2:8088"};
  manifest.may_miss_loss = true;
  manifest.earlier_points["0.manifest"] = {ShardId(3), ShardId(4)};
  manifest.events_until = {12};
  manifest.doubts[ShardId(3)] = {"one", "two"};
  manifest.unseen_queues = {"data1:8088"};
  return manifest;
}

std::string StockManifest(const std::string& files) {
  return R"({"meta": {"fileName": "1.meta", "size": 5}, "limited": false, "files": )" + files + "}";
}

std::string StockEntry(const std::string& name, const std::string& id = "1") {
  return R"({"database": "d", "policy": "p", "shardID": )" + id + R"(, "fileName": ")" + name +
         R"(", "size": 1, "lastModified": 0})";
}

TEST(Manifest, SurvivesARoundTrip) {
  EXPECT_EQ(ParseManifest(EncodeManifest(SampleManifest()), "m").value(), SampleManifest());
}

TEST(Manifest, EveryChangedOrMissingByteIsNoticed) {
  const std::string text = EncodeManifest(SampleManifest());
  for (std::size_t at = 0; at < text.size(); ++at) {
    std::string edited = text;
    edited[at] = static_cast<char>(edited[at] ^ 1);
    EXPECT_FALSE(ParseManifest(edited, "m")) << edited;
    EXPECT_EQ(ParseManifest(text.substr(0, at), "m").has_value(), text[at] == '\n') << at;
  }
  EXPECT_FALSE(ParseManifest("{" + text.substr(text.find(',') + 1), "m")) << "without the checksum";
}

TEST(Manifest, ReadsThoseOfInfluxDb) {
  EXPECT_TRUE(ParseManifest(StockManifest("null"), "m").value().files.empty());
  const Manifest read =
      ParseManifest(StockManifest("[" + StockEntry("1.s1.tar.gz") + "]"), "m").value();
  EXPECT_FALSE(read.is_almanacs());
  EXPECT_EQ(read.files.at(0).file_name, "1.s1.tar.gz");
}

TEST(Manifest, RefusesPathsWrongTypesAndRepeatedShards) {
  for (const std::string& entries :
       {StockEntry("../x.tar.gz"), StockEntry("/x.tar.gz"), StockEntry("x.meta"),
        StockEntry("x\\u0000.tar.gz"), StockEntry("x.tar.gz", "-1"), StockEntry("x.tar.gz", "1.5"),
        StockEntry("x.tar.gz", "\"1\""), std::string("7"),
        StockEntry("x.tar.gz") + "," + StockEntry("y.tar.gz")}) {
    EXPECT_FALSE(ParseManifest(StockManifest("[" + entries + "]"), "m")) << entries;
  }
  EXPECT_FALSE(ParseManifest("{}", "m"));
}

TEST(Manifest, SurvivesTheConversionsOfText) {
  Manifest manifest = SampleManifest();
  manifest.selection = {};
  manifest.files[0].database = "a b";
  manifest.files[0].set_aside.clear();
  for (std::uint64_t id = 4; id < 500; ++id) {
    manifest.files.push_back(manifest.files[0]);
    manifest.files.back().shard = ShardId(id);
  }
  const std::string text = EncodeManifest(manifest);
  std::string indented;
  std::string little = "\xff\xfe";
  std::string big = "\xfe\xff";
  for (const char c : text) {
    indented += c == ',' || c == '[' || c == '\n' ? c + std::string("\r\n\t") : std::string(1, c);
    little += {c, '\0'};
    big += {'\0', c};
  }
  for (const std::string& saved : {"\xef\xbb\xbf" + text, indented, little, big}) {
    EXPECT_TRUE(ParseManifest(saved, "m") == manifest) << saved.substr(0, 20);
  }
  std::string renamed = text;
  renamed.erase(renamed.find("a b") + 1, 1);
  EXPECT_FALSE(ParseManifest(renamed, "m")) << "a space within a name counts";
}

TEST(Manifest, RefusesBrokenLists) {
  const std::string entry = StockEntry("x.tar.gz");
  for (const std::string& list : {"[" + entry + ",]", "[," + entry + "]", "[" + entry + "}",
                                  "[" + entry + entry + "]", "[[" + entry + "]]", entry}) {
    EXPECT_FALSE(ParseManifest(StockManifest(list), "m")) << list;
  }
  EXPECT_TRUE(ParseManifest(StockManifest("[ ]"), "m"));
}

TEST(Manifest, RefusesALargeFileOfAnotherKindAtItsStart) {
  for (const std::string start :
       {"[", R"({"files":[)", R"({"other":[)", R"({"files":[{"copies":[)"}) {
    std::uint64_t taken = 0;
    tsm::FunctionSource numbers([&](std::span<char> out) -> Result<std::size_t> {
      for (char& c : out) {
        c = taken < start.size() ? start[taken] : "1,"[(taken - start.size()) % 2];
        ++taken;
      }
      return out.size();
    });
    EXPECT_EQ(ParseManifest(numbers, 100'000'000, "m").error().code, ErrorCode::kCorrupt);
    EXPECT_LT(taken, 1U << 20) << start;
  }
}

TEST(Manifest, NamesTheFormatOfInfluxDb2) {
  for (const std::string rest :
       {R"("files": [{"bucketID": "a", "fileName": "1.s1.tar.gz"}]})", R"("buckets": []})"}) {
    const auto read = ParseManifest(R"({"kv": {"fileName": "1.bolt.gz"}, )" + rest, "m");
    EXPECT_THAT(read.error().message, ::testing::HasSubstr("InfluxDB 2.x"));
  }
}

}  // namespace
}  // namespace almanac::backup
