// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a statement names, the tombstones for it, and what a delete bars.
#include <gtest/gtest.h>

#include "base/os/posix_file_system.h"
#include "gateway/clients/request.h"
#include "gateway/conversation.h"
#include "gateway/deletes/shard_files.h"
#include "gateway/deletes/unsent_writes.h"
#include "testing/manual_clock.h"
#include "testing/temporary_directory.h"
#include "tsm/file_writer.h"
#include "wire/data_node_codec.h"

namespace almanac::gateway {
namespace {

using namespace std::chrono_literals;
namespace dn = wire::data_node;

std::string Canonical(const std::string& text, const std::string& parameters = "") {
  const auto parsed =
      influxql::ParseDelete(text, BoundParametersOf({.parameters = parameters}), 7'200'000'000'000);
  if (!parsed) return "refused";
  EXPECT_EQ(influxql::ParseDelete(parsed->Text()).value().Text(), parsed->Text());
  return parsed->Text();
}

TEST(DeleteText, IsRefusedWhereTheNodeWouldMisreadIt) {
  for (const std::string condition : {"a > 'x'",
                                      "a <= 'x'",
                                      "a != \"b\"",
                                      "a = b",
                                      "v = 1",
                                      "a",
                                      "true",
                                      "'x' = 'x'",
                                      "a = 'x' + b",
                                      "a = 'x' OR time < 5",
                                      "time < 5 OR time > 9",
                                      "(time < 5 AND a = 'x') OR a = 'y'",
                                      "a = 'y' OR ((\"Time\" < 5))",
                                      "time + 1 > 5",
                                      "time > a",
                                      "a::field = 'x'",
                                      "$a = 'x'",
                                      "time != 5",
                                      "time > 1.5",
                                      "time > 9223372036854775807",
                                      "time > 9223372036854775806 + 5",
                                      "_name != 'm'",
                                      "time < now() - now()",
                                      "time < 5x",
                                      "time < '2027-13-01'"}) {
    EXPECT_EQ(Canonical("delete FROM m WHERE " + condition), "refused") << condition;
  }
  for (const std::string text : {"DELETE", "DELETE FROM rp.m", "DELETE FROM \"\"", "DROP SHARD -1"})
    EXPECT_EQ(Canonical(text), "refused") << text;
}

TEST(DeleteText, HasItsTimesAndParametersResolved) {
  EXPECT_EQ(
      Canonical(
          "DELETE WHERE time > now() - (1h + 0s) AND ((time <= '1970-01-02') AND a != 'it\\'s')"),
      R"(DELETE WHERE "a" != 'it\'s' AND time >= 3600000000001 AND time <= 86400000000000)");
  EXPECT_EQ(Canonical(R"(DROP SERIES FROM /a\/b/, m WHERE a = '' OR b::tag !~ /x/ AND c = 'y')"),
            R"(DROP SERIES FROM /a\/b/, "m" WHERE ("a" = '' OR "b"::tag !~ /x/ AND "c" = 'y'))");
  EXPECT_EQ(Canonical("DELETE FROM $m WHERE a = $v AND b =~ $r AND $t > time",
                      R"({"m":{"identifier":"x\"y"},"v":"' OR a != '","r":{"regex":"a/"},"t":-5})"),
            R"(DELETE FROM "x\"y" WHERE "a" = '\' OR a != \'' AND "b" =~ /a\// AND time <= -6)");
  EXPECT_EQ(Canonical("DELETE FROM m WHERE time < $d", R"({"d":{"duration":"1h OR a = ''"}})"),
            "refused");
}

class ShardFilesTest : public ::testing::Test {
 protected:
  /// Each key has the times 10 to 19.
  void WriteFile(tsm::FileName name, const std::vector<std::string>& keys) {
    std::string bytes;
    tsm::FileWriter writer(tsm::AppendTo(&bytes));
    tsm::Column column;
    for (std::int64_t time = 10; time < 20; ++time) {
      column.times.push_back(time);
      column.values.push_back(0);
    }
    for (const std::string& key : keys) ASSERT_TRUE(writer.Add(key + "#!~#v", column));
    ASSERT_TRUE(writer.Finish());
    ASSERT_TRUE(ReplaceFile(disk_, directory_.path(), FormatFileName(name), bytes));
  }

