// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/process_events.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "model/apply/apply.h"
#include "model/events/event_history.h"

namespace almanac::supervisor {
namespace {

/// One data node, which has started at minute 1. The test begins at minute 10.
class ProcessEventsTest : public ::testing::Test {
 protected:
  ProcessEventsTest() {
    Commit(model::CreateDataNode{"d:8086", "d:8088"});
    report_.nodes.emplace_back().node = cluster_->public_state().data_nodes->nodes.at(0);
    presence().start.shown = Duration(std::chrono::minutes(1)).count();
    Pass(10);
  }

  Presence& presence() { return report_.nodes[0].presence; }
  void Commit(const model::Command& command) {
    model::EntryContext entry;
    entry.log_index = LogIndex(++index_);
    entry.wall_now = report_.taken_at_wall;
    cluster_ = model::Apply(cluster_, command, entry).next;
  }
  void Restart(bool shows_start = true) {
    ++presence().restarts;
    presence().start = {report_.taken_at, shows_start ? report_.taken_at_wall.unix_nanos : 0};
    failed_runs_ = 0;
  }
  void Elect() {
    report_.leads_since = report_.taken_at;
    events_ = {};
  }
  /// Reads the statistics once a minute, and commits what is due.
  void Pass(int minutes) {
    for (int i = 0; i < minutes; ++i) {
      report_.taken_at += std::chrono::minutes(1);
      report_.taken_at_wall = {report_.taken_at.time_since_epoch().count()};
      NodeActivity activity{report_.taken_at};
      activity.workload.time = report_.taken_at_wall;
      activity.statistics.started = WallTime{presence().start.shown};
      activity.statistics.failed_runs = failed_runs_;
      report_.nodes[0].activity = std::make_shared<const NodeActivity>(activity);
      static_cast<void>(events_.Plan(*cluster_, report_));  // The first attempt fails.
      for (const model::NoteProcess& command : events_.Plan(*cluster_, report_)) {
        Commit(command);
        events_.Confirm(command);
      }
    }
  }
  [[nodiscard]] std::vector<std::string> Details(const char* action) const {
    std::vector<std::string> details;
    for (const model::Event* event :
         model::EventsOf(cluster_->private_state()).Select({.action = action})) {
      details.push_back(event->detail);
    }
    return details;
  }

  std::shared_ptr<const model::Cluster> cluster_ =
      model::BootstrapCluster({1}, "m:8091", "m:8089", model::kSupportedLevel);
  std::uint64_t index_ = 10;
  std::uint64_t failed_runs_ = 0;
  CensusReport report_;
  ProcessEvents events_;
};

TEST_F(ProcessEventsTest, AHealthyNodeCausesNoEntry) {
  const std::uint64_t before = index_;
  Elect();
  Pass(60);
  EXPECT_EQ(index_, before);
}

TEST_F(ProcessEventsTest, EachCountedRestartIsOneEventUnderAnyLeader) {
  std::size_t count = 0;
  for (const bool shows_start : {true, true, false, false}) {
    Restart(shows_start);
    Pass(2);
    Elect();
    Pass(2);
    EXPECT_EQ(Details("data-node.restart").size(), ++count);
  }
}

TEST_F(ProcessEventsTest, FailuresWithinTheRateLimitAreReportedLaterEvenAfterARestart) {
  ++failed_runs_;
  Pass(3);
  ++failed_runs_;
  Pass(1);
  Restart();
  Pass(5);
  EXPECT_EQ(Details("continuous-query.gap").size(), 1U);
  Pass(60);
  EXPECT_THAT(
      Details("continuous-query.gap"),
      ::testing::ElementsAre(::testing::EndsWith("T00:10:00Z"), ::testing::EndsWith("T00:13:00Z")));
}

TEST_F(ProcessEventsTest, ANewLeaderReportsOnlyTheFailuresThatHaveNoEvent) {
  ++failed_runs_;
  Elect();
  Pass(30);
  Elect();
  Pass(30);
  EXPECT_THAT(Details("continuous-query.gap"),
              ::testing::ElementsAre(::testing::EndsWith("T00:01:00Z")));
}

}  // namespace
}  // namespace almanac::supervisor
