// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// conf/influxd-meta.conf against the program: it names every key, and shows the defaults that the
// program has.
//
// Layer: tests/tidy.
#include <gtest/gtest.h>

#include <fstream>
#include <regex>
#include <sstream>
#include <string>

#include "config/config.h"

namespace almanac::server {
namespace {

std::string ReadSample() {
  std::ifstream file(ALMANAC_SAMPLE_CONF);
  std::ostringstream text;
  text << file.rdbuf();
  return text.str();
}

/// The sample with every "# key = value" line switched on.
std::string WithEveryKey(const std::string& sample) {
  static const std::regex commented("(^|\n)( *)# ([a-z-]+ = )");
  return std::regex_replace(sample, commented, "$1$2$3");
}

Config Parsed(const std::string& text) {
  Config config;
  Warnings warnings;
  const Status ok = ApplyToml(text, &config, &warnings);
  EXPECT_TRUE(ok) << (ok ? "" : ok.error().message);
  EXPECT_TRUE(warnings.empty()) << warnings.front();
  return config;
}

TEST(SampleConf, IsAcceptedAsItStands) { EXPECT_TRUE(Validate(Parsed(ReadSample()))); }

TEST(SampleConf, ShowsTheDefaults) {
  Config expected;
  expected.meta.dir = "/var/lib/influxdb/meta";  // The one key without a default.
  EXPECT_EQ(PrintToml(Parsed(WithEveryKey(ReadSample())), Secrets::kShown),
            PrintToml(expected, Secrets::kShown));
}

TEST(SampleConf, NamesEveryKeyInItsSection) {
  const std::string sample = WithEveryKey(ReadSample());
  for (const ConfigKey& key : ConfigKeys()) {
    const std::string header = "\n[" + std::string(key.section) + "]\n";
    const std::size_t begin = key.section.empty() ? 0 : sample.find(header);
    ASSERT_NE(begin, std::string::npos) << "no section [" << key.section << "]";
    const std::size_t end = sample.find("\n[", begin + 1);
    const std::string section = sample.substr(begin, end - begin);
    EXPECT_TRUE(std::regex_search(section, std::regex("\n *" + std::string(key.name) + " = ")))
        << "[" << key.section << "] " << key.name << " is not in conf/influxd-meta.conf";
  }
}

}  // namespace
}  // namespace almanac::server
