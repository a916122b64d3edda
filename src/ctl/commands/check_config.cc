// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-ctl check-config FILE: what influxd-meta would say about the file, without starting it.
// Not in the original.
#include <cerrno>
#include <filesystem>
#include <ostream>
#include <system_error>

#include <unistd.h>

#include "base/check.h"
#include "base/limits.h"
#include "base/log.h"
#include "base/os/account.h"
#include "base/os/named_file.h"
#include "config/config.h"
#include "config/risks.h"
#include "ctl/commands/definitions.h"
#include "http/url.h"
#include "tls/context.h"
#include "tls/expiry.h"

namespace almanac::ctl {
namespace {

/// Of the packages' systemd unit.
constexpr const char* kUnitUser = "influxdb";
constexpr std::string_view kUnitConfigDirectory = "/etc/influxdb/";

struct ConfigFindings {
  std::vector<std::string> problems;  ///< They fail the check.
  server::Warnings warnings;          ///< The server logs them and runs.

  void Add(const Status& status) {
    if (!status) problems.push_back(status.error().message);
  }
};

/// Collects the warnings that are logged while it lives.
class LoggedWarnings {
 public:
  explicit LoggedWarnings(server::Warnings* lines) {
    log::SetSink([lines](log::Level, std::string_view line) { lines->emplace_back(line); },
                 log::Level::kWarn);
  }
  ~LoggedWarnings() { log::SetSink(nullptr, log::Level::kError); }
  LoggedWarnings(const LoggedWarnings&) = delete;
  LoggedWarnings& operator=(const LoggedWarnings&) = delete;
};

/// Whether clients that verify the certificate accept its name and its expiry.
Status CheckAccepted(const tls::ServerContext& context, const server::Config& config,
                     const Clock& clock) {
  if (const auto address = http::ParseHostPort(config.AdvertisedHttpAddress())) {
    if (Status named = context.CheckIsFor(address->host); !named) return named;
  }
  const std::string& file = config.meta.https_certificate;
  const auto expiry = tls::EarliestExpiry(file, config.meta.https_ca_certificate);
  const std::chrono::nanoseconds now(clock.WallNow().unix_nanos);
  if (expiry && expiry->time_since_epoch() < std::chrono::floor<std::chrono::seconds>(now)) {
    return Fail(ErrorCode::kPrecondition,
                "https-certificate \"" + file + "\" holds an expired certificate; renew it");
  }
  return {};
}

/// Loads what the server loads before it listens.
void CheckCertificates(const server::Config& config, const Clock& clock, ConfigFindings* findings) {
  const server::MetaConfig& meta = config.meta;
  const LoggedWarnings logged(&findings->warnings);
  if (meta.https_enabled) {
    const auto server = tls::ServerContext::Load(
        {meta.https_certificate, meta.https_private_key, config.TlsPolicy()}, clock);
    if (!server) findings->problems.push_back(server.error().message);
    if (server && !meta.https_insecure_tls) findings->Add(CheckAccepted(**server, config, clock));
  }
  if (!meta.https_enabled && !meta.data_use_tls) return;
  const auto peers = tls::ClientContext::Load({meta.https_insecure_tls, meta.https_ca_certificate});
  if (!peers) findings->Add(Annotate(peers.error(), "https-ca-certificate"));
}

Status CheckPermitted(const std::string& path, int mode, const std::string& what) {
  if (::access(path.c_str(), mode) == 0) return {};
  const std::string cause = std::generic_category().message(errno);
  return Fail(ErrorCode::kDenied,
              what + ": " + cause + "; check the owner and the mode of " + path);
}

/// Whether this process could create the meta directory, or write to it and to the server's files.
Status CheckMetaDirectory(const std::string& dir) {
  namespace fs = std::filesystem;
  const std::string what = "dir \"" + dir + "\"";
  std::error_code error;
  fs::path nearest = fs::absolute(dir, error);
  while (!fs::exists(nearest, error) && nearest.has_relative_path()) {
    nearest = nearest.parent_path();
  }
  if (!fs::is_directory(nearest, error)) {
    return Fail(ErrorCode::kPrecondition, what + ": " + nearest.string() + " is not a directory");
  }
  Status usable = CheckPermitted(nearest, W_OK | X_OK, what + " cannot be written");
  // The directory can also hold what others own, such as lost+found.
  std::vector<fs::path> own = {fs::path(dir) / "almanac.lock", fs::path(dir) / "node.json",
                               fs::path(dir) / "raft"};
  for (fs::recursive_directory_iterator entry(own.back(), error), end; !error && entry != end;
       entry.increment(error)) {
    own.push_back(entry->path());
  }
  for (const fs::path& path : own) {
    if (!usable || !fs::exists(path, error)) continue;
    usable = CheckPermitted(path, R_OK | W_OK, what + " has a file that cannot be used");
  }
  return usable;
}

bool IsUnitConfig(const std::string& path) {
  std::error_code error;
  return std::filesystem::absolute(path, error)
      .lexically_normal()
      .string()
      .starts_with(kUnitConfigDirectory);
}

/// Empty if nothing names a user other than root.
std::optional<Account> FindServerAccount(const std::string& path, const std::string& dir) {
  if (auto owner = OwnerOf(dir); owner && owner->user != 0) return owner;
  const bool has_systemd = ::access("/run/systemd/system", F_OK) == 0;
  return has_systemd && IsUnitConfig(path) ? FindAccount(kUnitUser) : std::nullopt;
}

/// The checks that read files. Root makes them with the rights of the server's user.
void CheckServerFiles(const std::string& path, const server::Config& config, const Clock& clock,
                      ConfigFindings* findings) {
  const std::string& dir = config.meta.dir;
  const auto account = FindServerAccount(path, dir);
  const auto check = [&] {
    // A file in another place may be a draft or a pipe, which the server never opens.
    if (IsUnitConfig(path)) findings->Add(CheckPermitted(path, R_OK, "the file cannot be read"));
    CheckCertificates(config, clock, findings);
    // Another user's rights say nothing about the server's directory.
    const bool is_server = ::geteuid() == (account ? account->user : 0);
    if (is_server && !dir.empty()) findings->Add(CheckMetaDirectory(dir));
  };
  if (!account || ::geteuid() != 0) return check();
  const std::size_t first = findings->problems.size();
  if (const Status ran = RunAs(*account, check); !ran) {
    findings->warnings.push_back(ran.error().message + "; its access to files was not checked");
    return check();
  }
  for (std::size_t at = first; at < findings->problems.size(); ++at) {
    findings->problems[at] += " (checked as the server's user, " + account->name + ")";
  }
}

/// Everything that can be found at once. What can't be read as a value is judged by its default.
ConfigFindings ExamineConfig(const std::string& path, std::string_view text,
                             const Environment& environment) {
  server::Config config;
  auto found = server::FindTomlProblems(text, &config);
  if (!found) return {{found.error().message}, {}};
  ConfigFindings findings{std::move(*found), {}};
  if (environment.variable != nullptr) {
    findings.Add(server::ApplyEnvironment(environment.variable, &config, &findings.warnings));
  }
  findings.Add(server::Validate(config));
  findings.Add(server::CheckExposure(config));
  if (config.meta.allow_insecure) {
    for (const std::string& exposure : server::FindExposures(config)) {
      findings.warnings.push_back("allow-insecure is set: " + exposure);
    }
  }
  for (const std::string& risk : server::FindRisks(config)) findings.warnings.push_back(risk);
  CheckServerFiles(path, config, environment.clock, &findings);
  return findings;
}

std::string OneOrMany(std::size_t count, const std::string& noun) {
  return count == 1 ? "a " + noun : std::to_string(count) + " " + noun + "s";
}

CommandResult CheckConfig(Invocation& invocation, const CommandFlags& /*flags*/,
                          const Arguments& arguments) {
  if (auto taken = TakeArguments(arguments, {"the path of a configuration file is required"});
      !taken) {
    return NewError(taken.error());
  }
  const Environment& environment = invocation.environment();
  CHECK(environment.files != nullptr);
  const std::string& path = arguments[0];
  const auto text = ReadNamedFile(*environment.files, path, limits::kTomlFileBytesMax);
  if (!text) return NewError(OperationError(text.error().message).error());
  const auto [problems, warnings] = ExamineConfig(path, *text, environment);
  invocation.SetAnswer(JsonObject()
                           .Text("file", path)
                           .Texts("problems", problems)
                           .Texts("warnings", warnings)
                           .ToString());
  std::ostream& out = invocation.out();
  for (const std::string& problem : problems) out << path << ": " << problem << "\n";
  for (const std::string& warning : warnings) out << path << ": warning: " << warning << "\n";
  if (!problems.empty()) {
    return NewError(CommandError{false, path + " has " + OneOrMany(problems.size(), "problem"),
                                 "docs/configuration.md lists every key with its default"});
  }
  out << path << ": "
      << (warnings.empty() ? "good" : "usable, with " + OneOrMany(warnings.size(), "warning"))
      << "\n";
  return {};
}

}  // namespace

Command CheckConfigCommand() {
  return {.name = "check-config",
          .arguments = "<path>",
          .summary = "check a configuration file of influxd-meta without starting it",
          .run = CheckConfig,
          .asks = Asks::kNoServer,
          .is_ours = true};
}

}  // namespace almanac::ctl
