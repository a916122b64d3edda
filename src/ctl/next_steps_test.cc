// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What people are told to do next: commands that work as they stand.
//
// Layer: ctl (test).
#include <gtest/gtest.h>

#include "ctl/commands.h"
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

TEST_F(CtlNextStep, HealthSaysThatAServerIsStarting) {
  node_.Set("/health", 503, "not open yet\n");
  const Ran ran = Call("influxd-ctl", {"-bind", node_.address(), "-timeout", "300ms", "health"});
  EXPECT_EQ(ran.status, 1);
  EXPECT_NE(ran.err.find("\nhealth: " + node_.address() + " is still starting after 300ms\n"),
            std::string::npos)
      << ran.err;
}

TEST_F(CtlNextStep, KeepsTheFlagsThatWereGiven) {
  const std::vector<std::string> line = {"-bind", node_.address(), "-auth-type", "basic", "-user",
                                         "ann",   "-pwd",          "hidden",     "show"};
  Refuse("/show-cluster", 500, "no");
  EXPECT_EQ(NextOf(CallAsPerson("influxd-ctl", line)),
            "to list the nodes, run: influxd-ctl" + at_ +
                " -auth-type basic -user ann -pwd <password> show\n");
  Refuse("/show-cluster", 401, "no");
  EXPECT_EQ(
      NextOf(CallAsPerson("influxd-ctl", line)),
      "authenticate: influxd-ctl" + at_ + " -auth-type basic -user <name> -pwd-file <path> show\n");
  Refuse("/show-cluster", 503, "busy");
  EXPECT_EQ(NextOf(Call("influxd-ctl", line)),
            "to see why, run: influxd-ctl" + at_ +
                " -auth-type basic -user ann -pwd <password> health\n");
}

TEST_F(CtlNextStep, NamesTheAdminServiceByItsOwnFlag) {
  Refuse("/show", 500, "no");
  EXPECT_EQ(NextOf(CallAsPerson("influxd_ctl", {"-admin", node_.address(), "show"})),
            "to list the nodes, run: influxd_ctl -admin " + node_.address() + " show\n");
  Refuse("/remove-meta", 404, "no");
  EXPECT_EQ(NextOf(CallAsPerson("influxd_ctl", {"-admin", node_.address(), "remove-meta", "a:1"})),
            "to list the nodes, run: influxd_ctl -admin " + node_.address() + " show\n");
}

TEST_F(CtlNextStep, ListsTheDatabasesIfAGrantNamesAMissingOne) {
  Refuse("/user", 400, "any wording");
  node_.Set("/placement", 200, R"({"databases":[{"name":"db"}]})");
  const auto grant = [&](const std::string& database) {
    return NextOf(Call("influxd-ctl", {"-bind", node_.address(), "user", "grant", "ann", "ReadData",
                                       "-database", database}));
  };
  EXPECT_EQ(grant("typo"), "to see the databases, run: influxd-ctl" + at_ + " placement\n");
  EXPECT_EQ(grant("db"), "to see the users, run: influxd-ctl" + at_ + " user list\n");
}

TEST_F(CtlNextStep, IsNoRebalanceForADatabaseThatLacksReplicas) {
  node_.Set("/placement", 200, R"({"default":"together","databases":[{"name":"db",
      "rule":"together","split":true,"needs-rebalance":true,"lacks-replicas":true}]})");
  const Ran ran = Call("influxd-ctl", {"-bind", node_.address(), "placement"});
  EXPECT_NE(ran.out.find("`status`"), std::string::npos) << ran.out;
  EXPECT_EQ(ran.out.find("`rebalance`"), std::string::npos) << ran.out;
}

TEST(CtlLeases, ShowsExpiredClaimsOnlyInJson) {
  testing::AnsweringNode node;
  node.Set("/leases", 200, R"({"leases":[{"name":"continuous_querier","held":false},
      {"name":"merge/0/ended","held":false},{"name":"merge/0/running","held":true}]})");
  const std::string table = Call("influxd-ctl", {"-bind", node.address(), "leases"}).out;
  EXPECT_NE(table.find("continuous_querier"), std::string::npos) << table;
  EXPECT_NE(table.find("merge/0/running"), std::string::npos) << table;
  EXPECT_EQ(table.find("merge/0/ended"), std::string::npos) << table;
  const Ran as_json = Call("influxd-ctl", {"-bind", node.address(), "leases", "-o", "json"});
  EXPECT_NE(as_json.out.find("merge/0/ended"), std::string::npos) << as_json.out;
}

TEST_F(CtlNextStep, LeadsToTheFirstAdminUser) {
  Refuse("/show-cluster", 400, "must create admin user first");
  const std::string next = NextOf(CallAsPerson("influxd-ctl", {"-bind", node_.address(), "show"}));
  EXPECT_NE(next.find(at_ + " -auth-type jwt -secret-file <a file with internal-shared-secret> "
                            "show; then create the admin user"),
            std::string::npos)
      << next;
}

TEST_F(CtlNextStep, TheSecondNameRefusesBindAndNamesAdmin) {
  const Ran ran = Call("influxd_ctl", {"-bind", node_.address(), "remove-meta", "m:8091"});
  EXPECT_EQ(ran.status, 2);
  EXPECT_EQ(ran.err,
            "remove-meta: influxd_ctl asks an admin service, and does not use -bind\n"
            "use influxd-ctl instead, or name that service: influxd_ctl -admin 127.0.0.1:8084 "
            "remove-meta m:8091\n");
}

