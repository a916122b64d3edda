// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// config and check-config.
#include <algorithm>
#include <fstream>
#include <map>

#include <sys/stat.h>
#include <unistd.h>

#include <gtest/gtest.h>
#include <boost/json.hpp>

#include "testing/kits/certificate_test_kit.h"
#include "testing/kits/run_test_kit.h"
#include "testing/temporary_directory.h"

namespace almanac::ctl {
namespace {

std::map<std::string, std::pair<std::string, std::string>> Settings(const std::string& program,
                                                                    std::vector<std::string> flags,
                                                                    const Secrets& secrets) {
  flags.insert(flags.end(), {"config", "-o", "json"});
  const Ran ran = Call(program, flags, secrets);
  EXPECT_EQ(ran.status, 0) << ran.err;
  std::map<std::string, std::pair<std::string, std::string>> out;
  const auto answer = boost::json::parse(ran.out);
  for (const auto& item : answer.at("settings").as_array()) {
    out[std::string(item.at("name").as_string())] = {std::string(item.at("value").as_string()),
                                                     std::string(item.at("from").as_string())};
  }
  return out;
}
using Pair = std::pair<std::string, std::string>;

TEST(CtlConfig, SaysWhereEachSettingComesFrom) {
  const testing::TemporaryDirectory directory;
  const std::string path = directory.path() + "/pwd";
  std::ofstream(path) << "hunter2\n";
  auto settings =
      Settings("influxd_ctl", {"-user=ann", "-pwd-file", path, "-k=false"}, {"p", "hunter3"});
  EXPECT_EQ(settings["bind"], Pair("localhost:8091", "default"));
  EXPECT_EQ(settings["user"], Pair("ann", "flag"));
  EXPECT_EQ(settings["k"], Pair("false", "flag"));
  EXPECT_EQ(settings["pwd"], Pair("set", "file " + path));
  EXPECT_EQ(settings["secret"], Pair("set", "environment INFLUXD_CTL_SECRET"));
  EXPECT_EQ(settings["admin"], Pair("localhost:8084", "name influxd_ctl"));
  settings = Settings("influxd-ctl", {"-secret", "hunter4"}, {});
  EXPECT_EQ(settings["secret"], Pair("set", "flag"));
  EXPECT_EQ(settings["pwd"], Pair("not set", "default"));
  EXPECT_EQ(settings["admin"], Pair("", "default"));
}

TEST(CtlConfig, PrintsNoSecret) {
  for (const std::vector<std::string>& output :
       {std::vector<std::string>{"config"}, {"config", "-o", "json"}}) {
    std::vector<std::string> line = {"-pwd", "hunter2"};
    line.insert(line.end(), output.begin(), output.end());
    const Ran ran = Call("influxd-ctl", line, {"", "hunter3"});
    EXPECT_EQ(ran.status, 0);
    EXPECT_EQ((ran.out + ran.err).find("hunter"), std::string::npos) << ran.out;
  }
}

class CtlCheckConfig : public ::testing::Test {
 protected:
  Ran Check(const std::string& text) {
    std::ofstream(path_) << text;
    return Call("influxd-ctl", {"check-config", path_});
  }
  [[nodiscard]] std::string Line(const std::string& problem) const {
    return path_ + ": " + problem + "\n";
  }

  static std::string Secured(const std::string& dir, const std::string& certificate) {
    return "[meta]\ndir = \"" + dir + "\"\nhttps-certificate = \"" + certificate +
           "\"\nhttps-enabled = true\nauth-enabled = true\n"
           "internal-shared-secret = \"0123456789abcdef\"\n";
  }

