// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "apps/influxd_meta/import_command.h"

#include <algorithm>
#include <filesystem>
#include <optional>
#include <string>
#include <system_error>
#include <utility>

#include <unistd.h>

#include "base/os/named_file.h"
#include "base/text/base64.h"
#include "credentials/saved_credential.h"
#include "credentials/token.h"
#include "daemon/tls_parts.h"
#include "offline/import.h"
#include "offline/import_source.h"

namespace almanac::apps {
namespace {

std::string SourceAuthorization(const ImportFlags& flags, const std::string& credential,
                                const Clock& clock) {
  if (!flags.user.empty()) {
    return "Basic " + Base64Encode(flags.user + ":" + credential, Base64::kStandard);
  }
  return credential.empty() ? "" : credentials::InternalAuthorization(credential, clock.WallNow());
}

Result<wire::Backup> ReadSource(ImportSource source, const ImportFlags& flags,
                                const OfflineEnvironment& environment) {
  if (flags.is_forced && !flags.is_dry_run) {
    auto state = source.Read();
    if (!state) return std::unexpected(state.error());
    return source.WithExtras(std::move(*state));
  }
  auto reading = flags.is_dry_run ? source.Preview() : source.ReadFinal();
  if (!reading) return std::unexpected(reading.error());
  if (!reading->advice.empty()) environment.caller.Tell(reading->advice);
  return source.WithExtras(std::move(reading->state));
}

Result<wire::Backup> ReadFromServer(const ImportFlags& flags, const server::MetaConfig& meta,
                                    const OfflineEnvironment& environment) {
  const std::string& file = flags.user.empty() ? flags.secret_file : flags.password_file;
  Result<std::string> credential = meta.internal_shared_secret;
  if (!file.empty()) credential = credentials::ReadCredential(environment.files, file);
  if (!credential) {
    return Annotate(credential.error(), flags.user.empty() ? "-secret-file" : "-pwd-file");
  }
  const bool uses_tls = flags.uses_tls.value_or(meta.https_enabled);
  http::ClientOptions options;
  if (uses_tls) {
    auto ca_file =
        RereadablePath(flags.ca_file.empty() ? meta.https_ca_certificate : flags.ca_file);
    if (!ca_file) return std::unexpected(ca_file.error());
    options.tls.insecure = flags.skips_verification || meta.https_insecure_tls;
    options.tls.ca_file = std::move(*ca_file);
  }
  const auto client = http::Client::Create(environment.clock, options);
  if (!client) return std::unexpected(client.error());
  SourceOptions source{flags.from, uses_tls,
                       SourceAuthorization(flags, *credential, environment.clock)};
  return ReadSource(ImportSource(std::move(source), **client, environment.clock), flags,
                    environment);
}

/// Checks the meta directory or, if it is missing, the directory in which it would be created.
Status CheckWritable(const std::string& meta_directory, const OfflineEnvironment& environment) {
  std::error_code ignored;
  std::filesystem::path path = std::filesystem::absolute(meta_directory, ignored);
  while (!std::filesystem::exists(path, ignored) && path.has_relative_path()) {
    path = path.parent_path();
  }
  if (::access(path.c_str(), W_OK | X_OK) != 0) {
    return Fail(ErrorCode::kDenied, "this user cannot write to " + path.string() + "; create " +
                                        meta_directory + " and give it to the server's user");
  }
  const auto status = environment.files.Stat(path.string());
  if (::geteuid() == 0 && status && !status->owned_by_self) {
    environment.caller.Tell("warning: " + meta_directory +
                            " will belong to root; if the server runs as another user, run the "
                            "import as that user");
  }
  return {};
}

/// The checks that the server makes on its configuration when it starts.
Status CheckServerCanStart(const server::Config& config, const Clock& clock) {
  if (const auto tls = LoadTls(config, clock); !tls) return std::unexpected(tls.error());
  return server::CheckExposure(config);
}

void WarnIfAddressIsNew(const model::PublicState& state, const ImportTarget& target,
                        Operator& caller) {
  const auto& servers = state.meta_nodes->nodes;
  const auto same = std::ranges::find(servers, target.http_address, &model::Node::http_address);
  if (servers.empty() || same != servers.end()) return;
  caller.Tell("warning: this server advertises " + target.http_address +
              ", but the data nodes know the meta servers by addresses such as " +
              servers.front().http_address + "; check hostname and http-bind-address");
}

/// Everything that precedes the first write.
Result<wire::Backup> PrepareImport(const ImportFlags& flags, const server::Config& config,
                                   const ImportTarget& target,
                                   const OfflineEnvironment& environment) {
  Status checked = CheckImportTarget(target, environment);
  if (checked) checked = CheckWritable(target.meta_directory, environment);
  // A real import may lack variables that the service manager gives to the server.
  if (checked && flags.is_dry_run) checked = CheckServerCanStart(config, environment.clock);
  if (!checked) return std::unexpected(checked.error());
  return flags.from.empty() ? ReadBackupFile(environment.files, flags.file)
                            : ReadFromServer(flags, config.meta, environment);
}

}  // namespace

Status RunImportCommand(const ImportFlags& flags, const server::Config& config,
                        const OfflineEnvironment& environment) {
  const ImportTarget target{config.meta.dir, config.AdvertisedHttpAddress(),
                            config.AdvertisedRaftAddress()};
  auto backup = PrepareImport(flags, config, target, environment);
  if (!backup)
    return Fail(backup.error().code, backup.error().message + ". Nothing has been changed");
  WarnIfAddressIsNew(backup->state, target, environment.caller);
  if (!flags.is_dry_run) return Import(std::move(*backup), target, environment);
  environment.caller.Tell("Dry run passed: would import " + SummarizeMetadata(backup->state) +
                          " into " + target.meta_directory + ". Nothing has been changed.");
  return {};
}

}  // namespace almanac::apps
