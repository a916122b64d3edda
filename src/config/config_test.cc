// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "config/config.h"

#include <map>

#include <gtest/gtest.h>

namespace almanac::server {
namespace {

TEST(Config, TomlSetsKeysAndWarnsAboutUnknownOnesWithTheLine) {
  Config config;
  Warnings warnings;
  const Status applied = ApplyToml(
      "hostname = \"m1\"\n[meta]\ndir = \"/x\"\nelection-timeout = \"250ms\"\nnope = "
      "1\nmeta-tls-enabled = true\n"
      "join = [\"a:8091\", \"b:8091\"]\n[other]\nx = 1\n",
      &config, &warnings);
  ASSERT_TRUE(applied) << applied.error().message;
  EXPECT_EQ(config.hostname, "m1");
  EXPECT_EQ(config.meta.dir, "/x");
  EXPECT_EQ(config.meta.election_timeout, std::chrono::milliseconds(250));
  EXPECT_EQ(config.meta.join, (std::vector<std::string>{"a:8091", "b:8091"}));
  EXPECT_EQ(warnings, (Warnings{"unknown key \"meta.nope\" in line 5 is ignored",
                                "unknown key \"other\" in line 8 is ignored"}));
}

TEST(Config, WrongTypesAndBrokenFilesNameTheLine) {
  Config config;
  Warnings warnings;
  EXPECT_EQ(ApplyToml("[meta]\ndir = 7\n", &config, &warnings).error().message,
            "key \"meta.dir\" in line 2: expected a quoted string");
  EXPECT_EQ(ApplyToml("[meta]\nlease-duration = \"7\"\n", &config, &warnings).error().message,
            "key \"meta.lease-duration\" in line 2: time: missing unit in duration \"7\"");
  const Status broken = ApplyToml("\n\n[meta\n", &config, &warnings);
  ASSERT_FALSE(broken);
  EXPECT_TRUE(broken.error().message.starts_with("line 3: ")) << broken.error().message;
}

TEST(Config, OnlyAnExplicitVerifyIntervalIsADuration) {
  Config config;
  Warnings warnings;
  EXPECT_TRUE(config.shards.verifies());
  EXPECT_NE(PrintToml(config).find("verify-interval = \"auto\""), std::string::npos);
  ASSERT_TRUE(ApplyToml("[shards]\nverify-interval = \"1h\"\n", &config, &warnings));
  EXPECT_EQ(config.shards.verify_interval, std::chrono::hours(1));
  ASSERT_TRUE(ApplyToml("[shards]\nverify-interval = \"0s\"\n", &config, &warnings));
  EXPECT_FALSE(config.shards.verifies());
  EXPECT_FALSE(ApplyToml("[shards]\nverify-interval = \"often\"\n", &config, &warnings));
  ASSERT_TRUE(ApplyToml("[shards]\nverify-interval = \"auto\"\n", &config, &warnings));
  EXPECT_EQ(config.shards.verify_interval, std::nullopt);
}

TEST(Config, ByteOrderMarksAreHonoured) {
  Config config;
  Warnings warnings;
  ASSERT_TRUE(ApplyToml("\xef\xbb\xbfhostname = \"u8\"\n", &config, &warnings));
  EXPECT_EQ(config.hostname, "u8");
  std::string utf16 = "\xff\xfe";
  for (const char c : std::string("hostname = \"u16\"\n"))
    utf16 += std::string(1, c) + std::string(1, '\0');
  ASSERT_TRUE(ApplyToml(utf16, &config, &warnings));
  EXPECT_EQ(config.hostname, "u16");
}

TEST(Config, DefaultHostnameAppliesOnlyIfNothingElseNamesOne) {
  const Environment environment = [](const std::string& name) -> std::optional<std::string> {
    if (name == "INFLUXD_DEFAULT_HOSTNAME") return "container";
    return std::nullopt;
  };
  Config config;
  Warnings warnings;
  ASSERT_TRUE(ApplyEnvironment(environment, &config, &warnings));
  EXPECT_EQ(config.hostname, "container");
  config.hostname = "from-file";
  ASSERT_TRUE(ApplyEnvironment(environment, &config, &warnings));
  EXPECT_EQ(config.hostname, "from-file");
}

TEST(Config, EnvironmentOverridesAndHidesSecretsInErrors) {
  std::map<std::string, std::string> variables = {{"INFLUXDB_META_DIR", "/env"},
                                                  {"INFLUXDB_HOSTNAME", "h"},
                                                  {"INFLUXDB_META_RETENTION_AUTOCREATE", "F"},
                                                  {"INFLUXDB_LOGGING_LEVEL", ""}};
  const Environment environment = [&](const std::string& name) -> std::optional<std::string> {
    const auto found = variables.find(name);
    return found == variables.end() ? std::nullopt : std::optional(found->second);
  };
  Config config;
  Warnings warnings;
  ASSERT_TRUE(ApplyEnvironment(environment, &config, &warnings));
  EXPECT_TRUE(warnings.empty());
  EXPECT_EQ(config.meta.dir, "/env");
  EXPECT_EQ(config.hostname, "h");
  EXPECT_FALSE(config.meta.retention_autocreate);
  EXPECT_EQ(config.logging.level, "info");
  variables["INFLUXDB_META_AUTH_ENABLED"] = "maybe";
  const Status bad = ApplyEnvironment(environment, &config, &warnings);
  ASSERT_FALSE(bad);
  EXPECT_TRUE(bad.error().message.starts_with(
      "apply env config: failed to apply INFLUXDB_META_AUTH_ENABLED"));
  variables = {{"INFLUXDB_LOGGING_LEVEL", "WARN"}};
  ASSERT_TRUE(ApplyEnvironment(environment, &config, &warnings));
  EXPECT_EQ(config.logging.level, "warn");
  EXPECT_TRUE(warnings.empty());
  variables = {{"INFLUXDB_LOGGING_LEVEL", "loud"}};
  ASSERT_TRUE(ApplyEnvironment(environment, &config, &warnings));
  ASSERT_EQ(warnings.size(), 1U);
  EXPECT_TRUE(warnings[0].starts_with("INFLUXDB_LOGGING_LEVEL ")) << warnings[0];
}

TEST(Config, EnvironmentOverridesConfiguredListsAndTheirItems) {
  const Environment environment = [](const std::string& name) -> std::optional<std::string> {
    if (name == "INFLUXDB_META_JOIN") return "new:8091";
    if (name == "INFLUXDB_TLS_CIPHERS_1") return "C";
    return std::nullopt;
  };
  Config config;
  config.meta.join = {"a:8091", "b:8091"};
  config.tls.ciphers = {"A", "B"};
  Warnings warnings;
  ASSERT_TRUE(ApplyEnvironment(environment, &config, &warnings));
  EXPECT_EQ(config.meta.join, std::vector<std::string>{"new:8091"});
  EXPECT_EQ(config.tls.ciphers, (std::vector<std::string>{"A", "C"}));
}

TEST(Config, PrintedConfigurationIsReadBackUnchanged) {
  Config config;
  config.meta.dir = "/a \"b\"\\\r\n\t\x01\x7F";
  config.meta.join = {"x:1"};
  config.meta.lease_duration = std::chrono::milliseconds(1500);
  Config again;
  Warnings warnings;
  ASSERT_TRUE(ApplyToml(PrintToml(config, Secrets::kShown), &again, &warnings));
  EXPECT_TRUE(warnings.empty());
  EXPECT_EQ(PrintToml(again, Secrets::kShown), PrintToml(config, Secrets::kShown));
}

TEST(Config, PrintsAWordThatItRefusesInPlaceOfEachSecret) {
  Warnings warnings;
  Config unset;
  EXPECT_TRUE(ApplyToml(PrintToml(unset), &unset, &warnings));
  for (const ConfigKey& key : ConfigKeys()) {
    if (key.name.find("secret") == std::string::npos && !key.name.ends_with("password")) continue;
    Config config;
    const auto only = [&](const std::string& name) {
      return name == EnvironmentName(key) ? std::optional<std::string>("canary") : std::nullopt;
    };
    ASSERT_TRUE(ApplyEnvironment(only, &config, &warnings));
    EXPECT_NE(PrintToml(config, Secrets::kShown).find("canary"), std::string::npos) << key.name;
    EXPECT_EQ(PrintToml(config).find("canary"), std::string::npos) << key.name;
    const Status read = ApplyToml(PrintToml(config), &config, &warnings);
    ASSERT_FALSE(read) << key.name;
    EXPECT_NE(read.error().message.find("between @ signs"), std::string::npos)
        << read.error().message;
  }
}

TEST(Config, AMistakeInAnAccessKeyIsAnErrorAndNoFallback) {
  Config config;
  config.meta.dir = "/x";
  config.meta.new_user_rights = "None";
  EXPECT_EQ(Validate(config).error().message,
            R"(new-user-rights "None" is not one of "admin", "none")");
  config.meta.new_user_rights = "none";
  config.meta.previous_shared_secrets = {"old"};
  EXPECT_TRUE(Validate(config));
  config.meta.previous_shared_secrets.emplace_back();
  EXPECT_FALSE(Validate(config));
}

TEST(Config, ValidationNamesTheRule) {
  Config config;
  EXPECT_EQ(Validate(config).error().message, "Meta.Dir must be specified");
  config.meta.dir = "/x";
  EXPECT_TRUE(Validate(config));
  config.meta.gossip_frequency = std::chrono::milliseconds(100);
  EXPECT_EQ(Validate(config).error().message,
            "gossiping frequency 100ms is too low (minimum 250ms)");
  config.meta.gossip_frequency = std::chrono::hours(24);
  config.meta.election_timeout = std::chrono::milliseconds(500);
  EXPECT_EQ(Validate(config).error().message,
            "Election timeout must be equal or greater than Heartbeat Timeout");
  config.meta.election_timeout = std::chrono::seconds(1);
  config.meta.auth_enabled = true;
  EXPECT_FALSE(Validate(config));
}

TEST(Config, ValuesThatCannotWorkNameTheLineAndWhatToWrite) {
  const auto problems = [](const std::string& text) {
    Config config;
    const auto found = FindTomlProblems(text, &config);
    EXPECT_TRUE(found);
    config.meta.dir = "/x";
    EXPECT_TRUE(Validate(config)) << "said once";
    return found ? *found : Warnings{};
  };
  for (const std::string host : {"meta1:8091", "my host", "http://meta1", "fd00::1::", "[x]"}) {
    EXPECT_EQ(
        problems("\nhostname = \"" + host + "\"\n"),
        (Warnings{"key \"hostname\" in line 2: \"" + host +
                  "\" is not a host; write a name or an address without scheme and port, such as "
                  "\"meta1\" or \"fd00::1\""}));
  }
  EXPECT_EQ(
      problems("[meta]\njoin = [\"a:8091\", \"http://b:8091\"]\n"),
      (Warnings{"key \"meta.join\" in line 2: \"http://b:8091\" is not host:port; write it as "
                "\"meta1:8091\""}));
  EXPECT_EQ(problems("[meta]\nhttp-bind-address = \":70000\"\n"),
            (Warnings{"key \"meta.http-bind-address\" in line 2: \":70000\" has no port from 0 to "
                      "65535"}));
  for (const std::string time : {"0s", "500us", "1s"}) {
    EXPECT_EQ(problems("[meta]\nidle-poll-time = \"" + time + "\"\n"), Warnings{});
  }
  for (const std::string host :
       {"", "meta1", "meta_1.example.com", "10.0.0.1", "[fd00::1]", "fd00::1"}) {
    EXPECT_EQ(problems("hostname = \"" + host + "\"\n"), Warnings{}) << host;
  }
}

// The reference reads it so, and a server that was to ask for passwords must not go without.
TEST(Config, KeysAreReadInAnyCase) {
  Config config;
  Warnings warnings;
  ASSERT_TRUE(ApplyToml("Hostname = \"m\"\n[Meta]\nAuth-Enabled = true\nDir = \"/x\"\n", &config,
                        &warnings));
  EXPECT_EQ(warnings, Warnings{});
  EXPECT_EQ(config.hostname, "m");
  EXPECT_EQ(config.meta.dir, "/x");
  EXPECT_TRUE(config.meta.auth_enabled);
}

TEST(Config, CommentsMayBeInAnyEncoding) {
  Config config;
  Warnings warnings;
  ASSERT_TRUE(ApplyToml("# f\xfcr uns\x01\r\n[meta] # \"\xe4\ndir = \"/x#\\\"y\" # \xf6\n", &config,
                        &warnings));
  EXPECT_EQ(config.meta.dir, "/x#\"y");
  EXPECT_FALSE(ApplyToml("[meta]\ndir = \"/\xfc\"\n", &config, &warnings)) << "no comment";
}

TEST(Config, MisspeltLoggingIsAWarningAndTheDefaultStays) {
  Config config;
  Warnings warnings;
  ASSERT_TRUE(ApplyToml("[logging]\nformat = \"jsn\"\nlevel = \"eror\"\n", &config, &warnings));
  EXPECT_EQ(config.logging.level, "info");
  EXPECT_EQ(
      warnings,
      (Warnings{"key \"logging.format\" in line 2: \"jsn\" is not one of \"auto\", \"logfmt\", "
                "\"json\"; \"auto\" is used instead",
                "key \"logging.level\" in line 3: \"eror\" is not one of \"debug\", \"info\", "
                "\"warn\", \"error\"; \"info\" is used instead"}));
}

TEST(Config, EachListenerNeedsAPortOfItsOwn) {
  Config config;
  config.meta.dir = "/x";
  const auto collides = [&](const std::string& http, const std::string& raft,
                            const std::string& admin) {
    config.meta.http_bind_address = http;
    config.meta.bind_address = raft;
    config.admin.bind_address = admin;
    return !Validate(config);
  };
  EXPECT_TRUE(collides("127.0.0.1:8091", "127.0.0.1:8091", ""));
  EXPECT_EQ(Validate(config).error().message,
            "[meta] http-bind-address and [meta] bind-address both have port 8091; give each a "
            "different port");
  EXPECT_TRUE(collides(":8091", "127.0.0.1:8089", "localhost:8091"));
  EXPECT_TRUE(collides("127.0.0.1:8091", "127.0.0.1:8089", "localhost:8091"));
  EXPECT_TRUE(collides("127.0.0.1:8091", "0.0.0.0:8084", "127.0.0.1:8084"));
  EXPECT_FALSE(collides("127.0.0.1:8091", "127.0.0.2:8091", ""));
  EXPECT_FALSE(collides("127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"));
  EXPECT_FALSE(collides("127.0.0.1:8084", "127.0.0.1:8089", "")) << "the admin service gives way";
}

TEST(Config, OffLoopbackNothingStartsUnprotectedUnlessToldTo) {
  Config config;
  const Status open = CheckExposure(config);
  ASSERT_FALSE(open);
  EXPECT_TRUE(open.error().message.starts_with("http-bind-address \":8091\" can be reached"));
  config.meta.http_bind_address = "127.0.0.1:8091";
  EXPECT_TRUE(CheckExposure(config).error().message.starts_with("bind-address \":8089\""));
  config.meta.bind_address = "[::1]:8089";
  EXPECT_TRUE(CheckExposure(config));
  config.admin.bind_address = "0.0.0.0:8084";
  EXPECT_TRUE(
      CheckExposure(config).error().message.starts_with("[admin] bind-address \"0.0.0.0:8084\""));
  config.admin.enabled = false;
  EXPECT_TRUE(CheckExposure(config));
  config.meta.bind_address = "0.0.0.0:8089";
  config.meta.allow_insecure = true;
  EXPECT_TRUE(CheckExposure(config));
  EXPECT_EQ(FindExposures(config).size(), 1U);
}

TEST(Config, EachListenerNamesWhatItLacks) {
  Config config;
  config.meta.http_bind_address = "10.0.0.1:8091";
  config.meta.bind_address = "10.0.0.1:8089";
  const auto missing = [&] {
    std::vector<std::string> out;
    for (const std::string& text : FindExposures(config)) {
      out.push_back(text.substr(text.find("without ") + 8));
    }
    return out;
  };
  EXPECT_EQ(missing(), (Warnings{"TLS and authentication (auth-enabled)",
                                 "TLS and a secret (raft-shared-secret)"}));
  config.meta.auth_enabled = true;
  config.meta.internal_shared_secret = "internal";  // The Raft secret is derived from it.
  EXPECT_EQ(missing(), (Warnings{"TLS", "TLS"}));
  config.meta.https_enabled = true;
  EXPECT_TRUE(missing().empty());
  config.meta.auth_enabled = false;
  config.meta.internal_shared_secret.clear();
  EXPECT_EQ(missing(),
            (Warnings{"authentication (auth-enabled)", "a secret (raft-shared-secret)"}));
  config.meta.raft_shared_secret = "raft";
  EXPECT_EQ(missing(), (Warnings{"authentication (auth-enabled)"}));
  config.meta.http_bind_address = "127.9.8.7:8091";
  EXPECT_TRUE(missing().empty());
  for (const char* elsewhere :
       {"127.example.org:1", "127.0.0.1.evil:1", "localhost.evil:1", ":1"}) {
    config.meta.http_bind_address = elsewhere;
    EXPECT_EQ(missing().size(), 1U) << elsewhere;
  }
}

TEST(Config, TheRaftSecretIsDerivedWhereItIsNotSet) {
  Config config;
  EXPECT_EQ(config.RaftSecret(), "");
  config.meta.internal_shared_secret = "internal";
  EXPECT_EQ(config.RaftSecret(), "raft internal");
  config.meta.raft_shared_secret = "own";
  EXPECT_EQ(config.RaftSecret(), "own");
}

TEST(Config, TheAdminServiceStaysOnLoopbackUnlessToldOtherwise) {
  Config config;
  EXPECT_EQ(config.AdminBindAddress(), "127.0.0.1:8084");
  config.meta.http_bind_address = "127.0.0.7:9000";
  EXPECT_EQ(config.AdminBindAddress(), "127.0.0.7:8084");
  config.meta.http_bind_address = "[::1]:8091";
  EXPECT_EQ(config.AdminBindAddress(), "[::1]:8084");
  config.meta.http_bind_address = "10.0.0.1:8091";
  EXPECT_EQ(config.AdminBindAddress(), "127.0.0.1:8084");
  config.admin.bind_address = "10.0.0.1:1";
  EXPECT_EQ(config.AdminBindAddress(), "10.0.0.1:1");
}

TEST(Config, AdvertisedAddressesReplaceWildcards) {
  EXPECT_EQ(AdvertisedAddress(":8091", "m1"), "m1:8091");
  EXPECT_EQ(AdvertisedAddress("0.0.0.0:8091", ""), "localhost:8091");
  EXPECT_EQ(AdvertisedAddress("[::]:8091", "m1"), "m1:8091");
  EXPECT_EQ(AdvertisedAddress("10.0.0.1:8091", "m1"), "10.0.0.1:8091");
  EXPECT_EQ(WithPort("m1:0", 41), "m1:41");
}

}  // namespace
}  // namespace almanac::server
