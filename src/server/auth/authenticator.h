// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// From a request to its principal, and whether that one may have what it asks for.
//
// Layer: server/auth. Order of the checks and texts: the recorded reference, but for the first
// admin (contracts 29).
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "credentials/token.h"
#include "http/message.h"
#include "server/auth/password_checks.h"
#include "server/auth/principal.h"
#include "server/auth/refusal_log.h"
#include "store/store.h"

namespace almanac::server {

struct AuthSettings {
  bool is_enabled = false;
  std::string shared_secret;    ///< Of users' tokens; empty: users show no tokens.
  std::string internal_secret;  ///< Of the nodes' tokens.
  /// Hosts by which this server is called, besides its addresses and localhost.
  std::vector<std::string> names = {};
  /// Further values of `internal_secret` that are accepted.
  std::vector<std::string> previous_secrets = {};
};

/// Everything around it, borrowed for its life.
struct AuthEnvironment {
  const store::Store& store;
  PasswordChecks& passwords;
  const Clock& clock;
};

using AdmitDone = std::function<void(Result<Principal>)>;

/// Thread-safe.
class Authenticator {
 public:
  Authenticator(AuthSettings settings, const AuthEnvironment& environment)
      : settings_(std::move(settings)),
        store_(environment.store),
        passwords_(environment.passwords),
        clock_(environment.clock),
        refusals_(environment.clock) {}

  [[nodiscard]] bool is_enabled() const { return settings_.is_enabled; }

  /// Who asks, if that one has `right`. Errors are final but for kExhausted: kInvalid (no admin
  /// user yet), kUnauthenticated, kDenied (also to web pages of others: CheckWebPage()). `done`
  /// runs once: inside this call unless a password must be checked, then on a worker.
  void Admit(const http::Request& request, Right right, AdmitDone done);

  /// Whether the request has a cluster token of a previous secret, even with authentication off.
  [[nodiscard]] bool IsSignedWithPreviousSecret(const http::Request& request) const;
  /// Whether the request has a cluster token that is refused only because of its times.
  [[nodiscard]] bool HasUntimelyClusterToken(const http::Request& request) const;

 private:
  /// The accepted secret that signed this cluster token, or else the current one.
  [[nodiscard]] const std::string& InternalSecretOf(
      const credentials::UnverifiedToken& token) const;
  void Authenticate(const http::Request& request, Right right, const model::Cluster& cluster,
                    AdmitDone done) const;
  [[nodiscard]] Result<Principal> CheckToken(std::string_view text,
                                             const model::Cluster& cluster) const;
  [[nodiscard]] bool IsInternalToken(std::string_view text) const;
  void CheckUserPassword(const std::string& user, const std::string& password,
                         const model::Cluster& cluster, AdmitDone done) const;

  const AuthSettings settings_;
  const store::Store& store_;
  PasswordChecks& passwords_;
  const Clock& clock_;
  RefusalLog refusals_;
};

}  // namespace almanac::server
