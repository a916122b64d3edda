// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/watch/waiter_list.h"

#include <deque>
#include <string>

#include <gtest/gtest.h>

#include "model/cluster.h"
#include "testing/manual_clock.h"

namespace almanac::server {
namespace {

/// Runs posted tasks when told to.
class ManualExecutor final : public Executor {
 public:
  void Post(Task task) override { tasks_.push_back(std::move(task)); }
  [[nodiscard]] bool IsCurrent() const override { return true; }
  void RunOne() {
    const Task task = std::move(tasks_.front());
    tasks_.pop_front();
    task();
  }
  [[nodiscard]] std::size_t pending() const { return tasks_.size(); }

 private:
  std::deque<Task> tasks_;
};

std::shared_ptr<const store::View> ViewAt(std::uint64_t index) {
  model::PublicState state;
  state.index = MetaIndex(index);
  auto cluster = std::make_shared<const model::Cluster>(std::move(state), model::PrivateState{});
  return std::make_shared<const store::View>(
      store::View{std::move(cluster), LogIndex(index), Term(1)});
}

struct WaiterListTest : ::testing::Test {
  WatchDone Record(const std::string& name) {
    return [this, name](Result<std::shared_ptr<const store::View>> view) {
      answers.push_back(name +
                        (view ? "@" + std::to_string((*view)->cluster->index().value()) : "!"));
    };
  }
  ManualExecutor loop;
  testing::ManualClock clock;
  WaiterList list{loop, clock, {2, std::chrono::milliseconds(1)}};
  std::vector<std::string> answers;
};

TEST_F(WaiterListTest, RepeatsTheViewOnlyToDataNodesThatHaveIt) {
  list.Park(WakeWhen::kIndexAbove, MetaIndex(5), Record("node"), ReaderKind::kDataNode);
  list.Park(WakeWhen::kIndexAbove, MetaIndex(6), Record("ahead"), ReaderKind::kDataNode);
  list.Park(WakeWhen::kIndexAbove, MetaIndex(5), Record("library"));
  list.Publish(ViewAt(5));
  list.RepeatToDataNodes();
  EXPECT_EQ(answers, std::vector<std::string>{"node@5"});
}

TEST_F(WaiterListTest, TurnsAwayDataNodesAndKeepsOtherReaders) {
  list.Park(WakeWhen::kIndexAbove, MetaIndex(5), Record("node"), ReaderKind::kDataNode);
  list.Park(WakeWhen::kIndexAbove, MetaIndex(5), Record("tool"));
  list.TurnAwayDataNodes(Error{ErrorCode::kUnavailable, "no leader"});
  list.Publish(ViewAt(6));
  EXPECT_EQ(answers, (std::vector<std::string>{"node!", "tool@6"}));
}

TEST_F(WaiterListTest, WakesOnlyWaitersBehindTheNewIndex) {
  list.Park(WakeWhen::kIndexAbove, MetaIndex(5), Record("behind"));
  list.Park(WakeWhen::kIndexAbove, MetaIndex(6), Record("level"));
  list.Publish(ViewAt(6));
  EXPECT_EQ(answers, (std::vector<std::string>{"behind@6"}));
  EXPECT_EQ(list.size(), 1U);
}

TEST_F(WaiterListTest, AReaderFromAnotherHistoryIsWokenByAnyMove) {
  list.Park(WakeWhen::kIndexMoves, MetaIndex(6), Record("foreign"));
  list.Publish(ViewAt(6));
  EXPECT_TRUE(answers.empty());
  list.Publish(ViewAt(7));
  EXPECT_EQ(answers, (std::vector<std::string>{"foreign@7"}));
}

TEST_F(WaiterListTest, AReaderWhoParksBehindAViewIsWokenWhenItIsPublishedAgain) {
  const auto view = ViewAt(6);
  list.Park(WakeWhen::kIndexAbove, MetaIndex(6), Record("level"));
  list.Publish(view);
  list.Park(WakeWhen::kIndexAbove, MetaIndex(5), Record("late"));
  list.Publish(view);
  EXPECT_EQ(answers, (std::vector<std::string>{"late@6"}));
  list.Publish(ViewAt(7));
  EXPECT_EQ(answers, (std::vector<std::string>{"late@6", "level@7"}));
}

TEST_F(WaiterListTest, WakesInSlicesAndWithTheLatestView) {
  for (const char* name : {"a", "b", "c"})
    list.Park(WakeWhen::kIndexAbove, MetaIndex(1), Record(name));
  list.Publish(ViewAt(2));
  EXPECT_EQ(answers, (std::vector<std::string>{"a@2", "b@2"}));
  ASSERT_EQ(loop.pending(), 1U);
  EXPECT_EQ(list.size(), 1U) << "whom the next view concerns";
  list.Publish(ViewAt(3));
  loop.RunOne();
  EXPECT_EQ(answers.back(), "c@3");
  EXPECT_EQ(list.size(), 0U);
  EXPECT_EQ(loop.pending(), 0U);
}

TEST_F(WaiterListTest, ASliceEndsWhenItsTimeIsOver) {
  for (const char* name : {"a", "b", "c"}) {
    list.Park(WakeWhen::kIndexAbove, MetaIndex(1), [this, name](const auto&) {
      answers.emplace_back(name);
      clock.Advance(std::chrono::milliseconds(1));
    });
  }
  list.Publish(ViewAt(2));
  EXPECT_EQ(answers, (std::vector<std::string>{"a"}));
  loop.RunOne();
  loop.RunOne();
  EXPECT_EQ(answers, (std::vector<std::string>{"a", "b", "c"}));
  EXPECT_EQ(loop.pending(), 0U);
}

TEST_F(WaiterListTest, AReaderWhoLeavesBetweenSlicesIsNotAnswered) {
  std::vector<WaiterList::Ticket> tickets;
  for (const char* name : {"a", "b", "c", "d"}) {
    tickets.push_back(list.Park(WakeWhen::kIndexAbove, MetaIndex(1), Record(name)));
  }
  list.Publish(ViewAt(2));
  list.Forget(tickets[2]);
  loop.RunOne();
  EXPECT_EQ(answers, (std::vector<std::string>{"a@2", "b@2", "d@2"}));
}

TEST_F(WaiterListTest, EndsOnlyThePollsWhoseTimeIsOver) {
  const Instant now = clock.Now();
  const std::chrono::seconds second(1);
  list.Park(WakeWhen::kIndexAbove, MetaIndex(1), Record("late"), ReaderKind::kOther,
            now + 2 * second);
  list.Park(WakeWhen::kIndexAbove, MetaIndex(1), Record("soon"), ReaderKind::kOther, now + second);
  list.Park(WakeWhen::kIndexAbove, MetaIndex(1), Record("never"));
  EXPECT_EQ(list.next_deadline(), now + second);
  clock.Advance(second);
  list.Expire();
  EXPECT_EQ(list.next_deadline(), now + 2 * second);
  list.Publish(ViewAt(2));
  EXPECT_EQ(answers, (std::vector<std::string>{"soon!", "late@2", "never@2"}));
}

TEST_F(WaiterListTest, AForgottenReaderIsNotAnswered) {
  const auto ticket = list.Park(WakeWhen::kIndexAbove, MetaIndex(1), Record("gone"));
  list.Forget(ticket);
  list.Publish(ViewAt(2));
  EXPECT_TRUE(answers.empty());
}

TEST_F(WaiterListTest, CloseAnswersEverybodyAndWhoComesLater) {
  list.Park(WakeWhen::kIndexAbove, MetaIndex(1), Record("a"));
  list.Close();
  list.Park(WakeWhen::kIndexAbove, MetaIndex(1), Record("late"));
  EXPECT_EQ(answers, (std::vector<std::string>{"a!", "late!"}));
}

TEST_F(WaiterListTest, TurningAwayAnswersThoseWhoWaitAndNobodyLater) {
  for (const char* name : {"a", "b", "c"})
    list.Park(WakeWhen::kIndexAbove, MetaIndex(1), Record(name));
  list.Publish(ViewAt(2));  // "c" waits for its slice.
  list.Park(WakeWhen::kIndexAbove, MetaIndex(9), Record("d"));
  list.TurnAway(Error{ErrorCode::kUnavailable, "gone"});
  EXPECT_EQ(answers, (std::vector<std::string>{"a@2", "b@2", "c!", "d!"}));
  list.Park(WakeWhen::kIndexAbove, MetaIndex(1), Record("late"));
  EXPECT_EQ(list.size(), 1U);
}

}  // namespace
}  // namespace almanac::server
