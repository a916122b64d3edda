// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The command line of influxd-meta: `influxd-meta [run|config|import|recover|version|help]
// [flags]`, single or double dash.
//
// Layer: apps. Source of commands, flags and texts: the reference's server.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"
#include "config/config.h"

namespace almanac::apps {

enum class ServerCommand { kRun, kConfig, kImport, kRecover, kVersion, kManual, kHelp };

struct ImportFlags {
  std::string file;  ///< Exactly one of `file` and `from` is set.
  std::string from;
  bool is_dry_run = false;
  bool is_forced = false;
  std::optional<bool> uses_tls;  ///< Unset: as https-enabled.
  bool skips_verification = false;
  std::string ca_file;
  std::string secret_file;
  std::string user;
  std::string password_file;
};

/// Checks that the flags name one source, and that they fit together.
[[nodiscard]] Status CheckImportFlags(const ImportFlags& flags);

struct ServerFlags {
  ServerCommand command = ServerCommand::kRun;
  std::string config_path;
  std::string hostname;
  std::string pid_file;
  ImportFlags import_flags;
  std::string profile;  ///< Where the original writes Go's profiles; for its service units.
  bool single_server = false;
  bool shows_secrets = false;
  bool is_confirmed = false;  ///< -y of recover: asks nobody.
  bool wants_usage = false;   ///< -h behind a command.
};

/// kInvalid with the text for stderr: what is wrong, and where to look.
[[nodiscard]] Result<ServerFlags> ParseServerFlags(const std::vector<std::string>& arguments);

/// Reads the configuration: the file of -config, $INFLUXDB_META_CONFIG_PATH, ~/.influxdb or /etc,
/// else defaults; then the environment, then -hostname.
struct LoadedConfig {
  server::Config config;
  server::Warnings warnings;
  std::string path;  ///< Empty: no file.
};
[[nodiscard]] Result<LoadedConfig> LoadConfig(const ServerFlags& flags,
                                              const server::Environment& environment);

}  // namespace almanac::apps
