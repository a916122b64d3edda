// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/announcements/announcement_table.h"

#include <limits>

#include <gtest/gtest.h>

#include "base/limits.h"
#include "testing/manual_clock.h"

namespace almanac::server {
namespace {

using std::chrono::minutes;
using std::chrono::seconds;

class AnnouncementTableTest : public ::testing::Test {
 protected:
  static Announcement Of(std::string tcp, std::string version,
                         std::optional<WallTime> time = std::nullopt) {
    Announcement out;
    out.tcp_address = std::move(tcp);
    out.version = std::move(version);
    out.time = time;
    return out;
  }
  WallTime Ago(Duration age) const { return WallTime{clock_.WallNow().unix_nanos - age.count()}; }
  std::string VersionOf(std::string_view tcp) const {
    const auto found = table_.Find(tcp);
    return found ? found->version : "";
  }

  testing::ManualClock clock_;
  AnnouncementTable::Addresses registered_;
  AnnouncementTable table_{"self:8089", seconds(30), clock_, [this] { return registered_; }};
};

TEST_F(AnnouncementTableTest, TheReceiversClockCountsForWhoSpeaksItself) {
  ASSERT_TRUE(table_.Hear(Of("d:1", "a", WallTime{std::numeric_limits<std::int64_t>::max()})));
  clock_.Advance(seconds(30));
  EXPECT_EQ(VersionOf("d:1"), "a");
  clock_.Advance(seconds(1));
  EXPECT_EQ(VersionOf("d:1"), "");
  EXPECT_TRUE(table_.All().empty());
}

TEST_F(AnnouncementTableTest, HearsayNeverReplacesWhatIsNewer) {
  clock_.Advance(seconds(100));
  ASSERT_TRUE(table_.Hear(Of("d:1", "new")));
  clock_.Advance(seconds(5));
  table_.Merge({Of("d:1", "old", Ago(seconds(6)))});
  EXPECT_EQ(VersionOf("d:1"), "new");
  table_.Merge({Of("d:1", "newer", Ago(seconds(4)))});
  EXPECT_EQ(VersionOf("d:1"), "newer");
  clock_.Advance(seconds(27));
  EXPECT_EQ(VersionOf("d:1"), "") << "the age that it came with counts";
}

TEST_F(AnnouncementTableTest, HearsayFromTheFutureIsNowAndWithoutATimeNothing) {
  table_.Merge({Of("d:1", "future", WallTime{std::numeric_limits<std::int64_t>::max()}),
                Of("d:2", "timeless"), Of("d:3", "past", WallTime{0}),
                Of("d:4", "long past", WallTime{std::numeric_limits<std::int64_t>::min()})});
  EXPECT_EQ(VersionOf("d:1"), "future");
  EXPECT_EQ(table_.All().size(), 1U);
  EXPECT_EQ(table_.All()[0].time, clock_.WallNow());
  clock_.Advance(seconds(31));
  EXPECT_EQ(VersionOf("d:1"), "");
}

TEST_F(AnnouncementTableTest, NobodySpeaksForThisNode) {
  ASSERT_TRUE(table_.Hear(Of("self:8089", "x")));
  ASSERT_TRUE(table_.Hear(Of("", "x")));
  table_.Merge({Of("self:8089", "x", clock_.WallNow())});
  EXPECT_TRUE(table_.All().empty());
}

TEST_F(AnnouncementTableTest, AFloodDrivesOutNobodyAndEndsByItself) {
  ASSERT_TRUE(table_.Hear(Of("d:1", "a")));
  for (std::size_t i = 1; i < limits::kAnnouncementsMax; ++i) {
    ASSERT_TRUE(table_.Hear(Of("x:" + std::to_string(i), "x")));
  }
  const Status refused = table_.Hear(Of("d:2", "b"));
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::kExhausted);
  table_.Merge({Of("d:2", "b", clock_.WallNow())});
  EXPECT_EQ(table_.All().size(), limits::kAnnouncementsMax);
  clock_.Advance(seconds(20));
  EXPECT_TRUE(table_.Hear(Of("d:1", "a")));
  clock_.Advance(seconds(11));
  EXPECT_TRUE(table_.Hear(Of("d:2", "b")));
  EXPECT_EQ(table_.All().size(), 2U);
}

TEST_F(AnnouncementTableTest, NodesOfTheClusterAlwaysHaveAPlace) {
  registered_ = {"d:1", "d:2", "d:3"};
  ASSERT_TRUE(table_.Hear(Of("d:1", "a")));
  for (std::size_t i = 1; i < limits::kAnnouncementsMax; ++i) {
    clock_.Advance(std::chrono::milliseconds(1));
    ASSERT_TRUE(table_.Hear(Of("x:" + std::to_string(i), "x")));
  }
  EXPECT_TRUE(table_.Hear(Of("d:2", "b")));
  table_.Merge({Of("y:1", "y", clock_.WallNow()), Of("d:3", "c", clock_.WallNow())});
  EXPECT_EQ(VersionOf("d:1") + VersionOf("d:2") + VersionOf("d:3"), "abc");
  EXPECT_EQ(VersionOf("x:1") + VersionOf("x:2") + VersionOf("y:1"), "") << "the oldest strangers";
  EXPECT_EQ(VersionOf("x:3"), "x");
  const auto all = table_.All();
  ASSERT_EQ(all.size(), limits::kAnnouncementsMax);
  // Others are told of them even where not all is told.
  EXPECT_EQ(all[2].tcp_address, "d:1");
  EXPECT_FALSE(table_.Hear(Of("y:1", "y")));
}

TEST_F(AnnouncementTableTest, WhoHadNoTimeToSpeakIsNotSilent) {
  // This server ran for long before there was a cluster.
  clock_.Advance(seconds(100));
  registered_ = {"a:8089", "b:8089"};
  EXPECT_FALSE(table_.IsSilent("a:8089"));
  table_.NoteNodes();
  clock_.Advance(seconds(20));
  registered_.insert("c:8089");
  table_.NoteNodes();
  ASSERT_TRUE(table_.Hear(Of("b:8089", "x")));
  clock_.Advance(seconds(11));
  EXPECT_TRUE(table_.IsSilent("a:8089"));
  EXPECT_FALSE(table_.IsSilent("b:8089"));
  EXPECT_FALSE(table_.IsSilent("c:8089")) << "it came later";
  clock_.Advance(seconds(20));
  EXPECT_TRUE(table_.IsSilent("b:8089"));
  EXPECT_TRUE(table_.IsSilent("c:8089"));

  registered_ = {"b:8089"};
  table_.NoteNodes();
  registered_.insert("a:8089");
  table_.NoteNodes();
  EXPECT_FALSE(table_.IsSilent("a:8089")) << "it was removed and came again";
}

TEST_F(AnnouncementTableTest, WhoIsSilentForAnHourIsGone) {
  registered_ = {"a:8088", "b:8088"};
  table_.NoteNodes();
  clock_.Advance(minutes(40));
  ASSERT_TRUE(table_.Hear(Of("a:8088", "x")));
  table_.NoteNodes();
  clock_.Advance(minutes(21));
  table_.Expire();
  table_.NoteNodes();
  EXPECT_TRUE(table_.IsSilent("a:8088"));
  EXPECT_FALSE(table_.IsGone("a:8088"));
  EXPECT_TRUE(table_.IsGone("b:8088"));
  EXPECT_FALSE(table_.IsGone("stranger:8088"));
  clock_.Advance(minutes(40));
  EXPECT_TRUE(table_.IsGone("a:8088"));
  ASSERT_TRUE(table_.Hear(Of("a:8088", "x")));
  EXPECT_FALSE(table_.IsGone("a:8088"));
}

TEST_F(AnnouncementTableTest, ANodeThatHasLongBeenDownIsGoneForAServerThatHasJustStarted) {
  registered_ = {"a:8088"};
  table_.NoteNodes();
  EXPECT_FALSE(table_.IsGone("a:8088", minutes(59)));
  EXPECT_TRUE(table_.IsGone("a:8088", minutes(61)));
  ASSERT_TRUE(table_.Hear(Of("a:8088", "x")));
  EXPECT_FALSE(table_.IsGone("a:8088", minutes(61)));
}

TEST_F(AnnouncementTableTest, TheNewestComeFirst) {
  for (const char* name : {"a:1", "b:1", "c:1"}) {
    ASSERT_TRUE(table_.Hear(Of(name, "v")));
    clock_.Advance(seconds(1));
  }
  const auto all = table_.All();
  ASSERT_EQ(all.size(), 3U);
  EXPECT_EQ(all[0].tcp_address, "c:1");
  EXPECT_EQ(all[2].time, Ago(seconds(3)));
}

}  // namespace
}  // namespace almanac::server
