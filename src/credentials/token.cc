// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "credentials/token.h"

#include <array>
#include <cmath>
#include <span>
#include <vector>

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <boost/json.hpp>

#include "base/check.h"
#include "base/text/base64.h"
#include "base/text/valid_utf8.h"

namespace almanac::credentials {
namespace {

namespace json = boost::json;

constexpr std::int64_t kNanosPerSecond = 1'000'000'000;

std::string Segment(std::string_view bytes) { return Base64Encode(bytes, Base64::kUrl); }

Result<std::string> FromSegment(std::string_view text) { return Base64Decode(text, Base64::kUrl); }

std::string Hmac(const EVP_MD* digest, std::string_view secret, std::string_view message) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> out{};
  unsigned length = 0;
  const auto* done = ::HMAC(digest, secret.data(), static_cast<int>(secret.size()),
                            reinterpret_cast<const unsigned char*>(message.data()), message.size(),
                            out.data(), &length);
  CHECK(done != nullptr, "HMAC failed");
  return {reinterpret_cast<const char*>(out.data()), length};
}

/// The HMAC family; nothing else is ever verified.
const EVP_MD* DigestOf(std::string_view algorithm) {
  if (algorithm == "HS256") return ::EVP_sha256();
  if (algorithm == "HS384") return ::EVP_sha384();
  if (algorithm == "HS512") return ::EVP_sha512();
  return nullptr;
}

/// The names that the reference's library knows; others have a text of their own.
bool IsKnownAlgorithm(std::string_view algorithm) {
  if (algorithm == "none") return true;
  if (algorithm.size() != 5) return false;
  const std::string_view family = algorithm.substr(0, 2);
  const std::string_view bits = algorithm.substr(2);
  return (family == "HS" || family == "RS" || family == "ES" || family == "PS") &&
         (bits == "256" || bits == "384" || bits == "512");
}

auto Malformed(std::string_view what) {
  return Fail(ErrorCode::kUnauthenticated, "token is malformed: " + std::string(what));
}

auto Unverifiable(std::string_view what) {
  return Fail(ErrorCode::kUnauthenticated, "token is unverifiable: " + std::string(what));
}

std::optional<json::object> ParseObject(std::string_view text) {
  json::error_code error;
  json::value value = json::parse(text, error);
  if (error || !value.is_object()) return std::nullopt;
  return std::move(value.get_object());
}

std::vector<std::string_view> SplitAtDots(std::string_view text) {
  std::vector<std::string_view> parts;
  for (;;) {
    const std::size_t dot = text.find('.');
    parts.push_back(text.substr(0, dot));
    if (dot == std::string_view::npos) return parts;
    text.remove_prefix(dot + 1);
  }
}

}  // namespace

/// Claims out of their JSON object; null counts as missing, as in the reference.
struct ClaimReader {
  static UnverifiedToken::TimeClaim Time(const json::object& claims, std::string_view name) {
    UnverifiedToken::TimeClaim out;
    const json::value* value = claims.if_contains(name);
    if (value == nullptr || value->is_null()) return out;
    out.is_present = true;
    out.is_number = value->is_number();
    if (out.is_number) out.seconds = value->to_number<double>();
    return out;
  }
};

std::string SignToken(std::string_view secret, std::string_view username, WallTime expires) {
  const json::object claims = {{"exp", expires.unix_nanos / kNanosPerSecond},
                               {"username", username}};
  const std::string part =
      Segment(R"({"alg":"HS512","typ":"JWT"})") + "." + Segment(ValidUtf8(json::serialize(claims)));
  return part + "." + Segment(Hmac(::EVP_sha512(), secret, part));
}

std::string InternalAuthorization(std::string_view internal_secret, WallTime now) {
  const WallTime expires{now.unix_nanos + std::chrono::nanoseconds(kTokenLifetime).count()};
  return "Bearer " + SignToken(internal_secret, "", expires);
}

Result<UnverifiedToken> UnverifiedToken::Parse(std::string_view text) {
  const std::vector<std::string_view> parts = SplitAtDots(text);
  if (parts.size() != 3) return Malformed("token contains an invalid number of segments");
  const auto header_text = FromSegment(parts[0]);
  if (!header_text) return Malformed("failed to decode token header");
  const auto header = ParseObject(*header_text);
  if (!header) return Malformed("failed to unmarshal token header");
  const auto claims_text = FromSegment(parts[1]);
  if (!claims_text) return Malformed("failed to decode token claims");
  const auto claims = ParseObject(*claims_text);
  if (!claims) return Malformed("failed to unmarshal token claims");
  const json::value* algorithm = header->if_contains("alg");
  if (algorithm == nullptr || !algorithm->is_string()) {
    return Unverifiable("signing method (alg) is unspecified.");
  }
  if (!IsKnownAlgorithm(algorithm->get_string())) {
    return Unverifiable("signing method (alg) is unavailable.");
  }

  UnverifiedToken out;
  out.signed_part_ = text.substr(0, parts[0].size() + 1 + parts[1].size());
  // A signature that can't be decoded matches none.
  out.signature_ = FromSegment(parts[2]).value_or("");
  out.algorithm_ = algorithm->get_string().c_str();
  const json::value* username = claims->if_contains("username");
  if (username != nullptr && username->is_string()) {
    out.username_ = std::string(std::string_view(username->get_string()));
  }
  out.expires_ = ClaimReader::Time(*claims, "exp");
  out.not_before_ = ClaimReader::Time(*claims, "nbf");
  const json::value* audience = claims->if_contains("aud");
  out.has_audience_ = audience != nullptr && !audience->is_null();
  return out;
}

bool UnverifiedToken::IsSignedWith(std::string_view secret) const {
  const EVP_MD* digest = DigestOf(algorithm_);
  if (digest == nullptr || secret.empty()) return false;
  const std::string expected = Hmac(digest, secret, signed_part_);
  return expected.size() == signature_.size() &&
         CRYPTO_memcmp(expected.data(), signature_.data(), expected.size()) == 0;
}

bool UnverifiedToken::IsTimely(WallTime now) const {
  // Times are 64-bit nanoseconds; one that doesn't fit is no time, and counts as expired.
  constexpr double kSecondsMax = 9223372036.0;
  if (!expires_.is_number || !(expires_.seconds > 0) || expires_.seconds > kSecondsMax)
    return false;
  const double seconds = static_cast<double>(now.unix_nanos) / static_cast<double>(kNanosPerSecond);
  if (seconds > expires_.seconds) return false;
  if (!not_before_.is_present) return true;
  return not_before_.is_number && seconds >= not_before_.seconds;
}

Status UnverifiedToken::Verify(std::string_view secret, WallTime now) const {
  if (!IsSignedWith(secret) || has_audience_ || !IsTimely(now)) {
    return Fail(ErrorCode::kUnauthenticated, "signature is invalid");
  }
  return {};
}

bool UnverifiedToken::IsUntimely(std::string_view secret, WallTime now) const {
  return IsSignedWith(secret) && !has_audience_ && expires_.is_number && !IsTimely(now);
}

}  // namespace almanac::credentials
