// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The rights and the route of a query, from the bytes of its request.
#include "gateway/clients/query_plan.h"

#include <gtest/gtest.h>

#include "gateway/clients/responses.h"
#include "gateway/clients/routing.h"
#include "gateway/route_board.h"
#include "http/url.h"
#include "influxql/redaction.h"

namespace almanac::gateway {
namespace {

using namespace std::chrono_literals;

ClientRequest ReadWhole(const std::string& target, const std::string& type = "",
                        std::string body = "") {
  ClientRequest request{.head = {.method = "POST", .target = target}};
  request.head.headers.Add("Content-Type", type);
  EXPECT_TRUE(ReadHead(&request));
  request.body = std::move(body);
  EXPECT_TRUE(ReadQuery(&request));
  return request;
}

QueryPlan PlanOf(const std::string& text, const std::string& database = "db") {
  return PlanQuery(ReadWhole("/query?db=" + database + "&q=" + http::Escape(text)));
}

/// As in "r:db w:other".
std::string RightsOf(const std::string& text, const std::string& database = "db") {
  const Rights rights = PlanOf(text, database).rights;
  if (!rights.needs_admin.empty()) return "admin";
  std::string words = rights.needs_monitor ? " monitor" : "";
  for (const std::string& name : rights.reads) words += " r:" + name;
  for (const std::string& name : rights.writes) words += " w:" + name;
  return words.substr(words.empty() ? 0 : 1);
}

TEST(QueryPlan, AsksForEachDatabaseThatTheNodeWouldNotCheck) {
  for (const auto& [text, rights] : std::vector<std::pair<std::string, std::string>>{
           {"SHOW SERIES FROM pay..salary", "r:pay"},
           {"show/**/field--\rkeys from m, \"p\\\"\" . rp . /x/", "r:p\""},
           {"SHOW SERIES FROM db\"pay\"..m", "r:pay"},
           {"SHOW TAG VALUES EXACT CARDINALITY ON pay FROM m WITH KEY = k", "r:pay"},
           {"SHOW SERIES EXACT CARDINALITY", "r:db"},
           {"SELECT 1./2 FROM m WHERE a =~ /'/;SHOW SERIES FROM pay..m;--'", "r:pay"},
           {"SHOW MEASUREMENTS ON *.*", "admin"},
           {"SHOW SERIES FROM $database..m", "admin"},
           {"SHOW SERIES FROM pay.rp$a$b", "admin"},
           {std::string("SH\0OW QUERIES", 13), "admin"},
           {"\vSHOW QUERIES", "admin"},
           {"SHOW DATABASES;show servers", "monitor"},
           {"SHOW SERIES ON other FROM other.rp.m WHERE a = $a", ""},
           {"SHOW TAG VALUES FROM pay..m WITH KEY =~ /a/", ""},
           {"SELECT v FROM m WHERE a = ';SHOW QUERIES' AND b =~ /;SHOW SERVERS/", ""},
           {"SELECT v FROM m WHERE a = 'open", ""}}) {
    EXPECT_EQ(RightsOf(text), rights) << text;
  }
}

TEST(QueryPlan, FindsEachDeleteAndNoOther) {
  for (const std::string text :
       {"SHOW DATABASES; delete FROM m", "DROP/**/SERIES WHERE a = 'x';", "drop measurement m",
        "DROP DATABASE d", "CREATE DATABASE d;DROP RETENTION POLICY p ON d", "DROP SHARD 1"}) {
    EXPECT_TRUE(PlanOf(text).deletes) << text;
  }
  EXPECT_TRUE(PlanOf(std::string("DELETE FROM m\0", 14)).deletes);
  for (const std::string text :
       {"SELECT v FROM m WHERE method =~ /;DELETE FROM/", "DROP USER \"delete\"",
        "DROP CONTINUOUS QUERY q ON d", "SELECT v FROM m -- ; DROP SHARD 1"}) {
    EXPECT_FALSE(PlanOf(text).deletes) << text;
  }
}

TEST(QueryPlan, AContinuousQueryNeedsItsSourcesAndItsTarget) {
  const auto create = [](const std::string& select) {
    return "CREATE CONTINUOUS QUERY q ON own BEGIN SELECT " + select + " GROUP BY time(1m) END";
  };
  EXPECT_EQ(RightsOf(create("sum(v) INTO t FROM m")), "r:db w:db");
  EXPECT_EQ(RightsOf(create("sum(v) INTO rp.:MEASUREMENT FROM /.*/"), ""), "r:own w:own");
  EXPECT_EQ(RightsOf(create("sum(v) INTO a..t FROM (SELECT v FROM b..m), c..m")), "r:b r:c w:a");
  EXPECT_EQ(RightsOf(create("count(DISTINCT \"v\") INTO t FROM m")), "r:db w:db");
  for (const std::string fields : {"\"sum\"(v)", "count(DISTINCT \"v) INTO x..t --\")", "$f(v)"}) {
    EXPECT_EQ(RightsOf(create(fields + " INTO t FROM m")), "admin") << fields;
  }
}

TEST(QueryPlan, OnlyReadsAreForwarded) {
  for (const std::string text :
       {"SELECT \"into\" FROM m; SHOW TAG KEYS", "EXPLAIN SELECT v FROM m"}) {
    EXPECT_TRUE(PlanOf(text).may_forward && PlanOf(text).reads_shards) << text;
  }
  for (const std::string text : {"SELECT v INTO $t FROM m", "SELECT v FROM m; SHOW STATS",
                                 "SHOW DIAGNOSTICS", "SELECT v FROM m; DROP SERIES FROM m"}) {
    EXPECT_FALSE(PlanOf(text).may_forward) << text;
  }
  EXPECT_FALSE(PlanOf("SELECT v FROM m", "db&async=true").may_forward);
  EXPECT_FALSE(PlanOf("SELECT v FROM m", "db&node_id=2").reads_shards);
  EXPECT_EQ(PlanOf("SELECT v FROM a..m, (SELECT v FROM b.rp.m)").databases,
            (DatabaseNames{"a", "b"}));
  const auto flux =
      ReadWhole("/api/v2/query", "", R"json({"query": "from(bucket: \"a/rp\")"})json");
  EXPECT_EQ(PlanQuery(flux).databases, DatabaseNames{"a"});
}

TEST(ClientRequest, TheNodeGetsOneValueOfEachParameter) {
  const ClientRequest form = ReadWhole("http://host/%71uery?q=a&db=x&db=y&bad=%&u=ann&p=w",
                                       "Application/X-WWW-Form-Urlencoded", "q=b%3B&q=c&u=bob");
  EXPECT_EQ(form.head.target + " " + form.body, "/query?db=x&u=ann&p=w q=b%3B&u=bob");
  EXPECT_EQ(form.text + form.database + form.user, "b;xann");
  const ClientRequest file = ReadWhole(
      "/query?q=+", "multipart/form-data; boundary=b",
      "--b\r\nContent-Disposition: form-data; name=q; filename=f\r\n\r\nSHOW QUERIES\r\n--b--");
  EXPECT_EQ(file.head.target + " " + file.body, "/query? q=SHOW+QUERIES");
  ClientRequest rooted{.head = {.method = "GET", .target = "x:/query?q=a"}};
  EXPECT_FALSE(ReadHead(&rooted));
}

TEST(AccessLog, NoPasswordIsLogged) {
  for (const std::string text :
       {"CREATE USER ann WITH PASSWORD 'secret'", "set password for \"ann\"='secret'",
        "SET PASSWORD FOR ann secret", "SET PASSWORD ann = 'secret'",
        "CREATE USER ann WITH 'secret'", "CREATE USR ann secret",
        "SHOW USERS /* WITH PASSWORD 'secret' */", "' PASSWORD secret",
        "CREATE SUBSCRIPTION s ON a.b DESTINATIONS ALL 'http://u:secret@h'"}) {
    EXPECT_FALSE(influxql::Redact(text).contains("secret")) << text;
  }
  EXPECT_EQ(influxql::Redact("SET PASSWORD FOR ann = 'x'"), "SET PASSWORD FOR ann [REDACTED]");
  EXPECT_EQ(influxql::Redact("CREATE DATABASE a; SELECT 1"), "CREATE DATABASE a; SELECT 1");
}

TEST(WriteStatus, OnlyARejectedLineBecomes400) {
  const std::string line = "partial write: field type conflict: input field \"v\" dropped=1";
  for (const auto& [error, status] : std::vector<std::pair<std::string, int>>{
           {"write failed: " + line, 400},
           {"write failed: error code 1: write shard 12: " + line, 400},
           {"write failed: field type conflict", 500},
           {"partial write", 500},
           {"write failed: partial write: shard 1 is pending deletion dropped=1", 500},
           {"write failed: engine: \"write failed: " + line, 500}}) {
    http::MessageHead head{.status = 500};
    head.headers.Add("X-Influxdb-Error", error);
    CorrectStatusOfWrite(&head);
    EXPECT_EQ(head.status, status) << error;
  }
}

TEST(Routing, PrefersAFitHomeThenAFitNodeAndAmongEqualsTheOwn) {
  wire::QueryRoutes routes{.databases = {{"db", {{0, 1}, {0, 1}, {}}}}};
  for (const std::string name : {"a", "b", "c", "d"})
    routes.nodes.push_back({name, name, true, true});
  const auto others = [&](const std::string& own, std::uint64_t turn = 0) {
    std::string names;
    for (const auto* node : ChooseRoute(routes, own, {"db"}, turn).others)
      names += node->tcp_address;
    return names;
  };
  EXPECT_EQ(others("b") + "," + others("c") + "," + others("c", 1), ",ab,ba");
  routes.databases["db"] = {{0, 1}, {0}, {1}};
  EXPECT_EQ(others("b"), "acd");
  routes.nodes[0].is_fit = false;
  EXPECT_EQ(others("a") + "," + others("b") + "," + others("c"), "cd,cda,");
  routes.nodes[2].http_address = "";
  EXPECT_EQ(others("a"), "d");
  routes.nodes[3].is_fit = false;
  EXPECT_EQ(others("a") + "," + others("stranger"), ",");
}

TEST(RouteBoard, AbsentServersCostOneWaitAndLeaveThePermissions) {
  RouteBoard board;
  const Instant start = Instant() + 1h;
  EXPECT_FALSE(board.Look(start).must_wait) << "the node is no member";
  board.NoteServers({{"meta:8091"}});
  EXPECT_TRUE(board.Look(start).must_wait);
  board.NoteVerdict(
      std::make_shared<wire::QueryRoutes>(wire::QueryRoutes{.id = 1, .monitors = {"ann"}}), start,
      start);
  EXPECT_FALSE(board.Look(start).must_wait);
  EXPECT_TRUE(board.Look(start + 15s).must_wait);
  EXPECT_FALSE(board.Look(start + 17s).must_wait);
  EXPECT_NE(board.Look(start + 17s).routes, nullptr);
  EXPECT_EQ(board.Look(start + 20s).routes, nullptr);
  board.NoteVerdict(std::make_shared<wire::QueryRoutes>(), start + 30s, start + 30s);
  EXPECT_TRUE(board.IsMonitor("ann"));
}

}  // namespace
}  // namespace almanac::gateway
