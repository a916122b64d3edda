// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "s3/settings.h"

#include <algorithm>
#include <initializer_list>
#include <map>
#include <sstream>
#include <utility>

#include "base/numbers.h"
#include "base/os/named_file.h"
#include "base/text/saved_text.h"
#include "base/text/utf8.h"
#include "http/message.h"
#include "http/url.h"

namespace almanac::s3 {
namespace {

constexpr std::uint64_t kSettingsFileBytesMax = 4 << 20;
/// A key has at most 1,024 bytes, and this leaves room for the file's name.
constexpr std::size_t kPrefixBytesMax = 900;
constexpr std::size_t kBucketBytesMax = 255;
constexpr std::uint64_t kAttemptsMax = 100;

using Section = std::map<std::string, std::string>;
using Sections = std::map<std::string, Section>;

bool HasOnlyAlphanumericsOr(std::string_view text, std::string_view punctuation) {
  return std::ranges::all_of(text, [punctuation](char c) {
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
           punctuation.find(c) != punctuation.npos;
  });
}

bool IsPrintableUtf8(std::string_view text) {
  while (!text.empty()) {
    const std::size_t size = Utf8CharacterBytes(text);
    if (size == 0 || static_cast<unsigned char>(text[0]) < ' ') return false;
    text.remove_prefix(size);
  }
  return true;
}

/// Lines that are indented below "s3 =" get keys such as "s3.endpoint_url".
Sections ParseSections(const std::string& text) {
  Sections sections;
  std::string section;
  std::string parent;
  std::size_t parent_indent = 0;
  std::istringstream lines(text);
  for (std::string raw; std::getline(lines, raw);) {
    if (raw.ends_with('\r')) raw.pop_back();
    const std::string_view line = http::TrimSpace(raw);
    if (line.starts_with('[')) {
      section = http::TrimSpace(line.substr(1, line.find(']') - 1));
      sections.try_emplace(section);
      parent.clear();
      continue;
    }
    const std::size_t equals = line.find('=');
    if (equals == line.npos || line.starts_with('#') || line.starts_with(';')) continue;
    std::string key(http::TrimSpace(line.substr(0, equals)));
    for (char& c : key) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
    const std::string_view value = http::TrimSpace(line.substr(equals + 1));
    const std::size_t indent = raw.find_first_not_of(" \t");
    if (indent <= parent_indent) parent.clear();
    if (value.empty() && parent.empty()) {
      parent = key + ".";
      parent_indent = indent;
    } else {
      sections[section][parent + key] = value;
    }
  }
  return sections;
}

/// Reads the file whose path is in the environment variable `name`, or else
/// ~/.aws/`default_file_name` if that exists.
Result<Sections> ReadSections(const http::VariableReader& variable, FileSystem& files,
                              const char* name, const std::string& default_file_name) {
  std::string path = variable(name);
  if (path.empty()) {
    path = variable("HOME") + "/.aws/" + default_file_name;
    const bool exists = files.Stat(path).value_or(FileStatus()).kind != FileKind::kNone;
    if (!exists || variable("HOME").empty()) return Sections();
  }
  const auto bytes = ReadNamedFile(files, path, kSettingsFileBytesMax);
  if (!bytes) return tl::unexpected(bytes.error());
  const Result<std::string> text = DecodeSavedText(*bytes);
  if (!text) return Annotate(text.error(), path);
  return ParseSections(*text);
}

/// Returns the keys of the chosen profile in both files, and those of its "services" section.
Result<Section> ReadProfile(const http::VariableReader& variable, FileSystem& files) {
  auto keys = ReadSections(variable, files, "AWS_SHARED_CREDENTIALS_FILE", "credentials");
  if (!keys) return tl::unexpected(keys.error());
  auto config = ReadSections(variable, files, "AWS_CONFIG_FILE", "config");
  if (!config) return tl::unexpected(config.error());
  const std::string name = variable("AWS_PROFILE").empty() ? "default" : variable("AWS_PROFILE");
  if (name != "default" && !keys->contains(name) && !config->contains("profile " + name)) {
    return Fail(ErrorCode::kInvalid, "AWS_PROFILE names the profile \"" + name +
                                         "\", which neither the credentials file nor the config "
                                         "file has");
  }
  Section profile = (*keys)[name];
  profile.merge((*config)["profile " + name]);
  if (name == "default") profile.merge((*config)[name]);
  if (const std::string services = profile["services"]; !services.empty()) {
    if (!config->contains("services " + services)) {
      return Fail(ErrorCode::kInvalid, "the AWS config file lacks [services " + services + "]");
    }
    profile.merge((*config)["services " + services]);
  }
  return profile;
}

std::string FirstNonEmptyOf(std::initializer_list<std::string> values) {
  const auto* const found = std::ranges::find_if_not(values, &std::string::empty);
  return found == values.end() ? "" : *found;
}

Result<Credentials> ChooseCredentials(const http::VariableReader& variable, Section& profile) {
  Credentials chosen{variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY"),
                     variable("AWS_SESSION_TOKEN")};
  if (chosen.key_id.empty() != chosen.secret.empty()) {
    return Fail(ErrorCode::kInvalid,
                "set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither");
  }
  if (chosen.key_id.empty() && profile["role_arn"].empty()) {
    chosen = {profile["aws_access_key_id"], profile["aws_secret_access_key"],
              profile["aws_session_token"]};
  }
  if (chosen.key_id.empty() || chosen.secret.empty()) {
    return Fail(ErrorCode::kUnauthenticated,
                "found no keys for S3; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or put "
                "them into ~/.aws/credentials (roles and single sign-on are not supported)");
  }
  if (!IsPrintableUtf8(chosen.key_id + chosen.secret + chosen.session_token)) {
    return Fail(ErrorCode::kInvalid,
                "a key or the session token for S3 contains a line break or another control "
                "character; remove it");
  }
  return chosen;
}

/// Sets the scheme, the host and the path.
Status ParseEndpoint(std::string_view url, Settings* settings) {
  settings->uses_tls = url.starts_with("https://");
  const bool has_scheme = settings->uses_tls || url.starts_with("http://");
  if (has_scheme) url.remove_prefix(url.find("//") + 2);
  while (url.ends_with('/')) url.remove_suffix(1);
  const std::string usual_port = settings->uses_tls ? ":443" : ":80";
  std::string address(url.substr(0, url.find('/')));
  settings->path = url.substr(address.size());
  if (address.find(':') == address.npos || address.ends_with(']')) address += usual_port;
  const Result<HostPort> parsed = http::ParseHostPort(address);
  if (!has_scheme || !parsed || !HasOnlyAlphanumericsOr(settings->path, "/-_")) {
    return Fail(ErrorCode::kInvalid,
                "the endpoint for S3 is invalid; AWS_ENDPOINT_URL or endpoint_url must have the "
                "form https://HOST[:PORT] or http://HOST[:PORT]");
  }
  std::string& host = settings->host = http::FormatHostPort(*parsed);
  if (host.ends_with(usual_port)) host.resize(host.size() - usual_port.size());
  return {};
}

}  // namespace

Result<Location> ParseLocation(std::string_view text) {
  while (text.ends_with('/')) text.remove_suffix(1);
  const std::string path = std::string(text) + "/";
  const std::size_t slash = path.find('/');
  Location location{path.substr(0, slash), path.substr(slash + 1)};
  if (slash == 0 || slash > kBucketBytesMax || !HasOnlyAlphanumericsOr(location.bucket, ".-_") ||
      location.bucket.starts_with('.')) {
    return Fail(ErrorCode::kInvalid,
                "the URL must have the form s3://BUCKET/PREFIX, without keys, a host or a port; "
                "those come from the AWS_* variables");
  }
  const auto has = [&path](std::string_view part) { return path.find(part) != path.npos; };
  if (has("//") || has("/./") || has("/../") || !IsPrintableUtf8(location.prefix) ||
      location.prefix.size() > kPrefixBytesMax) {
    return Fail(ErrorCode::kInvalid,
                "the prefix in the s3:// URL must be at most " + std::to_string(kPrefixBytesMax) +
                    " bytes of UTF-8, without control characters, \"//\", \"/./\" and \"/../\"");
  }
  return location;
}

Result<Settings> ReadSettings(const std::string& bucket, const http::VariableReader& variable,
                              FileSystem& files) {
  Result<Section> read = ReadProfile(variable, files);
  if (!read) return tl::unexpected(read.error());
  Section& profile = *read;
  Result<Credentials> credentials = ChooseCredentials(variable, profile);
  if (!credentials) return tl::unexpected(credentials.error());
  Settings settings;
  settings.credentials = std::move(*credentials);
  settings.bucket = bucket;
  settings.ca_file = FirstNonEmptyOf({variable("AWS_CA_BUNDLE"), profile["ca_bundle"]});
  settings.region = FirstNonEmptyOf(
      {variable("AWS_REGION"), variable("AWS_DEFAULT_REGION"), profile["region"], "us-east-1"});
  if (!HasOnlyAlphanumericsOr(settings.region, "-_")) {
    return Fail(ErrorCode::kInvalid, "the region for S3 is invalid; give one such as eu-west-1");
  }
  const std::string attempts =
      FirstNonEmptyOf({variable("AWS_MAX_ATTEMPTS"), profile["max_attempts"]});
  if (!attempts.empty()) settings.attempts = ParseUnsigned(attempts).value_or(0);
  if (settings.attempts == 0 || settings.attempts > kAttemptsMax) {
    return Fail(ErrorCode::kInvalid,
                "AWS_MAX_ATTEMPTS must be a number from 1 to " + std::to_string(kAttemptsMax));
  }
  const std::string endpoint =
      FirstNonEmptyOf({variable("AWS_ENDPOINT_URL_S3"), variable("AWS_ENDPOINT_URL"),
                       profile["s3.endpoint_url"], profile["endpoint_url"]});
  const std::string amazon = "https://s3." + settings.region + ".amazonaws.com" +
                             (settings.region.starts_with("cn-") ? ".cn" : "");
  if (Status parsed = ParseEndpoint(FirstNonEmptyOf({endpoint, amazon}), &settings); !parsed) {
    return tl::unexpected(parsed.error());
  }
  // By default, the bucket goes into the host name only if it is one lower-case DNS label: Amazon's
  // wildcard certificate covers only one label, and host names ignore case.
  const bool is_label =
      bucket.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == bucket.npos;
  const std::string& style = profile["s3.addressing_style"];
  if (style == "virtual" || (style != "path" && endpoint.empty() && is_label)) {
    settings.host.insert(0, bucket + ".");
  } else {
    settings.path += "/" + bucket;
  }
  return settings;
}

}  // namespace almanac::s3