  const testing::TemporaryDirectory directory_;
  const std::string path_ = directory_.path() + "/meta.conf";
  const std::string local_ =
      "http-bind-address = \"127.0.0.1:8091\"\n"
      "bind-address = \"127.0.0.1:8089\"\n";
};

TEST_F(CtlCheckConfig, AGoodOneIsGood) {
  const Ran ran = Check("[meta]\ndir = \"/x\"\n" + local_);
  EXPECT_EQ(ran.status, 0) << ran.out << ran.err;
  EXPECT_EQ(ran.out, Line("good"));
}

TEST_F(CtlCheckConfig, UnknownKeysAndRangesAreFoundTogether) {
  const Ran ran = Check("[meta]\ndir = \"/x\"\ndirr = 1\n" + local_ + "lease-duration = \"0s\"\n");
  EXPECT_EQ(ran.status, 1);
  EXPECT_EQ(ran.out, Line("unknown key \"meta.dirr\" in line 3 is ignored") +
                         Line("lease-duration 0s is too low (minimum 1ms)"));
  EXPECT_EQ(ran.err,
            "check-config: " + path_ +
                " has 2 problems\ndocs/configuration.md lists every key with its default\n");
}

TEST_F(CtlCheckConfig, OfWhatIsNoTomlOnlyThatIsSaid) {
  const Ran ran = Check("[meta\n");
  EXPECT_TRUE(ran.out.starts_with(path_ + ": line 1: ")) << ran.out;
  EXPECT_EQ(std::ranges::count(ran.out, '\n'), 1) << ran.out;
}

TEST_F(CtlCheckConfig, AllWrongTypesAreNamedAtOnce) {
  EXPECT_EQ(Check("hostname = 1\n[meta]\ndir = \"/x\"\n" + local_ + "auth-enabled = 1\n").out,
            Line("key \"hostname\" in line 1: expected a quoted string") +
                Line("key \"meta.auth-enabled\" in line 6: expected true or false"));
}

TEST_F(CtlCheckConfig, WhatOthersCanReachMustBeProtected) {
  const Ran ran = Check("[meta]\ndir = \"/x\"\n");
  EXPECT_EQ(ran.status, 1);
  EXPECT_NE(ran.out.find("allow-insecure = true in [meta]"), std::string::npos) << ran.out;
  EXPECT_EQ(Check("[meta]\ndir = \"/x\"\nallow-insecure = true\n").status, 0);
}

TEST_F(CtlCheckConfig, CertificatesAreRead) {
  const Ran ran = Check("[meta]\ndir = \"/x\"\nhttps-enabled = true\nhttps-certificate = \"" +
                        directory_.path() + "/none.pem\"\n" + local_);
  EXPECT_EQ(ran.status, 1);
  EXPECT_NE(ran.out.find("none.pem"), std::string::npos) << ran.out;
  const std::string authority =
      "[meta]\ndir = \"/x\"\n" + local_ + "https-ca-certificate = \"/none.pem\"\n";
  EXPECT_EQ(Check(authority).status, 0) << "nothing asks for it";
  EXPECT_EQ(Check(authority + "data-use-tls = true\n").status, 1);
}

TEST_F(CtlCheckConfig, ACertificateIsForTheNameThatOthersUse) {
  const tls::CertificateDirectory certificates;
  const tls::PairFiles pair =
      tls::TestAuthority(certificates, "ca").Issue("meta", {.names = "DNS:meta1.example"});
  const std::string meta = Secured("/x", pair.both);
  EXPECT_EQ(Check("hostname = \"meta1.example\"\n" + meta).out, Line("good"));
  const Ran ran = Check("hostname = \"meta1\"\n" + meta);
  EXPECT_EQ(ran.status, 1);
  EXPECT_NE(ran.out.find("is not valid for \"meta1\", the advertised name"), std::string::npos)
      << ran.out;
  EXPECT_EQ(Check("hostname = \"meta1\"\n" + meta + "https-insecure-tls = true\n").status, 0);
}

TEST_F(CtlCheckConfig, ACertificateNearItsEndIsAWarningAndAnExpiredOneAProblem) {
  const tls::CertificateDirectory certificates;
  tls::TestAuthority authority(certificates, "ca");
  const std::string soon = authority.Issue("soon", {.lifetime = std::chrono::hours(5 * 24)}).both;
  Ran ran = Check(Secured("/x", soon));
  EXPECT_EQ(ran.status, 0);
  EXPECT_EQ(ran.out,
            Line("warning: The certificate expires within 14 days; renew it file=" + soon) +
                Line("usable, with a warning"));
  ran = Check(Secured("/x", authority.Issue("past", {.lifetime = std::chrono::hours(-1)}).both));
  EXPECT_EQ(ran.status, 1);
  EXPECT_NE(ran.out.find("holds an expired certificate"), std::string::npos) << ran.out;
}

TEST_F(CtlCheckConfig, TheServersOtherWarningsAreListedAndFailNothing) {
  const Ran ran =
      Check("[meta]\ndir = \"/x\"\nallow-insecure = true\nraft-shared-secret = \"a\"\n");
  EXPECT_EQ(ran.status, 0);
  EXPECT_NE(ran.out.find("warning: raft-shared-secret is short"), std::string::npos) << ran.out;
  EXPECT_TRUE(ran.out.ends_with(Line("usable, with 3 warnings"))) << ran.out;
  const auto answer =
      boost::json::parse(Call("influxd-ctl", {"-o", "json", "check-config", path_}).out);
  EXPECT_EQ(answer.at("warnings").as_array().size(), 3U);
}

TEST_F(CtlCheckConfig, RootChecksFilesAsTheOwnerOfTheMetaDirectory) {
  if (::geteuid() != 0) GTEST_SKIP() << "needs root";
  constexpr uid_t kOwner = 54321;
  const tls::CertificateDirectory files;
  const std::string pair = tls::TestAuthority(files, "ca").Issue("meta").both;
  const std::string dir = files.Path("dir");
  ASSERT_EQ(::chmod(files.Path(".").c_str(), 0755), 0);
  ASSERT_EQ(::chmod(pair.c_str(), 0600), 0);
  ASSERT_EQ(::mkdir(dir.c_str(), 0700), 0);
  EXPECT_EQ(Check(Secured(dir, pair)).out, Line("good")) << "root runs this server";

  ASSERT_EQ(::chown(dir.c_str(), kOwner, kOwner), 0);
  const Ran ran = Check(Secured(dir, pair));
  EXPECT_EQ(ran.status, 1);
  EXPECT_EQ(ran.out, Line("https-certificate \"" + pair +
                          "\" cannot be read: Permission denied; check the path, its owner and its "
                          "mode (checked as the server's user, 54321)"));
  EXPECT_EQ(::getuid() + ::geteuid(), 0U);

  ASSERT_EQ(::chown(pair.c_str(), kOwner, kOwner), 0);
  ASSERT_EQ(::mkdir((dir + "/lost+found").c_str(), 0700), 0);
  EXPECT_EQ(Check(Secured(dir, pair)).out, Line("good"));
  ASSERT_EQ(::mkdir((dir + "/raft").c_str(), 0700), 0);
  EXPECT_NE(Check(Secured(dir, pair)).out.find("mode of " + dir + "/raft"), std::string::npos);
  EXPECT_NE(Check(Secured(path_ + "/dir", pair)).out.find("is not a directory"), std::string::npos);
}

TEST_F(CtlCheckConfig, AFileThatIsNotThereIsAnErrorAndNoneIsUsage) {
  const Ran ran = Call("influxd-ctl", {"check-config", path_});
  EXPECT_EQ(ran.status, 1);
  EXPECT_NE(ran.err.find(path_), std::string::npos) << ran.err;
  EXPECT_EQ(Call("influxd-ctl", {"check-config"}).status, 2);
}

}  // namespace
}  // namespace almanac::ctl
