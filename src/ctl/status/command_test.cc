// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include <algorithm>
#include <atomic>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <boost/json.hpp>

#include "testing/answering_node.h"
#include "testing/kits/run_test_kit.h"
#include "testing/kits/socket_test_kit.h"

namespace almanac::ctl {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

constexpr std::string_view kHealthyCluster = R"({"verdict":"ok","reasons":[],
  "servers":[{"http_address":"m1:8091","role":"leader","state":"up","version":"0.2.0",
              "certificate_expires":"2027-03-01T00:00:00Z"}],
  "data_nodes":[{"id":4,"tcp_address":"d1:8088","state":"up","version":"1.8","shards":12,
                 "bytes":2048,"capacity":1048576}],
  "shards":{"total":12,"healthy":12,"replicated":4,"verified":3,"verified_percent":75},
  "verification":"on","survives":{"servers":0,"data_nodes":1},
  "jobs":[{"id":7,"name":"rebalance","state":"running","shards_done":3,"shards_total":257,
           "shards_running":120,"percent":35}],
  "last_backup":{"finished_at":"2026-12-26T02:07:12.466627071Z","age_seconds":11000},
  "open_restores":[{"id":1,"backup":"a.manifest","databases":["x","y"],"is_idle":true}]})";

class CtlStatus : public ::testing::Test {
 protected:
  void Serve() { node_.Set("/cluster-status", 200, boost::json::serialize(status_)); }
  void AddReason(const std::string& verdict, const std::string& text,
                 const std::string& command = "influxd-ctl heal") {
    if (status_["reasons"].as_array().empty()) status_["verdict"] = verdict;
    status_["reasons"].as_array().push_back(
        boost::json::object{{"verdict", verdict},
                            {"code", "c"},
                            {"text", text},
                            {"do", "start the node"},
                            {"commands", boost::json::array(1, boost::json::value(command))}});
    if (text != "not grouped") status_["causes"] = status_["reasons"];
    Serve();
  }
  Ran Ask(std::vector<std::string> words = {}) {
    words.insert(words.begin(), {"-bind", node_.address(), "status"});
    return Call("influxd-ctl", words);
  }
  static void ExpectUnknown(const Ran& ran, const std::string& cause) {
    EXPECT_EQ(ran.status, 3) << cause;
    EXPECT_THAT(ran.out, StartsWith("UNKNOWN: "));
    EXPECT_THAT(ran.out.substr(0, ran.out.find('\n')), HasSubstr(cause));
  }

  testing::AnsweringNode node_;
  boost::json::object status_ = boost::json::parse(kHealthyCluster).as_object();
};

TEST_F(CtlStatus, ShowsTheWholeCluster) {
  Serve();
  const Ran ran = Ask();
  EXPECT_EQ(ran.status, 0);
  EXPECT_EQ(ran.err, "");
  EXPECT_EQ(ran.out, R"(OK: servers: 1 of 1 up; data nodes: 1 of 1 up

Servers      1 of 1 up; leader m1:8091
  m1:8091  up  leader  0.2.0  certificate expires 2027-03-01
Data nodes   1 of 1 up; 2.0 KiB
  d1:8088  up  12 shards  2.0 KiB of 1.0 MiB  1.8
Shards       12 of 12 healthy
Verified     75%, 3 of 4 replicated shards
Survives     the failure of 0 more servers and 1 more data node
Jobs         job 7 is running: 35% of its steps; 3 of 257 shards done, 120 under way (rebalance)
Last backup  3 hours ago, at 2026-12-26T02:07:12Z
Restores     restore 1 of a.manifest was left open: x, y
)");
}

TEST_F(CtlStatus, ListsVersionsFromTheOldest) {
  boost::json::array& servers = status_["servers"].as_array();
  for (const char* version : {"0.10.0", "0.9.0", "0.10.0", "0.9.0", "0.10.0", "0.9.0", "0.10.0"}) {
    boost::json::object server = servers[0].as_object();
    server["version"] = version;
    server["role"] = "follower";
    servers.emplace_back(std::move(server));
  }
  Serve();
  EXPECT_THAT(Ask().out, HasSubstr("; versions 0.2.0, 0.9.0, 0.10.0"));
}

