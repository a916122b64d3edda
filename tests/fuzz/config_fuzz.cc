// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The configuration file, and one value as an environment variable gives it.
#include <string>
#include <string_view>

#include "base/check.h"
#include "config/config.h"
#include "config/node_config.h"
#include "fuzz_target.h"

namespace almanac::fuzz {
void RunOne(std::string_view input) {
  server::Config config;
  server::Warnings warnings;
  if (server::ApplyToml(input, &config, &warnings)) {
    (void)server::Validate(config);
    (void)server::FindExposures(config);
    // What `config` prints is a configuration that says the same.
    const std::string printed = server::PrintToml(config, server::Secrets::kShown);
    server::Config again;
    CHECK(server::ApplyToml(printed, &again, &warnings).has_value(), "printed, and not readable");
    CHECK(server::PrintToml(again, server::Secrets::kShown) == printed);
  }
  (void)server::ReadNodeConfig(input, [](const char*) { return std::string(); });
  server::Config other;
  (void)server::ApplyEnvironment([&](const std::string&) { return std::string(input); }, &other,
                                 &warnings);
}

}  // namespace almanac::fuzz
