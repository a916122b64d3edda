// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What people are told to do next: commands that work as they stand.
//
// Layer: ctl (test).
#include <gtest/gtest.h>

#include "testing/answering_node.h"
#include "testing/kits/run_test_kit.h"

namespace almanac::ctl {
namespace {

class CtlNextStep : public ::testing::Test {
 protected:
  void Refuse(const std::string& path, int status, const std::string& error) {
    node_.Set(path, status, R"({"error":")" + error + R"("})");
  }
  /// The line behind the error.
  static std::string NextOf(const Ran& ran) {
    EXPECT_EQ(ran.status, 1);
    const std::size_t end = ran.err.find('\n');
    return end == std::string::npos ? "" : ran.err.substr(end + 1);
  }

  testing::AnsweringNode node_;
  const std::string at_ = " -bind " + node_.address();
};

TEST_F(CtlNextStep, HealthSaysWhatAServerThatStartsSays) {
  node_.Set("/health", 503, "not open yet\n");
  const Ran ran = Call("influxd-ctl", {"-bind", node_.address(), "health"});
  EXPECT_EQ(ran.status, 1);
  EXPECT_EQ(ran.err, "health: " + node_.address() + " answers: not open yet\n");
}

TEST_F(CtlNextStep, KeepsTheFlagsThatWereGiven) {
  const std::vector<std::string> line = {"-bind", node_.address(), "-auth-type", "basic", "-user",
                                         "ann",   "-pwd",          "hidden",     "show"};
  Refuse("/show-cluster", 500, "no");
  EXPECT_EQ(NextOf(CallAsPerson("influxd-ctl", line)),
            "see what is there: influxd-ctl" + at_ + " -auth-type basic -user ann -pwd .. show\n");
  Refuse("/show-cluster", 401, "no");
  EXPECT_EQ(
      NextOf(CallAsPerson("influxd-ctl", line)),
      "say who asks: influxd-ctl" + at_ + " -auth-type basic -user <name> -pwd-file <path> show\n");
  Refuse("/show-cluster", 503, "busy");
  EXPECT_EQ(NextOf(Call("influxd-ctl", line)), "see why: influxd-ctl" + at_ + " health\n")
      << "scripts may compare it";
}

TEST_F(CtlNextStep, NamesTheAdminServiceByItsOwnFlag) {
  Refuse("/show", 500, "no");
  EXPECT_EQ(NextOf(CallAsPerson("influxd_ctl", {"-admin", node_.address(), "show"})),
            "see what is there: influxd_ctl -admin " + node_.address() + " show\n");
  Refuse("/remove-meta", 404, "no");
  EXPECT_EQ(NextOf(CallAsPerson("influxd_ctl", {"-admin", node_.address(), "remove-meta", "a:1"})),
            "see what is there: influxd_ctl -admin " + node_.address() + " show\n");
}

TEST_F(CtlNextStep, LeadsToTheFirstAdminUser) {
  Refuse("/show-cluster", 400, "must create admin user first");
  const std::string next = NextOf(CallAsPerson("influxd-ctl", {"-bind", node_.address(), "show"}));
  EXPECT_NE(next.find(at_ + " -auth-type jwt -secret-file <a file with internal-shared-secret> "
                            "show; then make the admin user"),
            std::string::npos)
      << next;
}

TEST_F(CtlNextStep, SaysWhichPortANodeIsAddedBy) {
  const auto add = [&](const std::string& command) {
    return std::vector<std::string>{"-bind", node_.address(), command, "a:1"};
  };
  Refuse("/add-data", 500, "a:1: an answer of type 72 to a request of type 39");
  EXPECT_EQ(NextOf(CallAsPerson("influxd-ctl", add("add-data"))),
            "a data node is named by its TCP port, mostly 8088\n");
  EXPECT_EQ(NextOf(Call("influxd-ctl", add("add-data"))), "") << "as recorded";
  Refuse("/join", 500, "Get http://a:1/status: connection refused");
  EXPECT_EQ(NextOf(CallAsPerson("influxd-ctl", add("add-meta"))),
            "start it, or see that its address is right\n");
  for (const std::string error : {"there is no GET /status here", "a:1 is not a meta node"}) {
    Refuse("/join", 500, error);
    EXPECT_EQ(NextOf(CallAsPerson("influxd-ctl", add("add-meta"))),
              "a meta node is named by its HTTP port, mostly 8091\n");
  }
  Refuse("/join", 500, "founded a group, but no leader came up");
  EXPECT_EQ(NextOf(CallAsPerson("influxd-ctl", add("add-meta"))),
            "see what is there: influxd-ctl" + at_ + " show\n");
}

}  // namespace
}  // namespace almanac::ctl