  /// Returns the tombstones afterwards.
  std::string Erase(const std::string& text) {
    const influxql::Delete statement = influxql::ParseDelete(text).value();
    std::set<std::string> kept;
    const auto erasure =
        files_.Plan({1, 1}, Selection(statement), {statement.first, statement.last}, &kept).value();
    if (!erasure) return "nothing";
    EXPECT_TRUE(files_.Write(*erasure));
    const std::string path = JoinPath(directory_.path(), tsm::FormatFileName({1, 1, true}));
    const auto stored = tsm::Tombstones::Parse(ReadFile(disk_, path, 1 << 20).value()).value();
    std::string shown;
    for (const auto& [key, ranges] : stored.ranges()) {
      const bool is_whole = ranges.front() == tsm::TimeRange();
      shown += key.substr(0, key.find('#')) +
               (is_whole ? " all; " : " " + std::to_string(ranges.size()) + "; ");
    }
    return shown;
  }

  bool IsMisordered(const std::string& text) {
    const influxql::Delete statement = influxql::ParseDelete(text).value();
    return files_.HasMisorderedSeries(Selection(statement)).value();
  }

  testing::TemporaryDirectory directory_;
  PosixFileSystem disk_;
  ShardFiles files_{disk_, directory_.path()};
};

TEST_F(ShardFilesTest, GetTombstonesOnlyForNamedPointsThatAreLeft) {
  WriteFile({1, 1}, {"m", "m,h=a", "m,h=b\\ c", "m2,h=a", "m\\ x,h=a"});
  EXPECT_EQ(Erase("DELETE FROM m WHERE time < 10"), "nothing");
  EXPECT_EQ(Erase("DELETE FROM m WHERE h =~ /^(b c)?$/ AND time < 15"), "m 1; m,h=b\\ c 1; ");
  EXPECT_EQ(Erase("DELETE FROM m WHERE h = '' AND time < 12"), "nothing");
  EXPECT_EQ(Erase("DELETE FROM m, \"m x\" WHERE h != '' AND time > 14"),
            "m 1; m,h=a 1; m,h=b\\ c all; m\\ x,h=a 1; ");
}

TEST_F(ShardFilesTest, LoseOnlyTombstonesWhoseFileIsGone) {
  WriteFile({1, 1}, {"m"});
  for (const unsigned generation : {1U, 2U})
    ASSERT_TRUE(
        ReplaceFile(disk_, directory_.path(), tsm::FormatFileName({generation, 1, true}), ""));
  ASSERT_TRUE(files_.TestWriting());
  ASSERT_TRUE(files_.RemoveOrphans());
  EXPECT_EQ(files_.List(), (std::set<tsm::FileName>{{1, 1}, {1, 1, true}}));
  EXPECT_EQ(disk_.List(directory_.path()).value().size(), 2U);
}

TEST_F(ShardFilesTest, ShowWhichSeriesTheNodeWouldMiss) {
  WriteFile({1, 1}, {"m,h=a!", "m,h=a", "m,h=b", "n,h=a"});
  EXPECT_TRUE(IsMisordered("DROP SERIES WHERE h = 'a'"));
  EXPECT_TRUE(IsMisordered("DROP SERIES WHERE h = 'a!'"));
  EXPECT_FALSE(IsMisordered("DROP SERIES WHERE h = 'b'"));
  EXPECT_FALSE(IsMisordered("DROP MEASUREMENT n"));
}

TEST_F(ShardFilesTest, HandoffCountsOnlyWithUndeliveredBytes) {
  const std::string target = JoinPath(directory_.path(), "4");
  ASSERT_TRUE(disk_.MakeDirectory(target));
  for (const auto& [shard, position] : {std::pair("7", '\3'), {"8", '\0'}, {"9", '\0'}}) {
    ASSERT_TRUE(disk_.MakeDirectory(JoinPath(target, shard)));
    ASSERT_TRUE(
        ReplaceFile(disk_, JoinPath(target, shard), "1", "abc" + std::string(7, '\0') + position));
  }
  EXPECT_EQ(FindQueuedShards(disk_, directory_.path(), {ShardId(7), ShardId(8)}).value(),
            (std::map<ShardId, std::string>{{ShardId(8), "4"}}));
  EXPECT_FALSE(FindQueuedShards(disk_, target + "x", {}));
}

class BarredTraffic : public ::testing::Test {
 protected:
  std::unique_ptr<Conversation> Send(const std::string& record) {
    auto conversation = std::make_unique<Conversation>(shared_);
    conversation->FromAsker(dn::kHeaderByte + record);
    return conversation;
  }

