// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// A data node's configuration, with the departures from TOML that the node accepts.
#include "config/node_config.h"

#include <gtest/gtest.h>

#include <map>

namespace almanac::server {
namespace {

Result<NodeConfig> ReadNodeText(const std::string& text,
                                std::map<std::string, std::string> variables = {}) {
  return ReadNodeConfig(text, [&](const char* name) { return variables[name]; });
}

TEST(NodeConfig, OtherSettingsNeitherFailNorHideAKey) {
  for (const std::string other :
       {"[http]\nunix-socket-permissions = 0777", "http = { enabled = true, }",
        "x = {a = 1, a = 2}\n[x.y]", "x = 01.5\ry = -0_1 # \x01\xff\rz = 2020-01-01T1:00:00Z",
        "x = \"\x01\xe9\"", "'''x\ny''' = [ # ]\n[1], [{a = '}'}],\n]", "[[udp]]\n[[udp]]",
        "x = \"\"\"\nhostname = \"no\"\n\"\"\"", "[\"\"]\nhostname = 'no'", "[Meta]\nx = 1",
        "x = [{hostname = 'no'}]", "[Cluster]\nhttps-enabled = 'ignored'"}) {
    const auto config = ReadNodeText(other + "\n[ 'meta' ]\nDIR = '/m'\n[meta.x]\ndir = 'no'");
    ASSERT_TRUE(config) << other << ": " << config.error().message;
    EXPECT_EQ(config->hostname + config->meta_dir, "/m") << other;
  }
}

TEST(NodeConfig, NamesEachSettingThatLeaksDespiteAuthentication) {
  EXPECT_TRUE(ReadNodeText("").value().FindLeaks().empty());
  const std::string text = "[http]\nauth-enabled = true\n";
  const std::vector<std::string> leaks = ReadNodeText(text).value().FindLeaks();
  ASSERT_EQ(leaks.size(), 4U);
  EXPECT_NE(leaks[0].find("prom-read-auth-enabled"), std::string::npos);
  const std::string closed = text +
                             "prom-read-auth-enabled = true\npprof-auth-enabled = true\n"
                             "log-enabled = false\n[monitor]\nstore-enabled = false\n";
  EXPECT_TRUE(ReadNodeText(closed).value().FindLeaks().empty());
  EXPECT_EQ(ReadNodeText(closed, {{"INFLUXDB_HTTP_PPROF_ENABLED", "false"}}).value().FindLeaks(),
            std::vector{leaks[1]});
  EXPECT_EQ(ReadNodeText(closed, {{"INFLUXDB_HTTP_UNIX_SOCKET_ENABLED", "1"}})->FindLeaks().size(),
            1U);
}

TEST(NodeConfig, SeesALimitOfBucketsAboveZero) {
  const std::string key = "[coordinator]\nmax-select-buckets = ";
  EXPECT_FALSE(ReadNodeText("").value().limits_buckets);
  for (const char* off : {"0", "+0", "-1"})
    EXPECT_FALSE(ReadNodeText(key + off).value().limits_buckets);
  EXPECT_TRUE(ReadNodeText(key + "1_000_000").value().limits_buckets);
  const std::string variable = "INFLUXDB_COORDINATOR_MAX_SELECT_BUCKETS";
  EXPECT_TRUE(ReadNodeText("", {{variable, "10"}}).value().limits_buckets);
  EXPECT_FALSE(ReadNodeText(key + "10", {{variable, "0"}}).value().limits_buckets);
}

TEST(NodeConfig, StringsHaveTheNodesValue) {
  for (const auto& [text, value] : std::map<std::string, std::string>{
           {R"("a\t\"\\#\u0041\u00e9\u20ac\U0001F600")", "a\t\"\\#Aé€\U0001F600"},
           {"'\\n\xe9'", "\\n\xe9"},
           {"\"\xe9\"", "\uFFFD"},
           {"\"\"\"\na\\\n\n  b\"c\"\"\"", "ab\"c"},
           {"'''\r\na'''", "\r\na"},
           {"''", ""}}) {
    EXPECT_EQ(
        ReadNodeText("meta = {meta-internal-shared-secret = " + text + ",}").value().meta_secret,
        value);
  }
}

TEST(NodeConfig, TheFormerSectionAndNumberedVariablesApply) {
  const NodeConfig config =
      ReadNodeText(" [cluster]\nhttps-enabled = true\n[tls]\nciphers = ['a', 'b']",
                   {{"INFLUXDB_TLS_CIPHERS_1", "c"}})
          .value();
  EXPECT_TRUE(config.uses_tls);
  EXPECT_EQ(config.tls_policy.ciphers, (std::vector<std::string>{"a", "c"}));
}

TEST(NodeConfig, AnErrorNamesTheLineOrTheKeyButNoValue) {
  for (const std::string& text :
       std::vector<std::string>{"x = secret", "x = 'secret\ny = 1", "x = \"secret\\q\"",
                                "x = \"\\u12", "x = \"\\", "secret", "x = 1 secret", "[meta",
                                "x = {", "x = [1 2]", "= 1", "x = " + std::string(100'000, '[')}) {
    const auto config = ReadNodeText("\n" + text);
    ASSERT_FALSE(config) << text;
    EXPECT_TRUE(config.error().message.starts_with("line 2: expected ")) << text;
    EXPECT_EQ(config.error().message.find("secret"), std::string::npos);
  }
  EXPECT_EQ(ReadNodeText("[tls]\nciphers = [1]").error().message,
            "[tls] ciphers has the wrong type");
}

}  // namespace
}  // namespace almanac::server
