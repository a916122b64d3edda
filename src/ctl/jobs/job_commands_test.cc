// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include <sstream>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "ctl/connection/server_ring.h"
#include "ctl/jobs/job_commands.h"
#include "testing/answering_node.h"
#include "testing/kits/run_test_kit.h"

namespace almanac::ctl {
namespace {

class CtlJobs : public ::testing::Test {
 protected:
  CtlJobs() { SetPlan(R"("refusal-count":0)"); }

  void SetPlan(const std::string& refusals) {
    node_.Set("/rebalance", 200,
              R"({"kind":"rebalance","job":7,"move-count":30,"bytes":2048,"moves":[{"action":"move",
              "shard":3,"database":"d\u001b","policy":"rp","src":"a:1","dest":"b:1","bytes":1024,
              "reason":"a:1 is draining"}],)" +
                  refusals + "}");
  }
  void SetJob(const std::string& fields) {
    node_.Set("/jobs", 200, R"({"id":7,"shards":30,"bytes":2048,)" + fields + "}");
  }
  Ran Ctl(std::vector<std::string> words) {
    words.insert(words.begin(), {"-bind", node_.address()});
    return Call("influxd-ctl", words);
  }
  static void ExpectFits(const std::string& text) {
    std::istringstream lines(text);
    for (std::string line; std::getline(lines, line);) EXPECT_LE(line.size(), 100U) << line;
  }

  testing::AnsweringNode node_;
};

TEST_F(CtlJobs, DryRunSummarizesThePlan) {
  const Ran ran = Ctl({"rebalance", "-dry-run"});
  EXPECT_EQ(ran.status, 0) << ran.err;
  EXPECT_EQ(ran.out,
            "Plan: 30 shards, 2.0 KiB\nReason: a:1 is draining\n"
            "  move  shard 3  d\\u001b.rp  1.0 KiB  a:1 -> b:1\n... and 29 more; -v lists them\n"
            "Dry run: nothing was changed\n");
  EXPECT_THAT(node_.posted(), ::testing::ElementsAre("/rebalance dry-run=true&limit=20"));
}

TEST_F(CtlJobs, StartsNothingWithoutConfirmation) {
  EXPECT_EQ(Ctl({"rebalance"}).status, 1);
  EXPECT_THAT(node_.posted(), ::testing::ElementsAre(::testing::HasSubstr("dry-run=true")));
}

TEST_F(CtlJobs, WaitSucceedsOnlyIfTheJobIsDoneAndThePlanWasWhole) {
  const std::vector<std::string> words = {"rebalance", "-y", "-wait", "10s"};
  for (const std::string state : {"failed", "cancelled", "done"}) {
    SetJob(R"("finished":"2026-01-01T00:00:00Z","state":")" + state + "\"");
    EXPECT_EQ(Ctl(words).status, state == "done" ? 0 : 1) << state;
  }
  SetPlan(R"("refusal-count":1,"refusals":[{"shard":9,"reason":"no owner is up"}])");
  const Ran ran = Ctl(words);
  EXPECT_EQ(ran.status, 1);
  EXPECT_THAT(ran.out, ::testing::HasSubstr("Problem: shard 9: no owner is up\n"));
}

TEST_F(CtlJobs, WaitShowsProgressAndSaysWhyItRanOut) {
  const std::string why = "shard 3: " + std::string(50, 'x') + " is down";
  SetJob(R"("state":"running","percent":6,"shards-done":2,"bytes-done":9,)"
         R"("seconds-left":200,"waiting":")" +
         why + "\"");
  const Ran ran = Ctl({"rebalance", "-y", "-wait", "1ms"});
  EXPECT_EQ(ran.status, 1);
  EXPECT_THAT(
      ran.out,
      ::testing::EndsWith(
          "\nJob 7: 6% of its steps; 2 of 30 shards done, 9 B of 2.0 KiB, about 3m0s left; " + why +
          "\n"));
  EXPECT_THAT(ran.err, ::testing::HasSubstr("job 7 has not finished after 1ms"));
}

TEST_F(CtlJobs, AGraceDoesNotHideTheEstimateOfALongJob) {
  SetJob(R"("state":"running","seconds-left":1210,"wait":{"cause":"grace","seconds-left":54})");
  EXPECT_THAT(Ctl({"rebalance", "-y", "-wait", "1ms"}).out,
              ::testing::EndsWith(", waiting for move-grace, 54s left (job: about 20m0s)\n"));
}

TEST_F(CtlJobs, EntropyShowsProgressAndCountsWhatItCompared) {
  node_.Set("/entropy/compare", 200, R"({"job":7})");
  SetJob(R"("state":"running","shards-done":3,"shards-running":4,"percent":10)");
  const Ran waiting = Ctl({"entropy", "show", "-wait", "1ms"});
  EXPECT_EQ(waiting.out, "");
  EXPECT_THAT(waiting.err,
              ::testing::StartsWith(
                  "Job 7: 10% of its steps; 3 of 30 shards done, 4 under way, 2.0 KiB in all"));
  SetJob(R"("finished":"2026-01-01T00:00:00Z","shards-done":30,
            "tasks":[{"shard":1,"result":"differs"},{"shard":2,"result":"unknown-copy"}])");
  EXPECT_THAT(Ctl({"entropy", "show"}).out,
              ::testing::EndsWith("\nCompared 29 shards: 1 differs\n"));
}

