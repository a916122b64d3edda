// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// What the leader knows of running deletes.
#include "supervisor/verify/delete_watch.h"

#include <gtest/gtest.h>

#include "model/cluster.h"
#include "testing/manual_clock.h"

namespace almanac::supervisor {
namespace {

using Deletes = std::vector<datanode::RunningDelete>;

TEST(RunningDeletes, OnlyDeletesAreListedAlsoAfterAKill) {
  const auto found = datanode::ParseRunningDeletes(R"({"series":[{"values":[
      [1,"SELECT \"DELETE x\" FROM m","a","5m0s","running"],
      [2,"DELETE FROM m","b","10m3s","killed"],
      [3,"SHOW USERS;\nDROP SERIES FROM m","c","222µs","running"],
      [4,"DROP SHARD 1"], 5, []]}, {}]})");
  EXPECT_EQ(found, Deletes({{"b", std::chrono::seconds(603)},
                            {"c", std::chrono::microseconds(222)},
                            {"", Duration()}}));
  EXPECT_FALSE(datanode::ParseRunningDeletes(R"({"series":[)"));
}

TEST(DeleteWatch, ASilentNodeKeepsItsDeletesUntilItIsDown) {
  testing::ManualClock clock;
  const auto report = std::make_shared<CensusReport>();
  report->cluster = model::BootstrapCluster({}, "meta", "meta");
  report->nodes.resize(2);
  report->nodes[0].last_contact = WallTime();
  Result<Deletes> response = Deletes({{"db", std::chrono::seconds(3)}});
  int calls = 0;
  auto term = std::make_shared<store::LeaderTerm>(clock.Now());
  DeleteWatch watch({clock, [&] { return term; }, [&] { return report; },
                     [&](const std::string& /*address*/) {
                       ++calls;
                       return response;
                     }});
  const auto find_deleting = [&] {
    clock.Advance(std::chrono::seconds(1));
    return watch.FindDeleting(clock.Now());
  };
  EXPECT_EQ(find_deleting(), std::set<std::string>{"db"});
  EXPECT_EQ(calls, 1) << "a node that has never responded gets no call";
  response = Fail(ErrorCode::kTimeout, "no response");
  EXPECT_EQ(find_deleting(), std::set<std::string>{"db"});
  const auto first = std::exchange(term, std::make_shared<store::LeaderTerm>(clock.Now()));
  EXPECT_TRUE(watch.running().empty()) << "a new term knows nothing";
  term = first;
  report->nodes[0].state = DataNodeState::kDown;
  EXPECT_TRUE(find_deleting().empty());
  EXPECT_TRUE(watch.running().empty());
}

}  // namespace
}  // namespace almanac::supervisor