TEST_F(CtlStatus, TheVerdictIsTheExitStatusAndTheFirstLine) {
  AddReason("warning", "a replica is lost");
  Ran ran = Ask();
  EXPECT_EQ(ran.status, 1);
  EXPECT_EQ(ran.err, "");
  EXPECT_THAT(ran.out, StartsWith("WARNING: a replica is lost [c]\n  start the node\n"
                                  "      influxd-ctl heal -bind " +
                                  node_.address() + "\n\n"));
  status_["reasons"].as_array().clear();
  AddReason("critical", "points cannot be read", "systemctl start influxdb");
  AddReason("warning", "another", "influxd-ctl -bind m2:8091 health");
  ran = Ask();
  EXPECT_EQ(ran.status, 2);
  EXPECT_THAT(ran.out, StartsWith("CRITICAL: points cannot be read [c] (and 1 more problem)\n"
                                  "  start the node\n      systemctl start influxdb\n"
                                  "warning: another [c]\n  start the node\n"
                                  "      influxd-ctl -bind m2:8091 health\n"));
  ran = Ask({"-o", "json"});
  EXPECT_EQ(ran.status, 2);
  EXPECT_EQ(ran.out, boost::json::serialize(status_) + "\n");
  EXPECT_EQ(ran.err, "");
}

TEST_F(CtlStatus, ACauseHasItsEffectsAndSetsDangerousCommandsApart) {
  status_["causes"] =
      boost::json::parse(R"([{"verdict":"critical","code":"down","text":"d1 is down",
      "advice":"start it","commands":["mend","wipe"],
      "dangerous":[{"command":"wipe","loss":"gives up 10 shards"}],
      "effects":[{"verdict":"critical","code":"unread","text":"10 shards cannot be read"}]}])");
  AddReason("critical", "not grouped");
  const Ran ran = Ask();
  EXPECT_EQ(ran.status, 2);
  EXPECT_THAT(ran.out, StartsWith(R"(CRITICAL: d1 is down [down]
  - 10 shards cannot be read [unread]
  start it
      mend
  LAST RESORT, cannot be undone:
    this gives up 10 shards:
      wipe

)"));
}

TEST_F(CtlStatus, CommandsQuoteTheOperatorsFlags) {
  AddReason("warning", "a replica is lost");
  EXPECT_THAT(Ask({"-user", "ann o'hara", "-pwd", "word"}).out,
              HasSubstr(" -user 'ann o'\\''hara'"));
  node_.Set("/events", 401, R"({"error":"not you"})");
  EXPECT_THAT(Call("influxd-ctl", {"-bind", node_.address(), "events", "-database", "a b;c"}).err,
              HasSubstr(" events -database 'a b;c'\n"));
}

TEST_F(CtlStatus, ShowsTheWorkloadWithFailingNodesFirst) {
  status_["data_nodes"] = boost::json::parse(R"([
      {"tcp_address":"d1:8088","workload":{"points_per_second":12000.4,"failed_writes_per_second":0,
       "queries_per_second":2.5,"query_seconds":0.012,"series":900,"handoff_bytes":0}},
      {"tcp_address":"d2:8088","workload":{"points_per_second":0,"failed_writes_per_second":0.03,
       "queries_per_second":0,"query_seconds":0,"series":7,"handoff_bytes":2048,"age_seconds":95}},
      {"tcp_address":"d3:8088","workload":{"series":0}},
      {"tcp_address":"d4:8088"}])");
  Serve();
  EXPECT_THAT(Ask().out, HasSubstr(R"(
Workload     12000 points/s on all replicas, <0.1 failed writes/s, 2.5 queries/s
  node     points/s  failed writes/s  queries/s  per query  series  handoff
  d2:8088  0         <0.1             0          -          7       2.0 KiB  95 s old
  d1:8088  12000     0                2.5        12 ms      900     0 B
  d3:8088  -         -                -          -          0       0 B
Shards )"));
  status_["points-per-second"] = 6000.2;
  Serve();
  EXPECT_THAT(Ask().out, HasSubstr("\nWorkload     6000 points/s (12000 on all replicas), <0.1 "));
  status_["points-per-second"] = 12000.4;
  Serve();
  EXPECT_THAT(Ask().out, HasSubstr("\nWorkload     12000 points/s, <0.1 "));
}