TEST_F(CtlNextStep, SaysThatARefusedSecretIsWrong) {
  const std::vector<std::string> line = {"-bind",   node_.address(), "-auth-type", "jwt",
                                         "-secret", "typo",          "show"};
  const std::string wrong =
      "the secret is wrong; use the internal-shared-secret from the configuration of " +
      node_.address() + "\n";
  Refuse("/show-cluster", 400, "must create admin user first");
  EXPECT_EQ(NextOf(Call("influxd-ctl", line)), wrong);
  Refuse("/show-cluster", 401, "signature is invalid");
  EXPECT_EQ(NextOf(CallAsPerson("influxd-ctl", line)), wrong);
}

TEST_F(CtlNextStep, SaysWhichPortANodeIsAddedBy) {
  testing::AnsweringNode target;
  const auto add = [&](const std::string& command, const std::string& address) {
    return CallAsPerson("influxd-ctl", {"-bind", node_.address(), command, address});
  };
  Refuse("/add-data", 500, "any wording");
  Refuse("/join", 500, "any wording");
  EXPECT_EQ(NextOf(add("add-meta", kNobody)),
            "check the address, and that 127.0.0.1:1 is running\n");
  target.Set("/status", 200, R"({"nodeType":"meta"})");
  EXPECT_EQ(add("add-data", target.address()).err,
            "add-data: operation exited with error: " + target.address() +
                " is not the TCP port of a data node: it is the HTTP port of a meta node; use the "
                "port of the data node's bind-address (default 8088)\n");
  EXPECT_EQ(NextOf(add("add-meta", target.address())),
            "to list the nodes, run: influxd-ctl" + at_ + " show\n");
  target.Set("/status", 200, R"({"nodeType":"data"})");
  EXPECT_EQ(add("add-meta", target.address()).err,
            "add-meta: operation exited with error: " + target.address() +
                " is not a meta node: it is the TCP port of a data node; use the HTTP port of a "
                "meta node (default 8091)\n");
  EXPECT_TRUE(NextOf(add("add-data", target.address()))
                  .starts_with("read the log of " + target.address() + ": "));
}

TEST_F(CtlNextStep, TheClusterTokenIsSuggestedWithoutATerminal) {
  const std::string by_token = at_ + " -auth-type jwt -secret-file <";
  Refuse("/join", 400, "must create admin user first");
  EXPECT_NE(
      NextOf(Call("influxd-ctl", {"-bind", node_.address(), "add-meta", kNobody})).find(by_token),
      std::string::npos);
  Refuse("/", 401, "no");
  EXPECT_NE(NextOf(Call("influxd-ctl",
                        {"-bind", node_.address(), "backup", "-strategy", "only-meta", "unused"}))
                .find(by_token),
            std::string::npos);
}

TEST_F(CtlNextStep, AMajorityWithoutALeaderIsInAnElection) {
  node_.Set("/show-cluster", 200, "{}");
  node_.Set("/ping", 200);
  node_.Set("/debug/state", 200,
            R"({"state":"member","members":[{"voter":true,"http":")" + node_.address() + R"("}]})");
  const Ran ran = Call("influxd-ctl", {"-bind", node_.address(), "show"});
  EXPECT_EQ(ran.status, 1);
  EXPECT_NE(ran.err.find("an election is in progress"), std::string::npos) << ran.err;
}

TEST(CtlHelp, NamesAnUnknownCommandAtATerminal) {
  EXPECT_EQ(CallAsPerson("influxd-ctl", {"help", "nosuch"}).err, "unknown command \"nosuch\"\n");
  EXPECT_NE(Call("influxd-ctl", {"help"}).out.find("-o json"), std::string::npos);
}

TEST_F(CtlNextStep, NamesTheRegisteredAddressOfAHost) {
  node_.Set("/show-cluster", 200,
            R"({"data":[{"id":2,"tcpAddr":"a:8088","httpAddr":"a:8086"}],)"
            R"("meta":[{"id":1,"addr":"a:8091","tcpAddr":"a:8089"}]})");
  Refuse("/remove-shard", 400, "no");
  EXPECT_EQ(NextOf(Call("influxd-ctl", {"-bind", node_.address(), "remove-shard", "a:8086", "1"})),
            "this host is registered as a:8088\n");
  EXPECT_TRUE(
      NextOf(CallAsPerson("influxd-ctl", {"-bind", node_.address(), "remove-shard", "a:7", "1"}))
          .starts_with("this host is registered as a:8088; "));
  node_.Set("/show", 200, R"({"meta":[{"id":1,"addr":"a:8091","tcpAddr":"a:8089"}]})");
  Refuse("/remove-meta", 404, "no");
  EXPECT_EQ(
      NextOf(Call("influxd_ctl", {"-admin", node_.address(), "remove-meta", "-force", "a:8089"})),
      "this host is registered as a:8091\n");
}

TEST_F(CtlNextStep, AnUnknownOutcomeIsToBeCheckedBeforeARetry) {
  Refuse("/truncate-shards", 503, "outcome unknown: leadership was lost");
  EXPECT_EQ(NextOf(Call("influxd-ctl", {"-bind", node_.address(), "truncate-shards"})),
            std::string(kMayHaveBeenDone) + "influxd-ctl -bind <host:8091> show-shards\n");
}

}  // namespace
}  // namespace almanac::ctl
