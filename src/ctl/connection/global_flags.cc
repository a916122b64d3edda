// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The global flags. Each is also an environment variable and a key of a profile.
//
// Layer: ctl.
#include "ctl/invocation.h"

namespace almanac::ctl {

const FlagTable<GlobalFlags>& GlobalFlagTable() {
  static const FlagTable<GlobalFlags> table = {
      {"bind", "host:port",
       "HTTP address of a meta node, or a comma-separated list (default localhost:8091)",
       &GlobalFlags::bind},
      {"bind-tls", "", "use HTTPS", &GlobalFlags::bind_tls},
      {"k", "", "skip certificate verification (with -bind-tls)", &GlobalFlags::insecure},
      {"ca-file", "path", "also trust the authorities in this PEM file (default: SSL_CERT_FILE)",
       &GlobalFlags::ca_file},
      {"profile", "name", "take settings from this profile of ~/.config/influxd-ctl/profiles.toml",
       &GlobalFlags::profile},
      {"auth-type", "none|basic|jwt",
       "authentication method (default: basic with -user or -pwd, jwt with -secret, else none)",
       &GlobalFlags::auth_type},
      {"user", "name", "user name, for basic or jwt", &GlobalFlags::user},
      {"pwd", "password", "password for basic (or set INFLUXD_CTL_PWD)", &GlobalFlags::password},
      {"secret", "text",
       "key that signs jwt tokens: shared-secret with -user, else internal-shared-secret (or set "
       "INFLUXD_CTL_SECRET)",
       &GlobalFlags::secret},
      {"pwd-file", "path", "read the password from a file", &GlobalFlags::password_file},
      {"secret-file", "path", "read the secret from a file", &GlobalFlags::secret_file},
      {"data-user", "name", "an admin, with which backup and usage read data nodes' statistics",
       &GlobalFlags::data_user},
      {"data-pwd-file", "path", "read the password of -data-user from a file",
       &GlobalFlags::data_password_file},
      {"admin", "host:port", "use this admin service (default for influxd_ctl: localhost:8084)",
       &GlobalFlags::admin},
      {"timeout", "duration",
       "request timeout (default 1m15s; 24h for copy-shard and remove-shard)",
       &GlobalFlags::timeout},
      {"config", "path", "ignored; accepted for compatibility", &GlobalFlags::config},
  };
  return table;
}

Result<AuthType> ParseAuthType(std::string_view text) {
  if (http::EqualsIgnoreCase(text, "none")) return AuthType::kNone;
  if (http::EqualsIgnoreCase(text, "basic")) return AuthType::kBasic;
  if (http::EqualsIgnoreCase(text, "jwt")) return AuthType::kJwt;
  return Fail(ErrorCode::kInvalid, "invalid -auth-type: " + std::string(text));
}

}  // namespace almanac::ctl
