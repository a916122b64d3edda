// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "apps/influxd_meta/command_line.h"

#include <optional>
#include <string>

#include <gtest/gtest.h>

#include "testing/temporary_directory.h"

namespace almanac::apps {
namespace {

std::optional<std::string> NoEnvironment(const std::string& /*name*/) { return std::nullopt; }

TEST(LoadConfig, ADirectoryIsNamedAsWhatItIs) {
  const testing::TemporaryDirectory directory;
  ServerFlags flags;
  flags.config_path = directory.path();
  const auto loaded = LoadConfig(flags, NoEnvironment);
  ASSERT_FALSE(loaded);
  EXPECT_EQ(loaded.error().message,
            "parse config: " + directory.path() + " is a directory; name the file in it");
}

TEST(LoadConfig, AFileThatIsNotThereIsNamed) {
  const testing::TemporaryDirectory directory;
  ServerFlags flags;
  flags.config_path = directory.path() + "/none";
  const auto loaded = LoadConfig(flags, NoEnvironment);
  ASSERT_FALSE(loaded);
  EXPECT_NE(loaded.error().message.find(flags.config_path), std::string::npos);
}

TEST(ServerFlags, HelpTakesTheNameOfACommand) {
  const auto flags = ParseServerFlags({"help", "import"});
  ASSERT_TRUE(flags);
  EXPECT_EQ(flags->command, ServerCommand::kImport);
  EXPECT_TRUE(flags->wants_usage);
  EXPECT_FALSE(ParseServerFlags({"help", "nosuch"}));
}

TEST(ImportFlags, MalformedSourcesAreRefusedBeforeAnyConnection) {
  ImportFlags flags;
  EXPECT_FALSE(CheckImportFlags(flags));
  for (const char* from : {"12", "meta1", "http://meta1:8091", "meta1:8091/x", "a@meta1:8091"}) {
    flags.from = from;
    EXPECT_FALSE(CheckImportFlags(flags)) << from;
  }
  flags.from = "meta1:8091";
  EXPECT_TRUE(CheckImportFlags(flags));
  flags.user = "ann";
  EXPECT_FALSE(CheckImportFlags(flags));
  flags.password_file = "password";
  EXPECT_TRUE(CheckImportFlags(flags));
  flags.file = "backup";
  EXPECT_FALSE(CheckImportFlags(flags));
}

}  // namespace
}  // namespace almanac::apps