TEST_F(CtlJobs, RetriesAtAnotherServerWithTheSameRequestId) {
  testing::AnsweringNode lost;
  lost.Set("/rebalance", 503, R"({"error":"outcome unknown: leadership was lost"})");
  lost.Set(
      "/debug/state", 200,
      R"({"members":[{"raft_id":1,"voter":true,"raft":"r:1","http":")" + node_.address() + "\"}]}");
  const Ran ran = Call("influxd-ctl", {"-bind", lost.address(), "rebalance", "-y"});
  EXPECT_EQ(ran.status, 0) << ran.err;
  EXPECT_THAT(node_.posted(), ::testing::ElementsAre(::testing::HasSubstr("&request=")));
  EXPECT_EQ(node_.posted(), lost.posted());
}

TEST_F(CtlJobs, ALaterFailureDoesNotHideAnUnknownOutcome) {
  testing::AnsweringNode first;
  first.Set("/rebalance", 503, R"({"error":"no leader"})");
  first.Set("/debug/state", 200, R"({"members":[{"http":")" + node_.address() + "\"}]}");
  node_.Set("/rebalance", 503, R"({"error":"outcome unknown: leadership was lost"})");
  const Ran ran =
      Call("influxd-ctl", {"-bind", first.address(), "-timeout", "2s", "rebalance", "-y"});
  EXPECT_EQ(ran.status, 1);
  EXPECT_THAT(ran.err, ::testing::HasSubstr("the change may have been applied"));
}

TEST(ServerRing, GoesRoundFromTheCurrentServer) {
  ServerRing ring("b");
  std::string visited;
  const auto advance = [&](int steps) {
    for (int step = 0; step < steps; ++step) {
      ring.Advance();
      visited += ring.current();
    }
  };
  advance(1);
  ring.SetMembers({"a", "b", "c"});
  advance(3);
  ring.SetMembers({"x", "y"});
  EXPECT_EQ(ring.current(), "b");
  advance(3);
  EXPECT_EQ(visited, "bcabxyx");
}

TEST_F(CtlJobs, ADrainWithRefusalsSaysHowToUndoItUnlessItIsADryRun) {
  node_.Set("/drain", 200, R"({"refusal-count":1,"refusals":[{"shard":9,"reason":"no room"}]})");
  const Ran ran = Ctl({"drain", "a:1", "-y"});
  EXPECT_EQ(ran.status, 1);
  EXPECT_THAT(ran.err, ::testing::EndsWith(" drain a:1 -cancel\n"));
  EXPECT_EQ(Ctl({"drain", "a:1", "-dry-run"}).err, "drain: the plan leaves out 1 shard\n");
}

TEST_F(CtlJobs, MistakenArgumentsSendNothing) {
  for (const std::vector<std::string>& words :
       std::vector<std::vector<std::string>>{{"move-shard", "a:1", "b:1"},
                                             {"move-shard", "a:1", "b:1", "x"},
                                             {"rebalance", "now"},
                                             {"rebalance", "-max-moves", "0"},
                                             {"clear-full"},
                                             {"give-up-shards"},
                                             {"give-up-shards", "-all", "1"},
                                             {"give-up-shards", "x"},
                                             {"rebalance", "-wait", "-1s"},
                                             {"drain"},
                                             {"drain", "a:1", "-dryrun"},
                                             {"heal", ""},
                                             {"entropy"},
                                             {"entropy", "repair"},
                                             {"entropy", "repair", "3", "-all"},
                                             {"jobs", "pause"},
                                             {"jobs", "stop", "1"},
                                             {"kill-copy-shard", "a:1", "b:1", "0"},
                                             {"node-labels", "set", "-nodeid", "4"}}) {
    const Ran ran = Ctl(words);
    EXPECT_EQ(ran.status, 2) << words.front() << " " << words.back();
    EXPECT_NE(ran.err, "");
  }
  EXPECT_THAT(node_.posted(), ::testing::IsEmpty());
}

TEST_F(CtlJobs, HelpFitsAndCompletionKnowsTheVerbs) {
  for (const Command& command : JobCommands()) {
    ExpectFits(std::string(48, ' ') + std::string(command.summary));
    EXPECT_LE(command.name.size() + command.arguments.size(), 41U) << command.name;
    for (const auto& flag : command.flags)
      ExpectFits(std::string(48, ' ') + std::string(flag.help));
  }
  EXPECT_THAT(Ctl({"completion"}).out, ::testing::HasSubstr("offered='show pause resume cancel'"));
}

}  // namespace
}  // namespace almanac::ctl