TEST_F(CtlStatus, AFailedTaskIsNotDoneAndALostShardIsNotHealthy) {
  status_["jobs"].at(0).as_object()["shards-failed"] = 2;
  status_["shards"].as_object()["healthy-but-lost"] = 1;
  Serve();
  const std::string out = Ask().out;
  EXPECT_THAT(out, HasSubstr("; 1 of 257 shards done, 2 failed, 120 under way"));
  EXPECT_THAT(out, HasSubstr("\nShards       11 of 12 healthy, 1 lost\n"));
}

TEST_F(CtlStatus, PrintsAPrematureRemovalOnlyOnRequest) {
  status_["causes"] = boost::json::parse(R"([{"verdict":"warning","code":"down","text":"d1 is down",
      "advice":"start it","commands":["mend","wipe"],
      "dangerous":[{"command":"wipe","loss":"gives up d1","premature":true}]}])");
  AddReason("warning", "not grouped");
  EXPECT_THAT(Ask().out,
              StartsWith("WARNING: d1 is down [down]\n  start it\n      mend\n"
                         "  -v shows how to remove a node that is lost permanently\n\n"));
  EXPECT_THAT(Ask({"-v"}).out, HasSubstr("LAST RESORT, cannot be undone:\n"
                                         "    this gives up d1:\n      wipe\n\n"));
}

TEST_F(CtlStatus, ShowsTheBacklogOfVerification) {
  status_["verification_backlog"] =
      boost::json::parse(R"({"shards":3,"bytes":4096,"seconds":600,"busy_shards":2,
      "shards_at_rest":10,"verified_at_rest_percent":70})");
  Serve();
  EXPECT_THAT(Ask().out,
              HasSubstr("Verified     70% of the 10 shards at rest\n             3 to compare "
                        "(4.0 KiB, about 10 minutes), 2 recently written\n"));
}

TEST_F(CtlStatus, OmitsEmptyLinesAndPrintsNotesWithoutAWarning) {
  status_.erase("jobs");
  status_.erase("open_restores");
  status_["notes"] = boost::json::parse(R"([{"code":"split","text":"db is split",
      "advice":"gather it","commands":["gather"]},{"code":"idle","text":"no lease",
      "advice":"check enabled","commands":[]}])");
  Serve();
  const Ran ran = Ask();
  EXPECT_EQ(ran.status, 0);
  EXPECT_THAT(ran.out, ::testing::EndsWith(R"(1 more data node
Last backup  3 hours ago, at 2026-12-26T02:07:12Z

Note: db is split [split]
      gather
Note: no lease [idle]
  check enabled
)"));
  EXPECT_THAT(Ask({"-v"}).out, HasSubstr("[split]\n  gather it\n      gather\n"));
}

TEST_F(CtlStatus, TheFirstLineMentionsAMaintenance) {
  const boost::json::value note = boost::json::parse(
      R"({"code":"maintenance","text":"server m1:8091 is in maintenance until 12:00, and is down"})");
  status_["notes"] = boost::json::array{note, boost::json::object{{"code", "split"}}};
  Serve();
  EXPECT_THAT(Ask().out, StartsWith("OK: servers: 1 of 1 up; data nodes: 1 of 1 up; server m1:8091 "
                                    "is in maintenance\n"));
  status_["notes"].as_array().push_back(note);
  AddReason("warning", "a replica is lost");
  EXPECT_THAT(Ask().out,
              StartsWith("WARNING: a replica is lost [c]; 2 nodes are in maintenance\n"));
}

