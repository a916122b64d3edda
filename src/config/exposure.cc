// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Which listeners other machines can reach, and what protects them there (contracts 33).
#include <string>
#include <string_view>

#include "base/os/loopback.h"
#include "config/config.h"
#include "config/risks.h"

namespace almanac::server {
namespace {

/// Random characters that cannot be guessed by brute force.
constexpr std::size_t kSecretBytesMin = 16;

/// host:port that only this machine can reach.
bool IsLoopback(std::string_view address) {
  return IsLoopbackHost(address.substr(0, address.rfind(':')));
}

/// The sentence about one listener; empty: it is protected.
std::string Exposure(std::string_view key, std::string_view address, bool has_tls,
                     std::string_view other_protection, bool has_other) {
  if (IsLoopback(address) || (has_tls && has_other)) return "";
  std::string missing = has_tls ? "" : "TLS";
  if (!has_other) missing += (missing.empty() ? "" : " and ") + std::string(other_protection);
  return std::string(key) + " \"" + std::string(address) +
         "\" can be reached from other machines, without " + missing;
}

}  // namespace

std::string Config::RaftSecret() const {
  if (!meta.raft_shared_secret.empty()) return meta.raft_shared_secret;
  return meta.internal_shared_secret.empty() ? "" : "raft " + meta.internal_shared_secret;
}

std::string Config::AdminBindAddress() const {
  if (!admin.bind_address.empty()) return admin.bind_address;
  const std::string& http = meta.http_bind_address;
  return (IsLoopback(http) ? http.substr(0, http.rfind(':')) : "127.0.0.1") + ":8084";
}

Warnings FindExposures(const Config& config) {
  const MetaConfig& meta = config.meta;
  Warnings out;
  const auto add = [&](std::string sentence) {
    if (!sentence.empty()) out.push_back(std::move(sentence));
  };
  constexpr std::string_view kAuthentication = "authentication (auth-enabled)";
  add(Exposure("http-bind-address", meta.http_bind_address, meta.https_enabled, kAuthentication,
               meta.auth_enabled));
  add(Exposure("bind-address", config.RaftBindAddress(), meta.https_enabled,
               "a secret (raft-shared-secret)", !config.RaftSecret().empty()));
  // Unset, it is a loopback address.
  if (config.admin.enabled && !config.admin.bind_address.empty()) {
    add(Exposure("[admin] bind-address", config.admin.bind_address, meta.https_enabled,
                 kAuthentication, meta.auth_enabled));
  }
  return out;
}

Warnings FindRisks(const Config& config) {
  const MetaConfig& meta = config.meta;
  Warnings risks;
  const bool has_own = !meta.raft_shared_secret.empty();
  const std::string& secret = has_own ? meta.raft_shared_secret : meta.internal_shared_secret;
  if (!secret.empty() && secret.size() < kSecretBytesMin) {
    risks.push_back(std::string(has_own ? "raft-shared-secret" : "internal-shared-secret") +
                    " is short: a client that reaches the Raft port can guess it by brute force; "
                    "generate a longer one with: openssl rand -hex 32");
  }
  if (meta.https_enabled && meta.https_insecure_tls) {
    risks.emplace_back(
        "https-insecure-tls is set: certificates of other meta servers are not verified");
  }
  return risks;
}

Status CheckExposure(const Config& config) {
  const Warnings exposures = FindExposures(config);
  if (exposures.empty() || config.meta.allow_insecure) return {};
  return Fail(ErrorCode::kPrecondition,
              exposures.front() +
                  "; enable that protection, bind to a loopback address such as 127.0.0.1:8091, or "
                  "accept the risk with allow-insecure = true in [meta]");
}

}  // namespace almanac::server
