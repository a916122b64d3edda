// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "apps/influxd_meta/usage.h"

#include <gtest/gtest.h>

namespace almanac::apps {
namespace {

TEST(ServerUsage, NamesEveryCommandAndFlagThatIsParsed) {
  const std::string manual = ManualText();
  const std::string help = UsageText(ServerCommand::kHelp);
  for (const ServerCommandHelp& command : ServerCommands()) {
    const std::string name(command.name);
    EXPECT_NE(help.find("\n    " + name + " "), std::string::npos) << name;
    EXPECT_NE(manual.find("\n.SS " + name + "\n"), std::string::npos) << name;
    const auto alone = ParseServerFlags({name});
    ASSERT_TRUE(alone) << name;
    EXPECT_EQ(alone->command, command.command);
    for (const ServerFlagHelp& flag : command.flags) {
      std::vector<std::string> line = {name, "-" + std::string(flag.name)};
      if (!flag.value.empty()) line.emplace_back("x");
      EXPECT_TRUE(ParseServerFlags(line)) << name << " -" << flag.name;
      EXPECT_NE(UsageText(command.command).find("\n    -" + std::string(flag.name)),
                std::string::npos);
    }
  }
}

TEST(ServerUsage, ALineThatBreaksGoesOnInItsColumn) {
  EXPECT_EQ(UsageText(ServerCommand::kRun),
            R"(Runs the InfluxDB meta server.

Usage: influxd-meta run [flags]

    -config <path>       the configuration file; default:
                         $INFLUXDB_META_CONFIG_PATH,
                         ~/.influxdb/influxdb-meta.conf or
                         /etc/influxdb/influxdb-meta.conf
    -single-server       bootstrap a one-member cluster without add-meta, unless
                         this server was removed from a cluster. Remove the flag
                         after adding members: with it, a server that loses its
                         directory bootstraps an empty cluster
    -hostname <name>     the name by which other hosts reach this node;
                         overrides hostname
    -pidfile <path>      write the process id to this file
)");
}

}  // namespace
}  // namespace almanac::apps