  testing::ManualClock clock_;
  SharedState shared_{clock_, ReadGate(1)};
  Traffic& traffic_ = shared_.traffic;
};

TEST_F(BarredTraffic, AWriteCountsUntilItsAnswerAndIsRefusedWhileItsDatabaseIsDropped) {
  const Traffic::Scope writes{Traffic::Kind::kPeerWrite, {}, {ShardId(3)}};
  const std::string record = dn::EncodeRequest(dn::WriteShardRequest{ShardId(3), {}, "db", "rp"});
  EXPECT_TRUE(traffic_.TakeWritten(writes.shards, true).empty());
  const auto first = Send(record);
  EXPECT_TRUE(traffic_.HasPassFrom(writes, clock_.Now()));
  first->FromNode("answer");
  EXPECT_FALSE(traffic_.HasPassFrom(writes, clock_.Now()));
  EXPECT_EQ(traffic_.TakeWritten(writes.shards, true), writes.shards);
  const Traffic::Ticket other = traffic_.Bar({Traffic::Kind::kAnyWrite, {"other"}});
  EXPECT_EQ(Send(record)->ending(), Ending::kOpen);
  const Traffic::Ticket own = traffic_.Bar({Traffic::Kind::kAnyWrite, {"db"}});
  EXPECT_EQ(Send(record)->ending(), Ending::kReset);
}

TEST_F(BarredTraffic, ABackupWaitsOnlyForItsOwnShard) {
  Traffic::Ticket bar = traffic_.Bar({Traffic::Kind::kBackup, {}, {ShardId(3)}});
  const std::string record = dn::EncodeRequest(dn::BackupShardRequest{ShardId(3), 9});
  const auto barred = Send(record);
  EXPECT_EQ(barred->to_node().size(), 1U);
  EXPECT_GT(Send(dn::EncodeRequest(dn::BackupShardRequest{ShardId(9), 3}))->to_node().size(), 1U);
  bar.reset();
  barred->Resume();
  EXPECT_EQ(barred->to_node().size(), 1 + record.size());
}

TEST_F(BarredTraffic, AHoldEndsByItself) {
  const Traffic::Scope writes{Traffic::Kind::kClientWrite, {"db"}};
  const Traffic::Ticket bar = traffic_.Bar(writes, clock_.Now() + 5s);
  EXPECT_FALSE(traffic_.Pass(writes));
  clock_.Advance(5s);
  EXPECT_TRUE(traffic_.Pass(writes));
  EXPECT_EQ(traffic_.LastWriteTo("db"), clock_.Now());
}

TEST_F(BarredTraffic, AnotherNodesDeleteIsReportedAtItsStartAndItsEnd) {
  for (const auto& [statement, database, reported] :
       {std::tuple<std::string, std::string, std::string>("DROP MEASUREMENT m", "db", "db"),
        {R"(DROP DATABASE "a \"b")", "", "a \"b"},
        {"DROP MEASUREMENT m", std::string(256, 'x'), ""}}) {
    auto conversation = Send(dn::EncodeRequest(dn::StatementRequest{statement, database}));
    EXPECT_EQ(std::exchange(shared_.unordered_deletes, {}), std::set{reported});
    conversation.reset();
    EXPECT_EQ(std::exchange(shared_.unordered_deletes, {}), std::set{reported});
  }
}

}  // namespace
}  // namespace almanac::gateway
