// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/backup/location.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "backup/directory.h"
#include "backup/store/bucket_store.h"
#include "backup/store/directory_store.h"
#include "base/os/checksum_file.h"
#include "base/os/named_file.h"
#include "base/os/program_output.h"
#include "base/random.h"
#include "base/text/ascii.h"
#include "client/cache/snapshot_answer.h"

namespace almanac::ctl {
namespace {

constexpr std::string_view kBucketScheme = "s3://";

/// Returns the scheme if `location` is a URL. A mistyped one such as "s3:/bucket" counts too, so
/// that it does not become a local directory.
std::optional<std::string> SchemeOf(const std::string& location) {
  const std::string scheme = location.substr(0, location.find(':'));
  if (scheme.size() == location.size() || scheme.find('/') != scheme.npos) return std::nullopt;
  const bool is_url = location.compare(scheme.size(), 3, "://") == 0;
  return is_url || EqualsIgnoreCase(scheme, "s3") ? std::optional(scheme) : std::nullopt;
}

/// Splits a file's path or URL into its location and its name.
std::pair<std::string, std::string> SplitFilePath(const std::string& path) {
  const std::size_t slash = path.rfind('/');
  if (slash == path.npos) return {SchemeOf(path) ? path : ".", path};
  return {path.substr(0, std::max<std::size_t>(slash, 1)), path.substr(slash + 1)};
}

Result<std::shared_ptr<backup::Store>> OpenBucketAt(Invocation& invocation, const std::string& url,
                                                    const s3::Location& location) {
  static SystemRandom random;
  const Environment& environment = invocation.environment();
  const auto variable = [&](const char* name) { return environment.Variable(name).value_or(""); };
  const auto run = [&clock = environment.clock](const std::vector<std::string>& command) {
    return ReadProgramOutput(clock, command, s3::kCredentialProcessTimeout,
                             s3::kCredentialProcessBytesMax);
  };
  Result<s3::Settings> settings =
      s3::ReadSettings(location.bucket, variable, *environment.files, run);
  if (!settings) return std::unexpected(settings.error());
  http::ClientOptions options;
  options.name = "s3";
  // -k does not apply, because it is meant for the cluster's own certificates.
  options.tls.ca_file = settings->ca_file.empty() ? environment.ca_file : settings->ca_file;
  if (!settings->uses_tls) options.tls.ca_file.clear();
  auto sender = http::Client::Create(environment.clock, std::move(options));
  if (!sender) return std::unexpected(sender.error());
  return backup::OpenBucket(
      std::make_unique<s3::Client>(environment.clock, random, std::move(*sender),
                                   std::move(*settings)),
      {url, location.prefix, *environment.files, ScratchDirectory(environment),
       [&invocation](const std::string& text) { invocation.Warn(text); }});
}

}  // namespace

std::string ScratchDirectory(const Environment& environment) {
  const auto named = environment.Variable("TMPDIR");
  return named && !named->empty() ? *named : "/var/tmp";
}

std::expected<std::shared_ptr<backup::Store>, CommandError> OpenLocation(
    Invocation& invocation, const std::string& location) {
  const std::optional<std::string> scheme = SchemeOf(location);
  if (!scheme) return backup::OpenDirectory(*invocation.environment().files, location);
  // The errors do not quote the rest of the URL, which may contain a password.
  if (!EqualsIgnoreCase(location.substr(0, kBucketScheme.size()), kBucketScheme)) {
    return std::unexpected(CommandError{
        true, "backups cannot be stored at a location that begins with \"" + *scheme + ":\"",
        "give a directory, or s3://BUCKET/PREFIX"});
  }
  const auto parsed = s3::ParseLocation(std::string_view(location).substr(kBucketScheme.size()));
  if (!parsed) return UsageError(parsed.error().message);
  auto store = OpenBucketAt(invocation, location, *parsed);
  if (!store) return OperationError(store.error().message);
  return std::move(*store);
}

std::expected<backup::BackupChoices, CommandError> FindBackupsAt(Invocation& invocation,
                                                                 const std::string& path) {
  const auto [location, chosen] = path.ends_with(backup::kManifestEnding)
                                      ? SplitFilePath(path)
                                      : std::pair(path, std::string());
  const auto store = OpenLocation(invocation, location);
  if (!store) return std::unexpected(store.error());
  auto choices = backup::FindBackups(*store, chosen);
  if (!choices) return OperationError(choices.error().message);
  return std::move(*choices);
}

std::expected<wire::Backup, CommandError> ReadMetadataBackup(Invocation& invocation,
                                                             const std::string& path) {
  FileSystem& files = *invocation.environment().files;
  const auto [location, name] = SplitFilePath(path);
  // A local file is read without a store, because it may be a pipe.
  std::shared_ptr<backup::Store> bucket;
  if (SchemeOf(path)) {
    auto opened = OpenLocation(invocation, location);
    if (!opened) return std::unexpected(opened.error());
    bucket = std::move(*opened);
  }
  const Result<std::string> bytes = bucket ? bucket->Read(name, client::kSnapshotBytesMax)
                                           : ReadNamedFile(files, path, client::kSnapshotBytesMax);
  if (!bytes) {
    return std::unexpected(CommandError{false, bytes.error().message,
                                        "name a .meta file that influxd-ctl backup wrote"});
  }
  auto decoded = wire::DecodeBackup(*bytes, path);
  if (!decoded) return OperationError(decoded.error().message);
  const Status intact = bucket ? backup::CheckStoredChecksum(*bucket, name, *bytes)
                               : CheckChecksumFile(files, path, *bytes);
  if (!intact && !(bucket && intact.error().code == ErrorCode::kNotFound)) {
    return OperationError(intact.error().message);
  }
  return std::move(*decoded);
}

}  // namespace almanac::ctl
