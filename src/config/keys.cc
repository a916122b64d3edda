// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// The table of keys.
#include "config/config.h"

namespace almanac::server {
namespace {

/// A key whose value is the member that `path` walks to.
#define ALMANAC_KEY(section, name, path)                                       \
  ConfigKey {                                                                  \
    section, name, [](Config& c) { return ConfigKey::Target(&c.path); }, false \
  }
#define ALMANAC_SECRET(section, name, path)                                   \
  ConfigKey {                                                                 \
    section, name, [](Config& c) { return ConfigKey::Target(&c.path); }, true \
  }

std::vector<ConfigKey> MakeKeys() {
  return {
      ALMANAC_KEY("", "reporting-disabled", reporting_disabled),
      ALMANAC_KEY("", "bind-address", bind_address),
      ALMANAC_KEY("", "hostname", hostname),
      ALMANAC_KEY("meta", "dir", meta.dir),
      ALMANAC_KEY("meta", "bind-address", meta.bind_address),
      ALMANAC_KEY("meta", "http-bind-address", meta.http_bind_address),
      ALMANAC_KEY("meta", "retention-autocreate", meta.retention_autocreate),
      ALMANAC_KEY("meta", "logging-enabled", meta.logging_enabled),
      ALMANAC_KEY("meta", "auth-enabled", meta.auth_enabled),
      ALMANAC_KEY("meta", "ldap-allowed", meta.ldap_allowed),
      ALMANAC_KEY("meta", "https-enabled", meta.https_enabled),
      ALMANAC_KEY("meta", "https-certificate", meta.https_certificate),
      ALMANAC_KEY("meta", "https-private-key", meta.https_private_key),
      ALMANAC_KEY("meta", "https-insecure-tls", meta.https_insecure_tls),
      ALMANAC_KEY("meta", "data-use-tls", meta.data_use_tls),
      ALMANAC_KEY("meta", "data-insecure-tls", meta.data_insecure_tls),
      ALMANAC_KEY("meta", "gossip-frequency", meta.gossip_frequency),
      ALMANAC_KEY("meta", "announcement-expiration", meta.announcement_expiration),
      ALMANAC_KEY("meta", "election-timeout", meta.election_timeout),
      ALMANAC_KEY("meta", "heartbeat-timeout", meta.heartbeat_timeout),
      ALMANAC_KEY("meta", "leader-lease-timeout", meta.leader_lease_timeout),
      ALMANAC_KEY("meta", "commit-timeout", meta.commit_timeout),
      ALMANAC_KEY("meta", "consensus-timeout", meta.consensus_timeout),
      ALMANAC_KEY("meta", "cluster-tracing", meta.cluster_tracing),
      ALMANAC_KEY("meta", "pprof-enabled", meta.pprof_enabled),
      ALMANAC_KEY("meta", "lease-duration", meta.lease_duration),
      ALMANAC_SECRET("meta", "shared-secret", meta.shared_secret),
      ALMANAC_SECRET("meta", "internal-shared-secret", meta.internal_shared_secret),
      ALMANAC_KEY("meta", "join", meta.join),
      ALMANAC_KEY("meta", "bootstrap-delay-elections", meta.bootstrap_delay_elections),
      ALMANAC_KEY("meta", "https-ca-certificate", meta.https_ca_certificate),
      ALMANAC_KEY("meta", "snapshot-log-bytes", meta.snapshot_log_bytes),
      ALMANAC_KEY("meta", "idle-poll-time", meta.idle_poll_time),
      ALMANAC_SECRET("meta", "raft-shared-secret", meta.raft_shared_secret),
      ALMANAC_KEY("meta", "allow-insecure", meta.allow_insecure),
      ALMANAC_KEY("meta", "allowed-hosts", meta.allowed_hosts),
      ALMANAC_KEY("meta", "new-user-rights", meta.new_user_rights),
      ALMANAC_SECRET("meta", "previous-shared-secrets", meta.previous_shared_secrets),
      ALMANAC_KEY("meta", "tie-breaker", meta.tie_breaker),
      ALMANAC_KEY("admin", "enabled", admin.enabled),
      ALMANAC_KEY("admin", "bind-address", admin.bind_address),
      ALMANAC_KEY("shards", "move-grace", shards.move_grace),
      ALMANAC_KEY("shards", "heal-after", shards.heal_after),
      ALMANAC_KEY("shards", "sweep-interval", shards.sweep_interval),
      ALMANAC_KEY("shards", "zone-label", shards.zone_label),
      ALMANAC_KEY("shards", "concurrent-shards", shards.concurrent_shards),
      ALMANAC_KEY("shards", "merge-read-rate", shards.merge_read_rate),
      ALMANAC_KEY("shards", "merge-write-rate", shards.merge_write_rate),
      ALMANAC_KEY("shards", "capacity-percent", shards.capacity_percent),
      ALMANAC_KEY("shards", "verify-interval", shards.verify_interval),
      ALMANAC_KEY("shards", "verify-rate", shards.verify_rate),
      ALMANAC_KEY("shards", "auto-repair", shards.auto_repair),
      ALMANAC_KEY("shards", "auto-recompute", shards.auto_recompute),
      ALMANAC_KEY("shards", "auto-refill", shards.auto_refill),
      ALMANAC_KEY("shards", "expect-gateways", shards.expect_gateways),
      ALMANAC_KEY("shards", "node-statistics", shards.node_statistics),
      ALMANAC_KEY("shards", "debug-user", shards.debug_user),
      ALMANAC_SECRET("shards", "debug-password", shards.debug_password),
      ALMANAC_KEY("logging", "format", logging.format),
      ALMANAC_KEY("logging", "level", logging.level),
      ALMANAC_KEY("logging", "suppress-logo", logging.suppress_logo),
      ALMANAC_KEY("tls", "ciphers", tls.ciphers),
      ALMANAC_KEY("tls", "min-version", tls.min_version),
      ALMANAC_KEY("tls", "max-version", tls.max_version),
  };
}

#undef ALMANAC_KEY
#undef ALMANAC_SECRET

}  // namespace

const std::vector<ConfigKey>& ConfigKeys() {
  static const std::vector<ConfigKey> keys = MakeKeys();
  return keys;
}

bool IsDataNodeKey(std::string_view section, std::string_view name) {
  return section == "meta" &&
         (name == "meta-tls-enabled" || name == "meta-insecure-tls" ||
          name == "meta-auth-enabled" || name == "meta-internal-shared-secret");
}

}  // namespace almanac::server
