// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "s3/settings.h"

#include <algorithm>
#include <initializer_list>
#include <utility>

#include "base/numbers.h"
#include "base/text/utf8.h"
#include "http/url.h"
#include "s3/profile.h"

namespace almanac::s3 {
namespace {

/// A key has at most 1,024 bytes, and this leaves room for the file's name.
constexpr std::size_t kPrefixBytesMax = 900;
constexpr std::size_t kBucketBytesMax = 255;
constexpr std::uint64_t kAttemptsMax = 100;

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

std::string FirstNonEmptyOf(std::initializer_list<std::string> values) {
  const auto* const found = std::ranges::find_if_not(values, &std::string::empty);
  return found == values.end() ? "" : *found;
}

Status ChooseCredentials(const http::VariableReader& variable, Section& profile,
                         const ProgramRunner& run, Settings* settings) {
  Credentials& chosen = settings->credentials;
  chosen = {variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY"),
            variable("AWS_SESSION_TOKEN")};
  if (chosen.key_id.empty() != chosen.secret.empty()) {
    return Fail(ErrorCode::kInvalid,
                "set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither");
  }
  if (chosen.key_id.empty() && profile["role_arn"].empty()) {
    if (const std::string& line = profile["credential_process"]; !line.empty()) {
      const std::vector<std::string> command = SplitQuotedWords(line);
      if (command.empty()) {
        return Fail(ErrorCode::kInvalid,
                    "credential_process in the AWS profile lacks a closing quote");
      }
      settings->credential_process =
          std::make_shared<ProcessCredentials>([run, command] { return run(command); });
      return {};
    }
    chosen = {profile["aws_access_key_id"], profile["aws_secret_access_key"],
              profile["aws_session_token"]};
  }
  if (chosen.key_id.empty() || chosen.secret.empty()) {
    return Fail(ErrorCode::kUnauthenticated,
                "found no keys for S3; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or put "
                "them into ~/.aws/credentials (roles and single sign-on need credential_process)");
  }
  return CheckCredentials(chosen);
}

Status ChooseEncryption(const http::VariableReader& variable, Settings* settings) {
  const std::string key = variable("AWS_S3_SSE_KMS_KEY_ID");
  const std::string method =
      FirstNonEmptyOf({variable("AWS_S3_SSE"), key.empty() ? "" : "aws:kms"});
  if (method.empty()) return {};
  if (method != "AES256" && method != "aws:kms" && method != "aws:kms:dsse") {
    return Fail(ErrorCode::kInvalid, "AWS_S3_SSE must be AES256, aws:kms or aws:kms:dsse");
  }
  settings->encryption_headers["x-amz-server-side-encryption"] = method;
  if (key.empty()) return {};
  if (method == "AES256" || !HasOnlyAlphanumericsOr(key, ":/-_.")) {
    return Fail(ErrorCode::kInvalid,
                "AWS_S3_SSE_KMS_KEY_ID must be the id, alias or ARN of a KMS key, and cannot be "
                "used with AWS_S3_SSE=AES256");
  }
  settings->encryption_headers["x-amz-server-side-encryption-aws-kms-key-id"] = key;
  return {};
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

/// Adds the bucket to the endpoint's host or to its path.
Status AddressBucket(const http::VariableReader& variable, Section& profile, bool is_amazon,
                     Settings* settings) {
  std::string style = variable("AWS_S3_ADDRESSING_STYLE");
  if (style.empty()) {
    style = profile["s3.addressing_style"];
  } else if (style != "virtual" && style != "path" && style != "auto") {
    return Fail(ErrorCode::kInvalid, "AWS_S3_ADDRESSING_STYLE must be virtual, path or auto");
  }
  const std::string& bucket = settings->bucket;
  std::string& host = settings->host;
  // By default, the bucket goes into the host name only if it is one lower-case DNS label: Amazon's
  // wildcard certificate covers only one label, and host names ignore case.
  const bool is_label =
      bucket.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == bucket.npos;
  const bool is_ip_address =
      host.starts_with('[') || host.find_first_not_of("0123456789.:") == host.npos;
  if (style == "virtual" && is_ip_address) {
    return Fail(ErrorCode::kInvalid,
                "the addressing style virtual needs a host name in the endpoint for S3; give one, "
                "or set AWS_S3_ADDRESSING_STYLE=path");
  }
  if (style == "virtual" || (style != "path" && is_amazon && is_label)) {
    host.insert(0, bucket + ".");
  } else {
    settings->path += "/" + bucket;
  }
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
                              FileSystem& files, const ProgramRunner& run) {
  Result<Section> read = ReadProfile(variable, files);
  if (!read) return std::unexpected(read.error());
  Section& profile = *read;
  Settings settings;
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
  return ChooseCredentials(variable, profile, run, &settings)
      .and_then([&] { return ChooseEncryption(variable, &settings); })
      .and_then([&] { return ParseEndpoint(FirstNonEmptyOf({endpoint, amazon}), &settings); })
      .and_then([&] { return AddressBucket(variable, profile, endpoint.empty(), &settings); })
      .transform([&] { return std::move(settings); });
}

}  // namespace almanac::s3
