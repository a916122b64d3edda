// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The bounds of the history and its storage. tests/scripts/events.txt shows each command's events.
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "model/apply/apply.h"
#include "model/events/describe.h"
#include "model/events/event_history.h"
#include "wire/entry_codec.h"
#include "wire/snapshot_codec.h"

namespace almanac::model {
namespace {

template <typename T, typename... Silent>
constexpr bool IsSilent(std::tuple<Silent...>*) {
  return (std::is_same_v<T, Silent> || ...);
}

template <typename T>
constexpr bool IsDecided() {
  static_assert(DescribedCommand<T> != IsSilent<T>(static_cast<SilentCommands*>(nullptr)),
                "in model/events/describe.h, give the command a Describe() or list it as silent");
  return true;
}

template <typename... T>
constexpr bool AreDecided(std::variant<T...>*) {
  return (IsDecided<T>() && ...);
}
static_assert(AreDecided(static_cast<Command*>(nullptr)));

class Events : public ::testing::Test {
 protected:
  void Do(const Command& command) {
    const Applied applied = Apply(cluster_, command, context_);
    EXPECT_EQ(applied.outcome.error, "");
    cluster_ = applied.next;
  }
  [[nodiscard]] std::vector<const Event*> Select(const EventFilter& filter = {}) const {
    return EventsOf(cluster_->private_state()).Select(filter);
  }
  void Restart() {
    std::string bytes;
    ASSERT_TRUE(wire::EncodeSnapshot(*cluster_, [&](std::string_view chunk) {
      bytes += chunk;
      return Status{};
    }));
    const auto restored = wire::DecodeSnapshot(bytes);
    ASSERT_TRUE(restored) << restored.error().message;
    cluster_ = *restored;
  }

  std::shared_ptr<const Cluster> cluster_ =
      BootstrapCluster(GroupId{1}, "m1:8091", "m1:8089", kSupportedLevel);
  EntryContext context_;
};

TEST_F(Events, AFloodOfOneActionEvictsOnlyItsOwnAndReplicasAgreeAfterASnapshot) {
  context_.origin = Origin{OriginKind::kUser, "ann", "10.0.0.7"};
  Do(CreateDatabase{"precious", std::nullopt});
  Do(DropDatabase{"precious"});
  Do(CreateUser{"u", "", false});
  for (std::size_t i = 0; i < kEventsMax + 50; ++i) Do(UpdateUser{"u", std::to_string(i)});
  EXPECT_EQ(Select().size(), kEventsMax);
  EXPECT_EQ(Select({.action = "user.set-password"}).front()->id, 57U);

  const auto running = cluster_;
  Restart();
  const auto drops = Select({.database = "precious", .action = "database.drop"});
  ASSERT_EQ(drops.size(), 1U);
  EXPECT_EQ(drops.front()->origin, context_.origin);
  Do(DropUser{"u"});
  EXPECT_EQ(cluster_->full_digest(), Apply(running, DropUser{"u"}, context_).next->full_digest());
}

TEST_F(Events, AreInTheFullDigestOnly) {
  const auto before = cluster_;
  Do(CreateUser{"u", "", false});
  context_.origin = Origin{OriginKind::kToken, "", "10.0.0.7"};
  const auto other = Apply(before, CreateUser{"u", "", false}, context_).next;
  EXPECT_EQ(cluster_->public_digest(), other->public_digest());
  EXPECT_NE(cluster_->full_digest(), other->full_digest());
  EXPECT_EQ(PrincipalText(Select().front()->origin), "unknown");
}

TEST_F(Events, FiltersAndPagesKeepTheOrder) {
  for (int i = 0; i < 100; ++i) {
    context_.wall_now.unix_nanos = i;
    Do(CreateDatabase{"d" + std::to_string(i % 2), std::nullopt});
    Do(DropDatabase{"d" + std::to_string(i % 2)});
  }
  std::vector<std::uint64_t> ids;
  for (const Event* event : Select({.after = 105, .since = 50, .database = "d0", .limit = 4})) {
    ids.push_back(event->id);
  }
  EXPECT_EQ(ids, (std::vector<std::uint64_t>{106, 109, 110, 113}));
  EXPECT_EQ(Select({.since = 99, .action = "database"}).size(), 2U);
  EXPECT_TRUE(Select({.action = "data"}).empty());
}

TEST_F(Events, SetDataKeepsTheHistoryAndCountsWhatItDoesNotList) {
  const auto empty = std::make_shared<const PublicState>(cluster_->public_state());
  for (int i = 0; i < 150; ++i) Do(CreateDatabase{"d" + std::to_string(i), std::nullopt});
  Do(SetData{empty});
  Do(SetData{empty});
  EXPECT_EQ(Select({.action = "database.create"}).size(), 150U);
  const auto drops = Select({.action = "database.drop"});
  ASSERT_EQ(drops.size(), kEventsPerActionMax + 1);
  EXPECT_EQ(drops.back()->detail, "and 50 more");
  const auto summaries = Select({.action = "metadata"});
  ASSERT_EQ(summaries.size(), 1U);
  EXPECT_EQ(summaries.front()->detail, "150 database.drop");
}

TEST_F(Events, BarrierDatabasesCauseNone) {
  const auto empty = std::make_shared<const PublicState>(cluster_->public_state());
  Do(SetBarrier{1});
  const auto first = std::make_shared<const PublicState>(cluster_->public_state());
  Do(SetBarrier{2});
  Do(SetData{first});
  Do(SetData{empty});
  EXPECT_TRUE(Select().empty());
}

TEST(EventText, IsPrintableBoundedAndKeepsNamesApart) {
  EXPECT_EQ(EventText("gr\xc3\xbcn <b>"), "gr\xc3\xbcn <b>");
  EXPECT_EQ(EventText("a\n\x1b[2J\xff\xc2\x9b"), R"(a\x0a\x1b[2J\xff\xc2\x9b)");
  EXPECT_EQ(EventText(std::string{'\xe2', '\x80', '\xae'}), R"(\xe2\x80\xae)");
  EXPECT_NE(EventText("\n"), EventText(R"(\x0a)"));
  EXPECT_EQ(EventText(std::string(255, 'x')), std::string(255, 'x'));
  const std::string huge(1 << 20, '\0');
  EXPECT_LE(EventText(huge).size(), kEventTextBytesMax);
  EXPECT_NE(EventText(huge + "a"), EventText(huge + "b"));
}

TEST(EventOrigin, TravelsInTheEntry) {
  EntryContext context;
  context.origin = Origin{OriginKind::kDataNode, "d1:8088", "10.0.0.7"};
  const std::string bytes = wire::EncodeEntry("command", context);
  const auto entry = wire::DecodeEntry(bytes);
  ASSERT_TRUE(entry) << entry.error().message;
  EXPECT_EQ(entry->context.origin, context.origin);
}

}  // namespace
}  // namespace almanac::model
