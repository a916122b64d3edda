// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "testing/answering_node.h"
#include "testing/kits/run_test_kit.h"

namespace almanac::ctl {
namespace {

class CtlMaintenance : public ::testing::Test {
 protected:
  void Serve(const std::string& fields) {
    node_.Set("/maintenance", 200, R"({"id":4,"type":"data","address":"d:8088",)" + fields + "}");
  }
  Ran Maintain(std::vector<std::string> words) {
    words.insert(words.begin(), {"-bind", node_.address(), "maintenance"});
    return Call("influxd-ctl", words);
  }

  testing::AnsweringNode node_;
};

TEST_F(CtlMaintenance, ItsOwnFlagsStandAnywhereAndReachTheServer) {
  Serve(
      R"("obstacles":[],"outages":[{"text":"shard 1 is gone"}],"until":"2027-01-01T00:00:00.5Z")");
  const Ran ran = Maintain({"-for", "2h", "start", "-force", "4", "-delay=0"});
  EXPECT_EQ(ran.status, 0) << ran.err;
  EXPECT_EQ(ran.out,
            "OUTAGE: shard 1 is gone\nYou may stop data node d:8088; it is in maintenance until "
            "2027-01-01T00:00:00Z\n");
  EXPECT_EQ(node_.posted().back(),
            "/maintenance action=confirm&dry-run=false&for=2h0m0s&force=true&node=4");
  EXPECT_EQ(Maintain({"start", "4", "-for", "168h", "-delay=0"}).status, 0);
}

TEST_F(CtlMaintenance, APermanentObstacleEndsTheWaitAndNamesForce) {
  Serve(R"("obstacles":[{"text":"only owner","needs-force":true,"permanent":true}])");
  const Ran ran = Maintain({"start", "4"});
  EXPECT_EQ(ran.status, 1);
  EXPECT_THAT(ran.err, ::testing::HasSubstr("d:8088 must not stop: only owner\nto accept the "
                                            "outage, add -force"));
}

TEST_F(CtlMaintenance, AnOutageThatWaitingAvoidsDoesNotNameForce) {
  Serve(R"("obstacles":[{"text":"no quorum","needs-force":true,"permanent":false}])");
  const Ran ran = Maintain({"start", "4", "-wait", "0"});
  EXPECT_EQ(ran.status, 1);
  EXPECT_THAT(ran.err, ::testing::Not(::testing::HasSubstr("-force")));
}

TEST_F(CtlMaintenance, AResponseWithoutObstaclesIsNoPermission) {
  Serve(R"("outages":[])");
  EXPECT_EQ(Maintain({"start", "4"}).status, 1);
}

TEST_F(CtlMaintenance, BadUsageSendsNothing) {
  for (const std::vector<std::string>& words :
       std::vector<std::vector<std::string>>{{"start"},
                                             {"stop", "4"},
                                             {"end", "4", "-force"},
                                             {"end", "4", "-for", "1h"},
                                             {"start", "4", "-for", "168h1s"},
                                             {"start", "4", "-wait", "-1s"},
                                             {"start", "4", "-for", "5s"}}) {
    EXPECT_EQ(Maintain(words).status, 2) << words.back();
  }
  EXPECT_THAT(node_.posted(), ::testing::IsEmpty());
}

}  // namespace
}  // namespace almanac::ctl
