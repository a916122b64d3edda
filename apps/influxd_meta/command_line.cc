// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "apps/influxd_meta/command_line.h"

#include <algorithm>
#include <utility>

#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/go/go_flags.h"
#include "base/limits.h"
#include "base/os/named_file.h"
#include "base/os/posix_file_system.h"
#include "config/risks.h"
#include "http/url.h"

namespace almanac::apps {
namespace {

bool Exists(const std::string& path) {
  struct stat info{};
  return ::stat(path.c_str(), &info) == 0;
}

bool IsDirectory(const std::string& path) {
  struct stat info{};
  return ::stat(path.c_str(), &info) == 0 && S_ISDIR(info.st_mode);
}

/// Services have no HOME, and "/.influxdb" is nobody's.
std::string HomeOf(const server::Environment& environment) {
  if (const auto home = environment("HOME"); home && !home->empty()) return *home;
  const passwd* user = ::getpwuid(::geteuid());
  return user == nullptr ? "" : user->pw_dir;
}

std::string FindConfigFile(const ServerFlags& flags, const server::Environment& environment) {
  if (!flags.config_path.empty()) return flags.config_path == "/dev/null" ? "" : flags.config_path;
  if (const auto path = environment("INFLUXDB_META_CONFIG_PATH"); path && !path->empty())
    return *path;
  std::vector<std::string> places;
  if (const std::string home = HomeOf(environment); !home.empty()) {
    places.push_back(home + "/.influxdb/influxdb-meta.conf");
  }
  places.emplace_back("/etc/influxdb/influxdb-meta.conf");
  for (const std::string& place : places) {
    if (Exists(place)) return place;
  }
  return "";
}

Result<std::string> ReadText(const std::string& path) {
  if (IsDirectory(path)) {
    return Fail(ErrorCode::kInvalid, path + " is a directory; name the file in it");
  }
  PosixFileSystem files;
  return ReadNamedFile(files, path, limits::kTomlFileBytesMax);
}

void DeclareImportFlags(GoFlags& parser, ImportFlags& flags, bool& uses_tls) {
  parser.String("file", &flags.file)
      .String("from", &flags.from)
      .Bool("dry-run", &flags.is_dry_run)
      .Bool("force", &flags.is_forced)
      .Bool("from-tls", &uses_tls)
      .Bool("k", &flags.skips_verification)
      .String("ca-file", &flags.ca_file)
      .String("secret-file", &flags.secret_file)
      .String("user", &flags.user)
      .String("pwd-file", &flags.password_file);
}

}  // namespace

Status CheckImportFlags(const ImportFlags& flags) {
  if (flags.file.empty() == flags.from.empty()) {
    return Fail(ErrorCode::kInvalid, "name one source: -from <host:port> or -file <path>");
  }
  if (!flags.from.empty() && !http::ParseHostPort(flags.from)) {
    return Fail(ErrorCode::kInvalid, "invalid -from \"" + flags.from +
                                         "\": use host:port, such as meta1:8091; for HTTPS, add "
                                         "-from-tls");
  }
  if (flags.user.empty() != flags.password_file.empty()) {
    return Fail(ErrorCode::kInvalid, "-user and -pwd-file must be used together");
  }
  if (!flags.user.empty() && !flags.secret_file.empty()) {
    return Fail(ErrorCode::kInvalid, "use either -user or -secret-file, not both");
  }
  return {};
}

Result<ServerFlags> ParseServerFlags(const std::vector<std::string>& arguments) {
  ServerFlags flags;
  std::size_t at = 0;
  std::string_view name = "run";
  if (!arguments.empty() &&
      (arguments[0] == "-h" || arguments[0] == "-help" || arguments[0] == "--help")) {
    flags.command = ServerCommand::kHelp;
    return flags;
  }
  if (!arguments.empty() && !arguments[0].starts_with("-")) name = arguments[at++];
  if (name == "help" && at < arguments.size() && !arguments[at].starts_with("-")) {
    name = arguments[at];
    flags.wants_usage = true;
  }
  if (name == "run" || name.empty()) {  // As in the original: a variable may be empty.
    flags.command = ServerCommand::kRun;
  } else if (name == "config") {
    flags.command = ServerCommand::kConfig;
  } else if (name == "import") {
    flags.command = ServerCommand::kImport;
  } else if (name == "recover") {
    flags.command = ServerCommand::kRecover;
  } else if (name == "version") {
    flags.command = ServerCommand::kVersion;
  } else if (name == "manual") {
    flags.command = ServerCommand::kManual;
  } else if (name == "help") {
    flags.command = ServerCommand::kHelp;
    return flags;
  } else {
    return Fail(ErrorCode::kInvalid, "unknown command \"" + std::string(name) +
                                         "\"\nRun 'influxd-meta help' for usage\n\n");
  }
  if (flags.wants_usage) return flags;
  GoFlags parser;
  parser.String("config", &flags.config_path)
      .String("hostname", &flags.hostname)
      .String("pidfile", &flags.pid_file)
      .Bool("single-server", &flags.single_server);
  if (flags.command == ServerCommand::kRun) {
    parser.String("cpuprofile", &flags.profile).String("memprofile", &flags.profile);
  }
  if (flags.command == ServerCommand::kConfig) parser.Bool("show-secrets", &flags.shows_secrets);
  if (flags.command == ServerCommand::kRecover) parser.Bool("y", &flags.is_confirmed);
  bool uses_tls = false;
  if (flags.command == ServerCommand::kImport) {
    DeclareImportFlags(parser, flags.import_flags, uses_tls);
  }
  std::vector<std::string> named;
  const Status parsed = parser.Parse(arguments, &at, &named);
  if (std::ranges::find(named, "from-tls") != named.end()) flags.import_flags.uses_tls = uses_tls;
  if (!parsed && parsed.error().code == ErrorCode::kNotFound) {
    flags.wants_usage = true;
    return flags;
  }
  if (!parsed) return Annotate(parsed.error(), name);
  if (at < arguments.size()) {
    return Fail(ErrorCode::kInvalid, std::string(name) + ": unexpected argument: " + arguments[at]);
  }
  return flags;
}

Result<LoadedConfig> LoadConfig(const ServerFlags& flags, const server::Environment& environment) {
  LoadedConfig loaded;
  loaded.path = FindConfigFile(flags, environment);
  // With a file, the directory must be set there; without one (and for `config`) there is a place
  // that works.
  if (loaded.path.empty() || flags.command == ServerCommand::kConfig) {
    loaded.config.meta.dir = HomeOf(environment) + "/.influxdb/meta";
  }
  if (!loaded.path.empty()) {
    const auto text = ReadText(loaded.path);
    if (!text) return Annotate(text.error(), "parse config");
    if (const Status read = server::ApplyToml(*text, &loaded.config, &loaded.warnings); !read) {
      return Annotate(read.error(), "parse config: " + loaded.path);
    }
  }
  if (const Status applied =
          server::ApplyEnvironment(environment, &loaded.config, &loaded.warnings);
      !applied) {
    return std::unexpected(applied.error());
  }
  for (const std::string& risk : server::FindRisks(loaded.config)) loaded.warnings.push_back(risk);
  if (!flags.profile.empty()) {
    loaded.warnings.emplace_back("-cpuprofile and -memprofile are ignored; use perf");
  }
  if (!flags.hostname.empty()) loaded.config.hostname = flags.hostname;
  if (const Status valid = server::Validate(loaded.config); !valid) {
    return Fail(valid.error().code, valid.error().message +
                                        ". To generate a valid configuration file run "
                                        "`influxd-meta config > influxdb-meta.generated.conf`");
  }
  return loaded;
}

}  // namespace almanac::apps
