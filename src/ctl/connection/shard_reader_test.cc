// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/connection/shard_reader.h"

#include <algorithm>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "testing/answering_node.h"
#include "testing/kits/run_test_kit.h"

namespace almanac::ctl {
namespace {

constexpr std::string_view kTwoShards =
    R"([{"id":12,"database":"d\u00e4\"b","later":{"id":1,"owners":[{"id":9}]},"retention-policy":"rp",)"
    R"("owners":[{"id":4,"tcpAddr":"a:8088","size":-1,"x":[{"id":7}]},3],"replica-n":2},"odd",)"
    R"({"id":13,"database":7,"owners":null}])"
    "\n";

TEST(ShardReader, ReadsTheSameWhereverTheBytesAreCut) {
  for (std::size_t cut = 0; cut <= kTwoShards.size(); ++cut) {
    std::vector<ShownShard> shards;
    ShardReader reader([&](const ShownShard& shard) { shards.push_back(shard); });
    reader.Feed(kTwoShards.substr(0, cut));
    reader.Feed(kTwoShards.substr(cut));
    ASSERT_TRUE(reader.Finish()) << cut;
    ASSERT_EQ(shards.size(), 2U) << cut;
    EXPECT_EQ(shards[0].id, 12U);
    EXPECT_EQ(shards[0].database, "d\u00e4\"b");
    EXPECT_EQ(shards[0].replica_n, 2U);
    ASSERT_EQ(shards[0].owners.size(), 1U);
    EXPECT_EQ(shards[0].owners[0].id, 4U);
    EXPECT_EQ(shards[0].owners[0].tcp_address, "a:8088");
    EXPECT_EQ(shards[0].owners[0].size_bytes, -1);
    EXPECT_EQ(shards[1].database + shards[1].retention_policy, "");
    EXPECT_TRUE(shards[1].owners.empty());
  }
}

TEST(ShardReader, RefusesWhatIsNoWholeList) {
  EXPECT_TRUE(ParseShards("null"));
  for (const char* body : {"", "[{\"id\":1}", "[] []", "{\"a\":{\"id\":1}}", "7", "<html>"}) {
    EXPECT_FALSE(ParseShards(body)) << body;
  }
}

TEST(ShowShardsCommand, PrintsAListBeyondTheHeldOutputWhole) {
  constexpr int kListed = 10000;
  std::string body;
  for (int id = 1; id <= kListed; ++id) {
    body += (id == 1 ? "[" : ",") + std::string("{\"id\":") + std::to_string(id) +
            ",\"database\":\"" + std::string(1000, 'd') + "\"}";
  }
  testing::AnsweringNode node;
  node.Set("/show-shards", 200, body + "]\n");
  const Ran table = Call("influxd-ctl", {"-bind", node.address(), "show-shards"});
  EXPECT_EQ(table.status, 0) << table.err;
  EXPECT_EQ(std::ranges::count(table.out, '\n'), kListed + 3);
  EXPECT_TRUE(Call("influxd-ctl", {"-bind", node.address(), "show-shards", "-o", "json"}).out ==
              body + "]\n");
  node.Set("/show-shards", 200, body);
  EXPECT_NE(Call("influxd-ctl", {"-bind", node.address(), "show-shards"}).status, 0);
}

TEST(ShowShardsCommand, FiltersWhatAServerWithoutFiltersSends) {
  testing::AnsweringNode node;
  node.Set("/show-shards", 200, std::string(kTwoShards));
  const Ran table = Call("influxd-ctl", {"-bind", node.address(), "show-shards", "-node", "4"});
  EXPECT_NE(table.out.find("\n12 "), std::string::npos) << table.out;
  EXPECT_EQ(table.out.find("\n13 "), std::string::npos) << table.out;
  const Ran json =
      Call("influxd-ctl", {"-bind", node.address(), "show-shards", "-node", "4", "-o", "json"});
  EXPECT_NE(json.err.find("does not filter shards"), std::string::npos) << json.err;
}

TEST(ShowShardsCommand, FindsANameThatIsNotUtf8) {
  testing::AnsweringNode node;
  node.Set("/show-shards", 200, R"([{"id":7,"database":"bad\ufffd"}])");
  const Ran table = Call("influxd-ctl", {"-bind", node.address(), "show-shards", "-db", "bad\xff"});
  EXPECT_NE(table.out.find("\n7 "), std::string::npos) << table.out << table.err;
}

TEST(ShowShardsCommand, AUsageErrorWithAFilterExitsWith2) {
  testing::AnsweringNode node;
  EXPECT_EQ(Call("influxd-ctl", {"-bind", node.address(), "show-shards", "-m", "-db", "d"}).status,
            2);
  EXPECT_EQ(Call("influxd-ctl", {"-bind", node.address(), "show-shards", "-db", "d", "x"}).status,
            2);
}

}  // namespace
}  // namespace almanac::ctl
