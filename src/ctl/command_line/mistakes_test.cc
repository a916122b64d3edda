// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Common mistakes on the command line: each works, or is refused with the way to fix it.
//
// Layer: ctl (test).
#include <algorithm>
#include <atomic>
#include <iterator>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "ctl/command_line/flag_order.h"
#include "ctl/commands.h"
#include "testing/answering_node.h"
#include "testing/kits/run_test_kit.h"
#include "testing/kits/socket_test_kit.h"

namespace almanac::ctl {
namespace {

using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::StartsWith;

std::string AddressOfRaw(const http::RawServer& server) {
  return "127.0.0.1:" + std::to_string(server.port());
}

void RespondRaw(http::RawConnection& connection, const std::string& head, const std::string& body) {
  connection.Send("HTTP/1.1 " + head + "\r\nConnection: close\r\nContent-Length: " +
                  std::to_string(body.size()) + "\r\n\r\n" + body);
}

// The checks cannot connect: they get a const Invocation, and its client is stopped.
TEST(CtlAddresses, EveryArgumentIsCheckedWithoutANetwork) {
  std::istringstream in;
  std::ostringstream out;
  const SystemClock clock;
  const auto client = http::Client::Create(clock).value();
  client->Stop();
  const Invocation invocation({}, AuthType::kNone, {clock, in, out, out, "influxd-ctl", "h", ""},
                              *client);
  for (const std::string bad : {"12", "node1", "10.0.0.1", "12:8088", "node1:", "node1:0", "::1",
                                "http://node1:8088", "node1:8088/x", "node1:99999", ""}) {
    const std::vector<std::pair<std::string_view, Arguments>> lines = {
        {"add-data", {bad}},
        {"add-meta", {bad}},
        {"remove-data", {bad}},
        {"remove-meta", {bad}},
        {"join", {bad}},
        {"transfer-leader", {bad}},
        {"remove-shard", {bad, "1"}},
        {"update-data", {bad, "a:1"}},
        {"update-data", {"a:1", bad}},
        {"copy-shard", {bad, "a:1", "1"}},
        {"copy-shard", {"a:1", bad, "1"}}};
    for (const auto& [name, arguments] : lines) {
      const Command& command = *std::ranges::find(Commands(), name, &Command::name);
      const CommandResult checked = command.change->check(invocation, {}, arguments);
      ASSERT_FALSE(checked) << name << " " << bad;
      EXPECT_THAT(checked.error().message, StartsWith("invalid address \"" + bad + "\": "));
    }
  }
}

TEST(CtlAddresses, TheHintFitsTheMistake) {
  EXPECT_THAT(CheckAddress("12", "8091").error().message, HasSubstr("not its id"));
  EXPECT_THAT(CheckAddress("meta1", "8091").error().message, EndsWith(" meta1:8091"));
  for (const char* good : {"meta1:8091", ":8091", "[::1]:8091", "10.0.0.1:1", "a_b.c-d.:80"}) {
    EXPECT_TRUE(CheckAddress(good, "8091")) << good;
  }
}

// `config` connects to nothing, even if the check is lost.
TEST(CtlAddresses, OfGlobalFlagsAreCheckedToo) {
  const Ran bind = Call("influxd-ctl", {"-bind", "meta1", "config"});
  EXPECT_EQ(bind.status, 1);
  EXPECT_THAT(bind.err, StartsWith("-bind: invalid address \"meta1\""));
  EXPECT_THAT(Call("influxd-ctl", {"-admin", "meta1", "config"}).err, EndsWith(" meta1:8084\n"));
}

TEST(CtlStarting, TheRequestIsRetriedUntilTheServerIsUp) {
  std::atomic<int> requests = 0;
  const http::RawServer server([&](http::RawConnection& connection) {
    if (!connection.Receive()) return;
    if (++requests > 2) return RespondRaw(connection, "200 OK", R"({"id":4,"tcpAddr":"a:1"})");
    RespondRaw(connection, "503 Service Unavailable\r\nAlmanac-Error: starting", "any wording");
  });
  const Ran ran = Call("influxd-ctl", {"-bind", AddressOfRaw(server), "add-data", "a:1"});
  EXPECT_EQ(ran.status, 0);
  EXPECT_EQ(ran.out, "Added data node 4 at a:1\n");
  EXPECT_EQ(ran.err, AddressOfRaw(server) + " is starting; retrying for up to 1m15s\n");
}

TEST(CtlWrongPort, TheHttpPortOfADataNodeIsNamedWhateverItsStatus) {
  for (const std::string status : {"200 OK", "404 Not Found"}) {
    const http::RawServer server([&](http::RawConnection& connection) {
      if (connection.Receive()) RespondRaw(connection, status + "\r\nX-Influxdb-Build: OSS", "{}");
    });
    for (const std::string command : {"show", "health", "truncate-shards"}) {
      const Ran ran = Call("influxd-ctl", {"-bind", AddressOfRaw(server), command});
      EXPECT_EQ(ran.status, 1);
      EXPECT_THAT(ran.err, EndsWith("it is the HTTP port of a data node; use the HTTP port of a "
                                    "meta node (default 8091)\n"));
    }
  }
}

TEST(CtlWrongPort, AMetaNodeWithoutTheRouteIsNotAlmanac) {
  testing::AnsweringNode reference;
  reference.Set("/status", 200, R"({"nodeType":"meta"})");
  for (const std::string command : {"health", "leases", "raft", "transfer-leader"}) {
    const Ran ran = Call("influxd-ctl", {"-bind", reference.address(), command});
    EXPECT_EQ(ran.status, 1);
    EXPECT_THAT(ran.err, HasSubstr("so it is not Almanac"));
  }
}

// The HTTP port of a meta node has a /remove-meta of its own, which must not pass for a removal.
TEST(CtlWrongPort, AMetaNodeIsNotTakenForTheAdminService) {
  const http::RawServer meta([](http::RawConnection& connection) {
    if (connection.Receive()) RespondRaw(connection, "200 OK\r\nInfluxdb-Metaindex: 1", "{}");
  });
  const Ran ran = Call("influxd-ctl", {"remove-meta", "a:1", "-admin", AddressOfRaw(meta)});
  EXPECT_EQ(ran.status, 1);
  EXPECT_THAT(ran.err, HasSubstr("is not an admin service: it is the HTTP port of a meta node"));
}

TEST(CtlFlagOrder, ASuggestedCommandKeepsAdmin) {
  testing::AnsweringNode admin;
  admin.Set("/remove-meta", 502, R"({"error":"no"})");
  EXPECT_THAT(Call("influxd-ctl", {"remove-meta", "a:1", "-admin", admin.address()}).err,
              EndsWith("influxd-ctl -admin " + admin.address() + " remove-meta -force a:1\n"));
}

TEST(CtlFlagOrder, FlagsWorkOnEitherSideOfTheCommand) {
  EXPECT_EQ(OrderFlags({"-o", "json", "show"}), (Arguments{"show", "-o", "json"}));
  EXPECT_EQ(OrderFlags({"remove-meta", "a:1", "-admin", "b:1"}),
            (Arguments{"-admin", "b:1", "remove-meta", "a:1"}));
  EXPECT_EQ(OrderFlags({"-force", "-user", "show", "remove-data", "a:1", "--dry-run", "-k"}),
            (Arguments{"-user", "show", "-k", "remove-data", "-force", "--dry-run", "a:1"}));
  for (const Arguments& same : {Arguments{"-force", "show"}, Arguments{"backup", "--", "-k"},
                                Arguments{"help", "show"}, Arguments{"show", "-bind"}}) {
    EXPECT_EQ(OrderFlags(same), same);
  }
}

TEST(CtlFlagOrder, TheReferencesRefusalComesWithTheCommandToRun) {
  const Ran ran = Call("influxd-ctl", {"-bind", kNobody, "remove-data", "a:1", "-force"});
  EXPECT_EQ(ran.status, 1);
  EXPECT_EQ(ran.err,
            "remove-data: unknown argument: -force\nflags go before arguments; run: influxd-ctl "
            "-bind 127.0.0.1:1 remove-data -force a:1\n");
}

TEST(CtlReads, NeverSayThatAChangeMayHaveBeenApplied) {
  const http::RawServer server([](http::RawConnection& connection) {
    if (!connection.Receive()) return;
    RespondRaw(connection, "503 Service Unavailable\r\nAlmanac-Error: unknown-outcome",
               R"({"error":"timeout"})");
  });
  const auto error_of = [&](Arguments line) {
    line.insert(line.begin(), {"-bind", AddressOfRaw(server)});
    const Ran ran = CallAsPerson("influxd-ctl", line);
    EXPECT_EQ(ran.status, 1) << line[2];
    return ran.err;
  };
  for (const Arguments& line : {Arguments{"show"}, Arguments{"show-shards"}, Arguments{"leases"},
                                Arguments{"events"}, Arguments{"rebalance", "-dry-run"}}) {
    EXPECT_THAT(error_of(line), ::testing::Not(HasSubstr("may have been applied")));
  }
  EXPECT_THAT(error_of({"truncate-shards"}), HasSubstr("may have been applied"));
}

TEST(CtlUnknownFlag, ExitsWithZeroOnlyWhereThatIsRecorded) {
  std::vector<Arguments> lines = {{"show-shards", "-db", "x", "-rpp", "y"},
                                  {"show-shards", "-dbb", "x", "-node", "1"},
                                  {"show-shards", "-db"},
                                  {"remove-data", "-y", "-forse", "a:1"}};
  for (const Command& command : Commands()) {
    if (command.is_ours) lines.push_back({std::string(command.name), "-nonsense"});
  }
  for (Arguments& line : lines) {
    line.insert(line.begin(), {"-bind", kNobody});
    const Ran ran = Call("influxd-ctl", line);
    EXPECT_EQ(ran.status, line[2] == "status" ? 3 : 2) << line[2];
    EXPECT_THAT(ran.err, StartsWith("flag "));
  }
  const Ran recorded = CallAsPerson("influxd-ctl", {"-bind", kNobody, "show-shards", "-dbb", "x"});
  EXPECT_EQ(recorded.status, 1);
  EXPECT_THAT(recorded.err, StartsWith("flag provided but not defined: -dbb\nUsage: "));
  EXPECT_THAT(recorded.err, EndsWith("\nnothing was done: flag provided but not defined: -dbb\n"));
}

TEST(CtlFilters, MustNotBeEmpty) {
  for (const Arguments& line :
       {Arguments{"show-shards", "-db="}, Arguments{"show-shards", "-rp="},
        Arguments{"show-shards", "-node="}, Arguments{"events", "-database="}}) {
    const Ran ran = Call("influxd-ctl", {"-bind", kNobody, line[0], line[1]});
    EXPECT_EQ(ran.status, 2) << line[1];
    EXPECT_THAT(ran.err, HasSubstr(" must not be empty"));
  }
}

TEST(CtlFilters, WarnIfOneIsRepeated) {
  const auto errors_of = [](const std::string& first, const std::string& second) {
    return Call("influxd-ctl", {"-bind", kNobody, "show-shards", first, second}).err;
  };
  EXPECT_THAT(errors_of("-db=a", "-db=b"), HasSubstr("-db is repeated"));
  EXPECT_THAT(errors_of("-db=a", "-rp=b"), ::testing::Not(HasSubstr("is repeated")));
}

TEST(CtlHelp, AboutOneCommandShowsItsFlags) {
  const Ran ran = Call("influxd-ctl", {"help", "copy-shard"});
  EXPECT_EQ(ran.status, 0);
  EXPECT_THAT(ran.out, StartsWith("Usage: influxd-ctl copy-shard "));
  EXPECT_THAT(ran.out, HasSubstr("-dry-run"));
}

// The examples name hosts, so they are parsed and never run.
TEST(CtlHelp, CommonCommandsHaveExamplesThatParse) {
  std::vector<std::string_view> with_examples;
  for (const Command& command : Commands()) {
    std::istringstream help(Call("influxd-ctl", {"help", std::string(command.name)}).out);
    for (std::string line; std::getline(help, line);) {
      if (!line.starts_with("  influxd-ctl ")) continue;
      SCOPED_TRACE(line);
      with_examples.push_back(command.name);
      std::istringstream text(line);
      const Arguments words = OrderFlags({std::next(std::istream_iterator<std::string>(text)), {}});
      GlobalFlags global;
      CommandFlags own;
      std::size_t at = 0;
      ASSERT_TRUE(Declare(GlobalFlagTable(), &global).Parse(words, &at));
      ASSERT_EQ(words.at(at++), command.name);
      ASSERT_TRUE(Declare(command.flags, &own).Parse(words, &at));
      for (; at < words.size(); ++at) EXPECT_FALSE(words[at].starts_with('-'));
    }
  }
  EXPECT_THAT(with_examples,
              ::testing::IsSupersetOf({"status", "show", "heal", "rebalance", "drain", "backup",
                                       "restore", "maintenance", "remove-meta", "user", "role"}));
}

TEST(CtlCredentials, ImplyTheAuthTypeUnlessItIsGiven) {
  const auto auth_type = [](Arguments line, const Secrets& secrets = {}) {
    line.insert(line.end(), {"config", "-o", "json"});
    const std::string out = Call("influxd-ctl", line, secrets).out;
    const std::string key = R"("name":"auth-type","value":")";
    const std::size_t at = out.find(key) + key.size();
    return out.substr(at, out.find('"', at) - at);
  };
  EXPECT_EQ(auth_type({"-user", "ann", "-pwd", "p"}), "basic");
  EXPECT_EQ(auth_type({"-user", "ann"}, {"p", ""}), "basic");
  EXPECT_EQ(auth_type({"-user", "ann"}, {"", "s"}), "basic");
  EXPECT_EQ(auth_type({"-secret", "s"}), "jwt");
  EXPECT_EQ(auth_type({"-auth-type", "none", "-user", "ann", "-pwd", "p"}), "none");
  EXPECT_EQ(auth_type({}, {"p", "s"}), "none");
}

TEST(CtlRemoveMeta, ByForceWithoutTheRaftAddressGivesTheCommandToRun) {
  testing::AnsweringNode meta;
  meta.Set("/show-cluster", 200, R"({"meta":[{"id":2,"addr":"m2:8091","tcpAddr":"m2:8089"}]})");
  const Ran ran =
      Call("influxd-ctl", {"-bind", meta.address(), "remove-meta", "-force", "m2:8091"});
  EXPECT_EQ(ran.status, 1);
  EXPECT_EQ(ran.err, "remove-meta: -tcpAddr is required with -force\nrun: influxd-ctl -bind " +
                         meta.address() + " remove-meta -tcpAddr m2:8089 -force m2:8091\n");
  EXPECT_TRUE(meta.posted().empty());
}

}  // namespace
}  // namespace almanac::ctl
