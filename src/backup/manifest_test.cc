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
    EXPECT_FALSE(ParseManifest(text.substr(0, at), "m")) << at;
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

}  // namespace
}  // namespace almanac::backup
