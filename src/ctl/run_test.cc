// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include <fstream>
#include <map>
#include <sstream>

#include <gtest/gtest.h>
#include <boost/json.hpp>

#include "credentials/token.h"
#include "ctl/command_line/help.h"
#include "ctl/commands.h"
#include "testing/kits/run_test_kit.h"
#include "testing/temporary_directory.h"

namespace almanac::ctl {
namespace {

TEST(CtlHelp, NamesEveryCommandAndEveryFlag) {
  const Ran help = Call("influxd-ctl", {"help"});
  EXPECT_EQ(help.status, 0);
  EXPECT_EQ(help.err, "");
  EXPECT_TRUE(help.out.starts_with("Usage: influxd-ctl "));
  for (const Command& command : Commands()) {
    EXPECT_NE(help.out.find("\n    " + std::string(command.name)), std::string::npos);
    const Ran about = Call("influxd-ctl", {"help", std::string(command.name), "x"});
    EXPECT_EQ(about.status, 0);
    EXPECT_EQ(about.out, "");
    EXPECT_TRUE(about.err.starts_with("Usage: influxd-ctl " + std::string(command.name)));
    for (const auto& flag : command.flags) {
      EXPECT_NE(about.err.find("\n    -" + std::string(flag.name)), std::string::npos);
    }
  }
  for (const auto& flag : GlobalFlagTable()) {
    EXPECT_NE(help.out.find("\n    -" + std::string(flag.name)), std::string::npos);
  }
}

TEST(CtlHelp, ListsEachCommandInOneGroupAndBeginsWithStatus) {
  std::vector<std::string_view> grouped;
  for (const CommandGroup& group : CommandGroups()) {
    grouped.insert(grouped.end(), group.names.begin(), group.names.end());
  }
  EXPECT_EQ(grouped.front(), "status");
  std::ranges::sort(grouped);
  EXPECT_TRUE(std::ranges::equal(grouped, Commands(), {}, {}, &Command::name));
}

/// As roff writes it.
std::string Escaped(std::string_view text) {
  std::string out;
  for (const char c : text) out += c == '-' ? std::string("\\-") : std::string(1, c);
  return out;
}

TEST(CtlHelp, ManualAndCompletionHaveTheSame) {
  const std::string manual = Call("influxd-ctl", {"manual"}).out;
  const std::string completion = Call("influxd-ctl", {"completion"}).out;
  for (const Command& command : Commands()) {
    EXPECT_NE(manual.find("\n.SS " + Escaped(command.name)), std::string::npos) << command.name;
    EXPECT_NE(completion.find("\n    " + std::string(command.name) + ") flags="), std::string::npos)
        << command.name;
    for (const auto& flag : command.flags) {
      EXPECT_NE(manual.find("\n\\fB\\-" + Escaped(flag.name) + "\\fR"), std::string::npos);
    }
  }
  for (const auto& flag : GlobalFlagTable()) {
    EXPECT_NE(manual.find("\n\\fB\\-" + Escaped(flag.name) + "\\fR"), std::string::npos);
  }
}

TEST(CtlFlags, WhatNamesNoCommandShowsTheWhole) {
  const std::string help = Call("influxd-ctl", {"-h"}).out;
  for (const std::vector<std::string>& words : std::vector<std::vector<std::string>>{
           {}, {""}, {"--help"}, {"-", "show"}, {"help", "help", "x"}, {"help", "", "x"}}) {
    const Ran ran = Call("influxd-ctl", words);
    EXPECT_EQ(ran.out, help);
    EXPECT_EQ(ran.status, 0);
  }
}

TEST(CtlFlags, OneDashOrTwoAndErrorsAsRecorded) {
  const Ran global = Call("influxd-ctl", {"-nonsense"});
  EXPECT_EQ(global.status, 1);
  EXPECT_EQ(global.err,
            "flag provided but not defined: -nonsense\nflag provided but not defined: -nonsense\n");
  const Ran local = Call("influxd-ctl", {"show", "--nonsense"});
  EXPECT_EQ(local.status, 1);
  EXPECT_EQ(Call("influxd-ctl", {"remove-data", "-h"}).status, 0);
  EXPECT_TRUE(local.err.starts_with("flag provided but not defined: -nonsense\nUsage: "));
  EXPECT_EQ(Call("influxd-ctl", {"-auth-type", "x", "help"}).err, "invalid -auth-type: x\n");
  const Ran unknown = Call("influxd-ctl", {"Show"});
  EXPECT_EQ(unknown.status, 1);
  EXPECT_EQ(unknown.err, "unknown command \"Show\"\nRun 'influxd-ctl help' for usage\n\n\n");
  const Ran help = Call("influxd-ctl", {"help", "Show", "x"});
  EXPECT_EQ(help.status, 1);
  EXPECT_EQ(help.err, unknown.err);
}

TEST(CtlArguments, AreCheckedBeforeAnythingIsAsked) {
  const auto complaint = [](std::vector<std::string> arguments) {
    const Ran ran = Call("influxd-ctl", arguments);
    EXPECT_EQ(ran.status, 1);
    return ran.err;
  };
  EXPECT_EQ(complaint({"remove-meta"}), "remove-meta: addr is required\n");
  EXPECT_EQ(complaint({"remove-meta", "a", "b"}), "remove-meta: unknown argument: b\n");
  EXPECT_EQ(complaint({"remove-meta", "-force", "a"}),
            "remove-meta: -tcpAddr is required with -force\n");
  EXPECT_EQ(complaint({"remove-meta", "a", "-force"}), "remove-meta: unknown argument: -force\n");
  EXPECT_EQ(complaint({"join", "a", "b"}), "join: unknown argument: b\n");
  EXPECT_EQ(complaint({"leave", "x"}), "leave: unexpected extra arguments: [x]\n");
  EXPECT_EQ(complaint({"show", "x", "y"}), "show: unexpected extra arguments: [x y]\n");
  EXPECT_EQ(complaint({"-bind", "http://m1:8091", "show"}),
            "invalid -bind http://m1:8091: write it as host:port; for HTTPS, add -bind-tls\n");
}

TEST(CtlArguments, OfDataNodesAndShardsAreCheckedInTheRecordedOrder) {
  const auto complaint = [](const std::vector<std::string>& arguments) {
    const Ran ran = Call("influxd-ctl", arguments);
    EXPECT_EQ(ran.status, 1);
    return ran.err;
  };
  EXPECT_EQ(complaint({"add-data"}), "add-data: tcpAddr value is empty\n");
  // There, if empty.
  EXPECT_EQ(complaint({"add-data", "", "b"}), "add-data: unknown argument: b\n");
  EXPECT_EQ(complaint({"update-data", "", ""}),
            "update-data: new-addr and old-addr are the same\n");
  EXPECT_EQ(complaint({"copy-shard", "a", "b", ""}),
            "copy-shard: error converting shardID to int: \n");
  EXPECT_EQ(complaint({"remove-data", "a", "-force"}), "remove-data: unknown argument: -force\n");
  EXPECT_EQ(complaint({"update-data", "a"}), "update-data: new-addr value is empty\n");
  EXPECT_EQ(complaint({"copy-shard", "a", "a", "x"}),
            "copy-shard: destAddr and srcAddr are the same\n");
  for (const std::string id : {"x", "-1", "+1", "1x", " 1", "18446744073709551616"}) {
    EXPECT_EQ(complaint({"remove-shard", "a", id}),
              "remove-shard: error converting shardID to int: " + id + "\n");
  }
  EXPECT_EQ(complaint({"remove-shard", "a", "00"}),
            "remove-shard: shardID must be greater than 0\n");
  EXPECT_EQ(complaint({"truncate-shards", "x"}),
            "truncate-shards: unexpected extra arguments: [x]\n");
}

TEST(CtlArguments, OfWhatTheOriginalLacksEndWith2) {
  const auto complaint = [](const std::vector<std::string>& arguments) {
    const Ran ran = Call("influxd-ctl", arguments);
    EXPECT_EQ(ran.status, 2);
    EXPECT_EQ(ran.out, "");
    return ran.err;
  };
  for (const std::string command : {"show", "show-shards", "health", "leases"}) {
    EXPECT_EQ(complaint({command, "-o", "xml"}), command + ": invalid -o: xml\nuse text or json\n");
  }
  EXPECT_EQ(complaint({"health", "x"}), "health: unexpected extra arguments: [x]\n");
  EXPECT_EQ(complaint({"raft", "x"}), "raft: unexpected extra arguments: [x]\n");
  EXPECT_EQ(complaint({"transfer-leader", "a", "b"}), "transfer-leader: unknown argument: b\n");
  EXPECT_EQ(complaint({"backup"}), "backup: the destination directory is required\n");
  EXPECT_EQ(complaint({"backup", "-strategy", "some", "a"}),
            "backup: invalid -strategy: some\nuse incremental, full or only-meta\n");
  EXPECT_EQ(complaint({"-timeout", "-1s", "show"}), "invalid -timeout: must not be negative\n");
  const Ran nobody = Call("influxd-ctl", {"-bind", kNobody, "health"});
  EXPECT_EQ(nobody.status, 1);
  EXPECT_TRUE(nobody.err.starts_with("health: Get \"http://127.0.0.1:1/health\": ")) << nobody.err;
}

TEST(CtlJson, EveryCommandThatAsksSaysInJsonWhyItFailed) {
  const std::map<std::string, std::vector<std::string>> arguments = {
      {"add-data", {"a:1"}},
      {"add-meta", {"a:1"}},
      {"backup", {"-strategy", "only-meta", "/nowhere"}},
      {"clear-full", {"a:1"}},
      {"copy-shard", {"a:1", "b:1", "1"}},
      {"drain", {"a:1"}},
      {"entropy", {"show"}},
      {"give-up-shards", {"1"}},
      {"join", {kNobody}},
      {"kill-copy-shard", {"a:1", "b:1", "1"}},
      {"maintenance", {"start", "1"}},
      {"move-shard", {"a:1", "b:1", "1"}},
      {"node-labels", {"set", "-nodeid", "1", "-labels", "{}"}},
      {"remove-data", {"a:1"}},
      {"remove-meta", {kNobody}},
      {"remove-shard", {"a:1", "1"}},
      {"strays", {"delete", "a:1"}},
      {"update-data", {"a:1", "b:1"}}};
  for (const Command& command : Commands()) {
    const std::string name(command.name);
    // What asks nobody, and what looks for nodes at this machine's own ports.
    // restore reads its file first; tests/cluster/restore_test.py covers its errors.
    if (command.asks == Asks::kNoServer || name == "leave" || name == "restore") continue;
    std::vector<std::string> line = {"-bind", kNobody, name, "-o", "json"};
    if (name == "remove-meta") line.emplace_back("-y");
    if (const auto more = arguments.find(name); more != arguments.end()) {
      line.insert(line.end(), more->second.begin(), more->second.end());
    }
    const Ran ran = Call("influxd-ctl", line);
    EXPECT_EQ(ran.status, name == "status" ? 3 : 1) << name;
    const auto answer = boost::json::parse(ran.err);
    const auto& error = answer.at("error");
    EXPECT_EQ(error.at("command").as_string(), name);
    EXPECT_FALSE(error.at("cause").as_string().empty()) << name;
    EXPECT_FALSE(error.at("next").as_string().empty()) << name;
    EXPECT_EQ(error.at("node").as_string(), kNobody) << name;
  }
}

TEST(CtlJson, UsageEndsWith2) {
  const Ran ran = Call("influxd-ctl", {"add-data", "-o", "json"});
  EXPECT_EQ(ran.status, 2);
  EXPECT_EQ(ran.out, "");
  EXPECT_EQ(ran.err, R"({"error":{"command":"add-data","cause":"tcpAddr value is empty"}})"
                     "\n");
}

TEST(CtlJson, APromptIsNoPartOfTheAnswer) {
  const Ran ran = Call("influxd-ctl", {"remove-meta", "-o", "json", "a:1"});
  EXPECT_EQ(ran.status, 1);
  EXPECT_EQ(ran.out, "");
  EXPECT_TRUE(ran.err.starts_with("Remove a:1 from the cluster [y/N]: ")) << ran.err;
}

TEST(CtlFlags, WhatIsWrongWithOursEndsWith2) {
  for (const std::vector<std::string>& line : {std::vector<std::string>{"health", "-nonsense"},
                                               {"watch", "-o"},
                                               {"raft", "-o", "json", "-nonsense"},
                                               {"add-data", "-wait", "soon", "a:1"},
                                               {"add-data", "-wait", "-1s", "a:1"},
                                               {"add-data", "-dry-run=maybe", "a:1"},
                                               {"add-data", "-dry-run"},
                                               {"remove-data", "-wait", "1s", "a:1", "b:1"}}) {
    const Ran ran = Call("influxd-ctl", line);
    EXPECT_EQ(ran.status, 2) << line[0] << " " << line[1];
    EXPECT_EQ(ran.out, "");
    EXPECT_NE(ran.err, "");
  }
  EXPECT_EQ(Call("influxd-ctl", {"watch", "-h"}).status, 0);
  EXPECT_EQ(Call("influxd-ctl", {"add-data", "-nonsense"}).status, 1);
  EXPECT_EQ(Call("influxd-ctl", {"add-data", "-p", "a:1"}).status, 2) << "a passive node";
  EXPECT_EQ(Call("influxd-ctl", {"show-shards", "-e"}).status, 2);
}

TEST(CtlAnswer, ThatCannotBeWrittenIsAFailure) {
  std::istringstream in;
  std::ostream full(nullptr);
  std::ostringstream err;
  const SystemClock clock;
  const Environment environment{clock, in, full, err, "influxd-ctl", "localhost", ""};
  EXPECT_EQ(ctl::Run({"completion"}, environment), 1);
  EXPECT_EQ(err.str(), "completion: cannot write to standard output\n");
}

TEST(CtlPrompt, WithoutInputNothingIsRemovedAndSomebodyHearsOfIt) {
  const Ran ran = Call("influxd-ctl", {"remove-meta", "a:1"});
  EXPECT_EQ(ran.status, 1);
  EXPECT_EQ(ran.out, "Remove a:1 from the cluster [y/N]: ");
  EXPECT_EQ(ran.err, "no input, which counts as no; -y answers yes\nremove-meta: not confirmed\n");
}

// A name that clears the screen, and a line that is none.
TEST(CtlText, HoldsNamesOnTheirLine) {
  const Ran asked = Call("influxd-ctl", {"remove-meta", "a\x1b[2J\n:1"});
  EXPECT_NE(asked.err.find("invalid address \"a\\u001b[2J\\u000a:1\""), std::string::npos)
      << asked.err;
  const Ran refused = Call("influxd-ctl", {"health", "-o", "\x1b[2J\n"});
  EXPECT_EQ(refused.err, "health: invalid -o: \\u001b[2J\\u000a\nuse text or json\n");
}

TEST(CtlToken, IsSignedWithTheSecretAndExpires) {
  const Ran ran = Call(
      "influxd-ctl", {"-auth-type", "JWT", "-secret", "s", "-user", "ann", "token", "-exp", "1h"});
  ASSERT_EQ(ran.status, 0) << ran.err;
  const auto token = credentials::UnverifiedToken::Parse(ran.out.substr(0, ran.out.size() - 1));
  ASSERT_TRUE(token);
  EXPECT_EQ(token->username(), "ann");
  WallTime now = SystemClock().WallNow();
  EXPECT_TRUE(token->Verify("s", now));
  EXPECT_FALSE(token->Verify("t", now));
  now.unix_nanos += Duration(std::chrono::minutes(61)).count();
  EXPECT_FALSE(token->Verify("s", now));
}

TEST(CtlToken, TakesItsSecretFromTheEnvironmentUnlessTold) {
  std::istringstream in;
  std::ostringstream out;
  std::ostringstream err;
  const SystemClock clock;
  Environment environment{clock, in, out, err, "influxd-ctl", "localhost", ""};
  environment.secret = "from outside";
  ASSERT_EQ(ctl::Run({"-auth-type", "jwt", "token"}, environment), 0);
  ASSERT_EQ(ctl::Run({"-auth-type", "jwt", "-secret", "told", "token"}, environment), 0);
  std::istringstream lines(out.str());
  for (const char* secret : {"from outside", "told"}) {
    std::string line;
    std::getline(lines, line);
    const auto token = credentials::UnverifiedToken::Parse(line);
    ASSERT_TRUE(token);
    EXPECT_TRUE(token->Verify(secret, clock.WallNow())) << secret;
  }
}

TEST(CtlToken, TakesItsSecretFromAFile) {
  const testing::TemporaryDirectory directory;
  const std::string path = directory.path() + "/secret";
  std::ofstream(path) << "of a file\n";
  PosixFileSystem files;
  std::istringstream in;
  std::ostringstream out;
  std::ostringstream err;
  const SystemClock clock;
  Environment environment{clock, in, out, err, "influxd-ctl", "localhost", ""};
  environment.secret = "from outside";
  environment.files = &files;
  ASSERT_EQ(ctl::Run({"-auth-type", "jwt", "-secret-file", path, "token"}, environment), 0);
  const auto token = credentials::UnverifiedToken::Parse(out.str().substr(0, out.str().size() - 1));
  ASSERT_TRUE(token);
  EXPECT_TRUE(token->Verify("of a file", clock.WallNow()));
  EXPECT_EQ(ctl::Run({"-pwd-file", path + "x", "show"}, environment), 1);
  EXPECT_TRUE(err.str().starts_with("-pwd-file: ")) << err.str();
}

TEST(CtlAdmin, NobodyIsAskedInItsPlace) {
  const Ran ran = Call("influxd-ctl", {"-admin", kNobody, "truncate-shards"});
  EXPECT_EQ(ran.status, 2);
  EXPECT_EQ(ran.err,
            "truncate-shards: the admin service does not support this command\n"
            "use -bind instead of -admin: influxd-ctl -bind <host:8091> truncate-shards\n");
}

TEST(CtlAdmin, HasTheOtherToolsManners) {
  const Ran missing = Call("influxd_ctl", {"remove-meta"});
  EXPECT_EQ(missing.status, 2);
  EXPECT_EQ(missing.err, "remove-meta: addr is required\n");
  EXPECT_EQ(Call("influxd_ctl", {"-nonsense"}).status, 2);
  EXPECT_EQ(Call("influxd_ctl", {"nonsense"}).status, 2);
  EXPECT_EQ(Call("influxd_ctl", {"remove-meta", "-nonsense"}).status, 2);
  EXPECT_EQ(Call("influxd_ctl", {"remove-meta", "-h"}).status, 0);
  for (const std::vector<std::string>& order : {std::vector<std::string>{"-force", "-y", "a:1"},
                                                {"a:1", "--force", "-y"},
                                                {"-y", "a:1", "-force"}}) {
    std::vector<std::string> arguments = {"-admin", kNobody, "remove-meta"};
    arguments.insert(arguments.end(), order.begin(), order.end());
    // Under either name: -admin is what counts.
    const Ran ran = Call("influxd-ctl", arguments);
    EXPECT_EQ(ran.status, 1);
    EXPECT_EQ(ran.out, "") << "no prompt";
    EXPECT_TRUE(ran.err.starts_with("remove-meta: Get \"http://127.0.0.1:1/remove-meta\": "))
        << ran.err;
    EXPECT_NE(ran.err.find("influxd-ctl -admin <host:8084> remove-meta a:1\n"), std::string::npos)
        << ran.err;
  }
}

}  // namespace
}  // namespace almanac::ctl
