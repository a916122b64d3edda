// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "tls/settings.h"

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <string_view>

#include <openssl/ssl.h>

namespace almanac::tls {
namespace {

struct FreeContext {
  void operator()(SSL_CTX* context) const { SSL_CTX_free(context); }
};

struct CipherName {
  std::string openssl;
  bool is_tls13 = false;
};

const std::map<std::string, int, std::less<>>& Versions() {
  // TLS is all that the library speaks: the oldest stands for SSL 3.0.
  static const std::map<std::string, int, std::less<>> versions = {
      {"SSL3.0", TLS1_VERSION},   {"TLS1.0", TLS1_VERSION},   {"1.0", TLS1_VERSION},
      {"TLS1.1", TLS1_1_VERSION}, {"1.1", TLS1_1_VERSION},    {"TLS1.2", TLS1_2_VERSION},
      {"1.2", TLS1_2_VERSION},    {"TLS1.3", TLS1_3_VERSION}, {"1.3", TLS1_3_VERSION}};
  return versions;
}

/// Every cipher of the library by its IANA name.
std::map<std::string, CipherName, std::less<>> MakeCiphers() {
  std::map<std::string, CipherName, std::less<>> out;
  const std::unique_ptr<SSL_CTX, FreeContext> context(SSL_CTX_new(TLS_method()));
  if (context == nullptr || SSL_CTX_set_cipher_list(context.get(), "ALL:!aNULL:!PSK:!SRP") != 1) {
    return out;
  }
  const STACK_OF(SSL_CIPHER)* all = SSL_CTX_get_ciphers(context.get());
  for (int i = 0; i < sk_SSL_CIPHER_num(all); ++i) {
    const SSL_CIPHER* cipher = sk_SSL_CIPHER_value(all, i);
    const char* name = SSL_CIPHER_standard_name(cipher);
    if (name == nullptr) continue;
    const std::string openssl = SSL_CIPHER_get_name(cipher);
    out[name] = {openssl, std::string_view(SSL_CIPHER_get_version(cipher)) == "TLSv1.3"};
    // The reference knows this family without the hash as well.
    std::string shorter(name);
    if (shorter.ends_with("CHACHA20_POLY1305_SHA256") && !out[name].is_tls13) {
      shorter.resize(shorter.size() - std::string_view("_SHA256").size());
      out[shorter] = out[name];
    }
  }
  return out;
}

const std::map<std::string, CipherName, std::less<>>& Ciphers() {
  static const std::map<std::string, CipherName, std::less<>> ciphers = MakeCiphers();
  return ciphers;
}

/// The reference takes these names as well. No current OpenSSL offers them, and nobody should: a
/// list that has them among others works without them.
constexpr std::array<std::string_view, 6> kRetiredCiphers = {"TLS_RSA_WITH_RC4_128_SHA",
                                                             "TLS_RSA_WITH_3DES_EDE_CBC_SHA",
                                                             "TLS_ECDHE_ECDSA_WITH_RC4_128_SHA",
                                                             "TLS_ECDHE_RSA_WITH_RC4_128_SHA",
                                                             "TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA",
                                                             "TLS_FALLBACK_SCSV"};

std::string Upper(std::string text) {
  for (char& c : text) {
    if (c >= 'a' && c <= 'z') c = static_cast<char>(c - 'a' + 'A');
  }
  return text;
}

template <typename Map>
std::string Names(const Map& map) {
  std::string out;
  for (const auto& [name, value] : map) out += (out.empty() ? "" : ", ") + name;
  return out;
}

/// `otherwise` where no version is named.
Result<int> ParseVersion(const std::string& name, int otherwise) {
  if (name.empty()) return otherwise;
  const auto it = Versions().find(Upper(name));
  if (it != Versions().end()) return it->second;
  return Fail(ErrorCode::kInvalid,
              "unknown tls version: \"" + name + "\". available versions: " + Names(Versions()));
}

struct CipherLists {
  std::string tls12;
  std::string tls13;
};

Result<CipherLists> ParseCiphers(const std::vector<std::string>& names) {
  CipherLists lists;
  for (const std::string& name : names) {
    if (std::ranges::find(kRetiredCiphers, Upper(name)) != kRetiredCiphers.end()) continue;
    const auto it = Ciphers().find(Upper(name));
    if (it == Ciphers().end()) {
      return Fail(ErrorCode::kInvalid,
                  "unknown cipher suite: \"" + name + "\". available ciphers: " + Names(Ciphers()));
    }
    std::string& list = it->second.is_tls13 ? lists.tls13 : lists.tls12;
    list += (list.empty() ? "" : ":") + it->second.openssl;
  }
  if (!names.empty() && lists.tls12.empty() && lists.tls13.empty()) {
    return Fail(ErrorCode::kInvalid,
                "none of the ciphers is safe to use; choose from " + Names(Ciphers()));
  }
  return lists;
}

}  // namespace

Status CheckPolicy(const Policy& policy) {
  const auto min = ParseVersion(policy.min_version, TLS1_2_VERSION);
  if (!min) return std::unexpected(min.error());
  const auto max = ParseVersion(policy.max_version, TLS1_3_VERSION);
  if (!max) return std::unexpected(max.error());
  if (*min > *max) {
    return Fail(ErrorCode::kInvalid,
                "[tls] max-version \"" + policy.max_version + "\" is below min-version" +
                    (policy.min_version.empty() ? " TLS1.2, the default: set min-version as well"
                                                : " \"" + policy.min_version + "\""));
  }
  const auto ciphers = ParseCiphers(policy.ciphers);
  if (!ciphers) return std::unexpected(ciphers.error());
  return {};
}

Status ApplyPolicy(const Policy& policy, ssl_ctx_st* context) {
  if (const Status ok = CheckPolicy(policy); !ok) return ok;
  const int min = *ParseVersion(policy.min_version, TLS1_2_VERSION);
  const int max = policy.max_version.empty() ? 0 : *ParseVersion(policy.max_version, 0);
  // The library's own limit would make old versions, asked for by name, fail in every handshake.
  if (min < TLS1_2_VERSION) SSL_CTX_set_security_level(context, 0);
  bool done = SSL_CTX_set_min_proto_version(context, min) == 1 &&
              SSL_CTX_set_max_proto_version(context, max) == 1;
  const CipherLists lists = *ParseCiphers(policy.ciphers);
  if (!lists.tls12.empty())
    done = done && SSL_CTX_set_cipher_list(context, lists.tls12.c_str()) == 1;
  if (!lists.tls13.empty())
    done = done && SSL_CTX_set_ciphersuites(context, lists.tls13.c_str()) == 1;
  if (done) return {};
  return Fail(ErrorCode::kInvalid, "[tls] versions and ciphers are not accepted by this OpenSSL");
}

}  // namespace almanac::tls