TEST_F(CtlStatus, SaysWhatItDidNotCheckWithoutAWarning) {
  status_["unchecked"] = boost::json::array{"failed writes", "hinted handoff", "clocks"};
  Serve();
  const Ran ran = Ask();
  EXPECT_EQ(ran.status, 0);
  EXPECT_THAT(ran.out, HasSubstr("\nNot checked  failed writes, hinted handoff, clocks;"));
}

TEST_F(CtlStatus, AHundredNodesInTroubleFitOneScreen) {
  boost::json::array& nodes = status_["data_nodes"].as_array();
  for (int id = 2; id <= 100; ++id) {
    nodes.push_back(boost::json::object{{"tcp_address", "d" + std::to_string(id) + ":8088"},
                                        {"state", id > 60   ? "down"
                                                  : id > 50 ? "draining"
                                                            : "up"},
                                        {"workload", boost::json::object{{"series", 1}}},
                                        {"problem", std::string(500, 'p')}});
    status_["jobs"].as_array().push_back(boost::json::object{{"id", id}});
  }
  for (int i = 0; i < 20; ++i) AddReason("critical", "reason " + std::to_string(i));
  const std::string out = Ask().out;
  EXPECT_LE(std::ranges::count(out, '\n'), 40);
  EXPECT_THAT(out, HasSubstr("50 of 100 up, 40 down, 10 draining"));
  EXPECT_THAT(out, HasSubstr("\n  d61:8088  down  "));
  EXPECT_THAT(out, HasSubstr("\n  ... and 46 more; -v lists them\n"));
  EXPECT_THAT(out, Not(HasSubstr(std::string(100, 'p'))));
  const std::string all = Ask({"-v"}).out;
  for (const char* part : {"reason 19", "d2:8088", "d100:8088", "job 100 "}) {
    EXPECT_THAT(all, HasSubstr(part));
  }
}

TEST_F(CtlStatus, NamesStayText) {
  const std::string name = "a\x1b[2J\nOK|x=1";
  status_["data_nodes"].at(0).as_object()["problem"] = name;
  status_["last_backup"].as_object()["finished_at"] = name;
  status_["open_restores"].at(0).as_object()["backup"] = name;
  AddReason("warning", name, name);
  AddReason("warning", name, name);
  for (const Ran& ran : {Ask(), Ask({"-v"})}) {
    EXPECT_THAT(ran.out, StartsWith("WARNING: a\\u001b[2J\\u000aOK\\u007cx=1 [c]"));
    EXPECT_THAT(ran.out, Not(HasSubstr("\x1b")));
    EXPECT_THAT(ran.out, Not(HasSubstr("\nOK")));
  }
}

TEST_F(CtlStatus, EveryFailedRequestIsUnknown) {
  ExpectUnknown(Call("influxd-ctl", {"-bind", kNobody, "status"}), kNobody);
  ExpectUnknown(Call("influxd-ctl", {"-bind", "127.0.0.1:1,127.0.0.1:2", "status"}), "127.0.0.1:2");
  node_.Set("/status", 200, R"({"nodeType":"meta"})");
  ExpectUnknown(Ask(), "too old for this command");
  for (const int refusal : {401, 403, 500}) {
    node_.Set("/cluster-status", refusal, R"({"error":"not you"})");
    ExpectUnknown(Ask(), "not you");
  }
  node_.Set("/cluster-status", 503, "not open yet\n");
  ExpectUnknown(Ask({"-timeout", "600ms"}), "is starting");
  for (const char* body :
       {"{", "[]", "{}", R"({"verdict":"ok"})", R"({"verdict":"degraded","reasons":[]})"}) {
    node_.Set("/cluster-status", 200, body);
    ExpectUnknown(Ask(), "not a cluster's status");
  }
  const http::RawServer frozen(
      [](http::RawConnection& connection) { static_cast<void>(connection.ReceiveAll()); });
  const std::string address = "127.0.0.1:" + std::to_string(frozen.port());
  ExpectUnknown(Call("influxd-ctl", {"-bind", address, "-timeout", "100ms", "status"}), address);
}

