// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/auth/authenticator.h"

#include <utility>
#include <variant>

#include "credentials/token.h"
#include "http/relay.h"
#include "model/lookups.h"
#include "server/auth/credential_parser.h"
#include "server/auth/web_pages.h"

namespace almanac::server {
namespace {

/// Compared with when there is no such user, so that the time of an answer doesn't tell who exists.
/// Of a password that nobody knows.
constexpr std::string_view kNobodysHash =
    "$2a$10$9TxEqKD8TMrR8BGRldBAmuSeMQNWi5zxVlORMXMO.20LxIMpy5l7G";

/// For the log only: callers are told what is recorded of any token that doesn't hold.
constexpr std::string_view kUntimely =
    "an internal token has expired according to this machine's clock; synchronize the clocks of "
    "all servers";

std::unexpected<Error> Refuse(std::string text) {
  return Fail(ErrorCode::kUnauthenticated, std::move(text));
}

Principal UserPrincipal(const model::Cluster& cluster, const model::User& user) {
  return {user.admin ? PrincipalKind::kAdmin : PrincipalKind::kUser, user.name, false,
          model::HeldOn(cluster.private_state().access, user, "")};
}

/// Without authentication only the name that a page calls this server by tells it from an operator.
HostCheck HostCheckFor(Right right, bool is_enabled) {
  if (is_enabled) return HostCheck::kNone;
  return right == Right::kAddRemoveNodeHere ? HostCheck::kOfEverybody : HostCheck::kOfPages;
}

}  // namespace

void Authenticator::Admit(const http::Request& request, Right right, AdmitDone done) {
  // A follower on this machine may relay for a caller on any other.
  const bool is_local = request.remote_is_loopback && !request.headers.Get(http::kRelayedForHeader);
  const auto decide = [this, right, is_local,
                       from = request.remote_address](Result<Principal> principal) {
    if (principal) {
      principal->is_on_this_machine = is_local;
      if (Status may = CheckRight(*principal, right); !may) {
        principal = std::unexpected(std::move(may.error()));
      }
    }
    if (!principal) {
      refusals_.Note(from, principal.error().message);
      if (principal.error().code == ErrorCode::kTimeout) principal = Refuse("signature is invalid");
    }
    return principal;
  };
  if (right != Right::kNone) {
    Status checked =
        CheckWebPage(request.headers, HostCheckFor(right, settings_.is_enabled), settings_.names);
    // On both services. GET /lease checks for itself; no other GET changes anything.
    if (checked && request.method == "GET" && request.path == "/remove-meta") {
      checked = CheckChangeByGet(request.headers);
    }
    if (!checked) {
      done(decide(std::unexpected(checked.error())));
      return;
    }
  }
  if (!settings_.is_enabled) {
    done(decide(Principal{PrincipalKind::kAnybody, "", false}));
    return;
  }
  const auto view = store_.view();
  Authenticate(request, right, *view->cluster,
               [decide, done = std::move(done)](Result<Principal> principal) {
                 done(decide(std::move(principal)));
               });
}

void Authenticator::Authenticate(const http::Request& request, Right right,
                                 const model::Cluster& cluster, AdmitDone done) const {
  const PresentedCredentials presented = ParseCredentials(request);
  if (right == Right::kNone && std::holds_alternative<NoCredentials>(presented)) {
    done(Principal{PrincipalKind::kStranger, "", false});
    return;
  }
  const auto* bearer = std::get_if<BearerCredentials>(&presented);
  if (!cluster.admin_user_exists()) {
    // The one way in while there are no users: what makes the first of them, and what joins a node
    // that has no metadata yet.
    if (bearer != nullptr && IsInternalToken(bearer->token)) {
      done(Principal{PrincipalKind::kInternal, "", false});
    } else {
      done(Fail(ErrorCode::kInvalid, "must create admin user first"));
    }
    return;
  }
  if (bearer != nullptr) {
    done(CheckToken(bearer->token, cluster));
  } else if (const auto* pair = std::get_if<PasswordCredentials>(&presented)) {
    CheckUserPassword(pair->user, pair->password, cluster, std::move(done));
  } else {
    done(Refuse("unable to parse authentication credentials"));
  }
}

const std::string& Authenticator::InternalSecretOf(
    const credentials::UnverifiedToken& token) const {
  const WallTime now = clock_.WallNow();
  for (const std::string& secret : settings_.previous_secrets) {
    if (token.Verify(secret, now) || token.IsUntimely(secret, now)) return secret;
  }
  return settings_.internal_secret;
}

bool Authenticator::IsSignedWithPreviousSecret(const http::Request& request) const {
  if (settings_.previous_secrets.empty()) return false;
  const PresentedCredentials presented = ParseCredentials(request);
  const auto* bearer = std::get_if<BearerCredentials>(&presented);
  if (bearer == nullptr) return false;
  const auto token = credentials::UnverifiedToken::Parse(bearer->token);
  return token && token->username() == "" && InternalSecretOf(*token) != settings_.internal_secret;
}

bool Authenticator::HasUntimelyClusterToken(const http::Request& request) const {
  const PresentedCredentials presented = ParseCredentials(request);
  const auto* bearer = std::get_if<BearerCredentials>(&presented);
  if (!settings_.is_enabled || bearer == nullptr) return false;
  const auto token = credentials::UnverifiedToken::Parse(bearer->token);
  return token && token->username() == "" &&
         token->IsUntimely(InternalSecretOf(*token), clock_.WallNow());
}

bool Authenticator::IsInternalToken(std::string_view text) const {
  const auto token = credentials::UnverifiedToken::Parse(text);
  return token && token->username() == "" &&
         token->Verify(InternalSecretOf(*token), clock_.WallNow()).has_value();
}

Result<Principal> Authenticator::CheckToken(std::string_view text,
                                            const model::Cluster& cluster) const {
  const auto token = credentials::UnverifiedToken::Parse(text);
  if (!token) return std::unexpected(token.error());
  if (!token->username()) return Refuse("username in token must be a string");
  const bool is_internal = token->username()->empty();
  if (!is_internal && settings_.shared_secret.empty()) return Refuse("bearer auth disabled");
  const std::string& secret = is_internal ? InternalSecretOf(*token) : settings_.shared_secret;
  const WallTime now = clock_.WallNow();
  if (const Status verified = token->Verify(secret, now); !verified) {
    // Users' tokens run out every day.
    if (is_internal && token->IsUntimely(secret, now))
      return Fail(ErrorCode::kTimeout, std::string(kUntimely));
    return std::unexpected(verified.error());
  }
  if (is_internal) return Principal{PrincipalKind::kInternal, "", false};
  const model::User* user = model::FindUser(cluster, *token->username());
  if (user == nullptr) return Refuse("user not found");
  return UserPrincipal(cluster, *user);
}

void Authenticator::CheckUserPassword(const std::string& name, const std::string& password,
                                      const model::Cluster& cluster, AdmitDone done) const {
  if (name.empty()) {
    done(Refuse("username required"));
    return;
  }
  const model::User* user = model::FindUser(cluster, name);
  Principal principal = user != nullptr ? UserPrincipal(cluster, *user) : Principal{};
  const bool exists = user != nullptr;
  passwords_.Check(
      name, password, exists ? std::string_view(user->hash) : kNobodysHash,
      [exists, principal = std::move(principal), done = std::move(done)](Result<bool> is_right) {
        if (!is_right) {
          done(std::unexpected(is_right.error()));
        } else if (!exists || !*is_right) {
          done(Refuse("authorization failed"));
        } else {
          done(principal);
        }
      });
}

}  // namespace almanac::server
