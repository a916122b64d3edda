// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "s3/credentials.h"

#include <algorithm>
#include <optional>
#include <string_view>

#include "base/go/go_time.h"
#include "base/numbers.h"
#include "http/json_fields.h"

namespace almanac::s3 {
namespace {

/// Keys are renewed this long before they expire, because the server's clock may be ahead.
constexpr Duration kKeyRenewalLead = std::chrono::minutes(15);

/// Reads RFC 3339, and the forms that scripts often print instead: a space for the T, a time
/// without seconds, and a zone that lacks its colon.
std::optional<WallTime> ParseExpiration(std::string text) {
  if (text.empty()) return WallTime{INT64_MAX};
  std::ranges::replace(text, ' ', 'T');
  const std::size_t sign = text.find_last_of("+-");
  if (sign != text.npos && text.size() - sign == 5) text.insert(sign + 3, 1, ':');
  constexpr std::size_t kMinutesEnd = std::string_view("2030-01-01T00:00").size();
  if (text.size() > kMinutesEnd && text.find_first_of("Z+-", kMinutesEnd) == kMinutesEnd) {
    text.insert(kMinutesEnd, ":00");
  }
  return ParseGoTime(text).value_or(std::nullopt);
}

/// Names what was probably copied along with `key`. Empty if the key looks plain.
std::string_view StrayTextIn(std::string_view key) {
  const auto has = [key](std::string_view part) { return key.find(part) != key.npos; };
  if (has("\u00a0") || has("\u202f")) return "a non-breaking space";
  if (has("#") || has(";")) return "what looks like a comment";
  if (has("\"") || has("'") || has("\u2018") || has("\u201c")) return "quotes";
  if (has(" ")) return "a space";
  const auto is_ascii = [](char c) { return static_cast<unsigned char>(c) < 0x80; };
  return std::ranges::all_of(key, is_ascii) ? "" : "a character outside ASCII";
}

}  // namespace

Status CheckCredentials(const Credentials& credentials) {
  if (credentials.key_id.starts_with('"') || credentials.key_id.starts_with('\'')) {
    return Fail(ErrorCode::kInvalid, "the key id for S3 is in quotes; write the keys without them");
  }
  const std::string all = credentials.key_id + credentials.secret + credentials.session_token;
  if (std::ranges::none_of(all, [](char c) { return static_cast<unsigned char>(c) < ' '; })) {
    return {};
  }
  return Fail(ErrorCode::kInvalid,
              "a key or the session token for S3 contains a line break or another control "
              "character; remove it");
}

std::string AdviceForRefusedKeys(const Credentials& credentials) {
  std::string advice;
  for (const auto& [name, key] : {std::pair("key id", &credentials.key_id),
                                  {"secret key", &credentials.secret},
                                  {"session token", &credentials.session_token}}) {
    if (const std::string_view stray = StrayTextIn(*key); !stray.empty()) {
      advice += std::string("; the ") + name + " contains " + std::string(stray);
    }
  }
  return advice.empty() ? "" : advice + "; the whole value is used, so give only the key itself";
}

Status ProcessCredentials::Renew(WallTime now) {
  const Result<std::string> output = run_();
  if (!output) return std::unexpected(output.error());
  const auto json = http::ParseJsonObject(*output);
  Credentials keys{http::JsonText(json, "AccessKeyId"), http::JsonText(json, "SecretAccessKey"),
                   http::JsonText(json, "SessionToken")};
  const std::optional<WallTime> expiry = ParseExpiration(http::JsonText(json, "Expiration"));
  if (http::JsonNumber(json, "Version") != 1 || keys.key_id.empty() || keys.secret.empty() ||
      !expiry) {
    return Fail(ErrorCode::kInvalid,
                "the program must print a JSON object with Version 1, AccessKeyId and "
                "SecretAccessKey, and optionally SessionToken and an Expiration in RFC 3339");
  }
  if (*expiry <= now) {
    return Fail(ErrorCode::kInvalid,
                "the program printed keys that expired at " + FormatGoTime(*expiry));
  }
  if (Status valid = CheckCredentials(keys); !valid) return valid;
  cached_ = std::move(keys);
  expires_at_ = *expiry;
  return {};
}

Result<Credentials> ProcessCredentials::Get(WallTime now) {
  const std::lock_guard lock(mutex_);
  if (now < renew_at_) return cached_;
  if (const Status renewed = Renew(now); !renewed && now >= expires_at_) {
    return Annotate(renewed.error(), "credential_process in the AWS profile failed");
  }
  // Waiting for half of the remaining time keeps a program that fails, or that prints the same keys
  // again, from running for every request.
  const std::int64_t remaining = ClampedSum(expires_at_.unix_nanos, -now.unix_nanos);
  renew_at_ = {expires_at_.unix_nanos - std::min(kKeyRenewalLead.count(), remaining / 2)};
  return cached_;
}

}  // namespace almanac::s3