TEST_F(CtlStatus, EveryBadCommandLineIsUnknown) {
  Serve();
  const std::vector<std::pair<std::vector<std::string>, std::string>> cases = {
      {{"-nonsense"}, "-nonsense"},
      {{"-h"}, "help"},
      {{"extra"}, "extra"},
      {{"-o", "xml"}, "invalid -o"},
      {{"-timeout", "soon"}, "soon"},
      {{"-timeout", "-1s"}, "negative"},
      {{"-auth-type", "magic"}, "magic"},
      {{"-bind", "no-port"}, "no-port"},
      {{"-profile", "absent"}, "profile"},
      {{"-pwd-file", "/nonexistent"}, "-pwd-file"},
      {{"-ca-file", "/nonexistent"}, "/nonexistent"}};
  for (const auto& [words, cause] : cases) ExpectUnknown(Ask(words), cause);
  ExpectUnknown(Call("influxd-ctl", {"-user", "backup", "-nonsense", "status"}), "-nonsense");
  ExpectUnknown(Call("influxd-ctl", {"-h", "host", "status"}), "help");
  ExpectUnknown(Call("influxd-ctl", {"-admin", kNobody, "status"}), "admin service");
  // What an empty shell variable leaves of a command line.
  ExpectUnknown(Call("influxd-ctl", {"-pwd", "status"}), "lacks its value");
  ExpectUnknown(Call("influxd-ctl", {"-user", "-pwd", "word", "status"}), "lacks its value");
  EXPECT_EQ(Call("influxd-ctl", {"help", "status"}).status, 0);
  for (const Ran& ran : {Ask({"-o", "json", "extra"}), Ask({"-o=json", "-auth-type", "magic"})}) {
    EXPECT_EQ(ran.status, 3);
    EXPECT_EQ(boost::json::parse(ran.out).at("verdict").as_string(), "unknown");
  }
}

TEST_F(CtlStatus, TriesTheOtherServers) {
  Serve();
  testing::AnsweringNode broken;
  broken.Set("/status", 200, R"({"nodeType":"meta","leader":"r:1"})");
  const std::string list = std::string(kNobody) + "," + broken.address() + "," + node_.address();
  EXPECT_EQ(Call("influxd-ctl", {"-bind", list, "status"}).status, 0);
  broken.Set("/debug/state", 200, R"({"members":[{"http":")" + node_.address() + "\"}]}");
  EXPECT_EQ(Call("influxd-ctl", {"-bind", broken.address(), "status"}).status, 0);
}

TEST_F(CtlStatus, WaitsOutTheElectionAfterALeaderHasDied) {
  Serve();
  std::atomic<int> asked{0};
  const http::RawServer follower([&](http::RawConnection& connection) {
    const auto request = connection.Receive();
    if (!request) return;
    const bool is_known = request->start_line.contains("/cluster-status") && ++asked > 2;
    connection.Send("HTTP/1.1 307 Temporary Redirect\r\nLocation: http://" +
                    (is_known ? node_.address() : std::string(kNobody)) +
                    "/cluster-status\r\nConnection: close\r\nContent-Length: 0\r\n\r\n");
  });
  const Ran ran =
      Call("influxd-ctl", {"-bind", "127.0.0.1:" + std::to_string(follower.port()), "status"});
  EXPECT_EQ(ran.status, 0) << ran.out;
  EXPECT_EQ(asked.load(), 3);
}

TEST_F(CtlStatus, HealthPrintsCommandsToo) {
  node_.Set("/health", 200, R"({"verdict":"degraded","ready":true,"reasons":[{"verdict":"degraded",
      "code":"c","text":"t","do":"d","commands":["influxd-ctl heal"]}]})");
  const Ran ran = Call("influxd-ctl", {"-bind", node_.address(), "health"});
  EXPECT_EQ(ran.status, 0);
  EXPECT_EQ(ran.out, "degraded: ready\n  degraded c: t\n    d\n      influxd-ctl heal -bind " +
                         node_.address() + "\n");
}

}  // namespace
}  // namespace almanac::ctl
