// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "s3/signature.h"

#include <array>
#include <string_view>
#include <utility>

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "base/check.h"
#include "base/go/go_time.h"
#include "base/sha256.h"
#include "base/text/base64.h"
#include "base/text/hex.h"
#include "http/url.h"

namespace almanac::s3 {
namespace {

std::string Hmac(std::string_view key, std::string_view text) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> mac{};
  unsigned size = 0;
  const unsigned char* const done =
      ::HMAC(::EVP_sha256(), key.data(), static_cast<int>(key.size()),
             reinterpret_cast<const unsigned char*>(text.data()), text.size(), mac.data(), &size);
  CHECK(done != nullptr, "HMAC failed");
  return {mac.begin(), mac.begin() + size};
}

/// Returns an empty string if OpenSSL has no MD5, as in FIPS mode.
std::string Md5(std::string_view bytes) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned size = 0;
  if (::EVP_Digest(bytes.data(), bytes.size(), digest.data(), &size, ::EVP_md5(), nullptr) != 1) {
    return "";
  }
  return {digest.begin(), digest.begin() + size};
}

std::string UriEncode(std::string_view text, bool keeps_slashes = false) {
  std::string encoded;
  for (const char c : text) {
    encoded += c == ' ' ? "%20" : c == '/' && keeps_slashes ? "/" : http::Escape({&c, 1});
  }
  return encoded;
}

}  // namespace

http::ClientRequest Sign(const Settings& settings, Request request, std::string body,
                         WallTime now) {
  constexpr std::int64_t kSecondNs = 1'000'000'000;
  std::string time = FormatGoTime({now.unix_nanos / kSecondNs * kSecondNs});
  std::erase_if(time, [](char c) { return c == '-' || c == ':'; });
  const Credentials& credentials = settings.credentials;
  const std::string body_hash = Sha256::Of(body);
  request.headers["host"] = settings.host;
  request.headers["x-amz-content-sha256"] = body_hash;
  request.headers["x-amz-date"] = time;
  if (!credentials.session_token.empty()) {
    request.headers["x-amz-security-token"] = credentials.session_token;
  }
  if (const std::string md5 = body.empty() ? "" : Md5(body); !md5.empty()) {
    request.headers["content-md5"] = Base64Encode(md5, Base64::kStandard);
  }

  std::string path = settings.path;
  if (!request.key.empty() || path.empty()) path += "/" + UriEncode(request.key, true);
  std::string query;
  for (const auto& [name, value] : request.query) {
    query += (query.empty() ? "" : "&") + name + "=" + UriEncode(value);
  }
  http::ClientRequest signed_request;
  std::string canonical = request.method + "\n" + path + "\n" + query + "\n";
  std::string names;
  for (const auto& [name, value] : request.headers) {
    canonical.append(name).append(":").append(value).append("\n");
    names += (names.empty() ? "" : ";") + name;
    // The HTTP client derives the same Host header from the URL.
    if (name != "host") signed_request.headers.Add(name, value);
  }
  canonical += "\n" + names + "\n" + body_hash;

  std::string key = "AWS4" + credentials.secret;
  std::string scope;
  for (const std::string& part :
       std::array<std::string, 4>{time.substr(0, 8), settings.region, "s3", "aws4_request"}) {
    key = Hmac(key, part);
    scope += (scope.empty() ? "" : "/") + part;
  }
  const std::string signature = HexEncode(
      Hmac(key, "AWS4-HMAC-SHA256\n" + time + "\n" + scope + "\n" + Sha256::Of(canonical)));
  signed_request.headers.Add("Authorization", "AWS4-HMAC-SHA256 Credential=" + credentials.key_id +
                                                  "/" + scope + ", SignedHeaders=" + names +
                                                  ", Signature=" + signature);
  signed_request.method = std::move(request.method);
  signed_request.url = (settings.uses_tls ? "https://" : "http://") + settings.host + path +
                       (query.empty() ? "" : "?" + query);
  signed_request.body = std::move(body);
  return signed_request;
}

}  // namespace almanac::s3
