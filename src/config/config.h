// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The server's configuration: plain values, one table of keys, and where they come from (defaults,
// file, environment).
//
// Layer: server/config. Source: the keys, defaults and texts of the reference's server, and our own
// keys.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/clock.h"
#include "base/error.h"
#include "tls/settings.h"

namespace almanac::server {

struct MetaConfig {
  std::string dir;
  std::string bind_address = ":8089";
  std::string http_bind_address = ":8091";
  bool retention_autocreate = true;
  bool logging_enabled = true;
  bool auth_enabled = false;
  bool ldap_allowed = false;
  bool https_enabled = false;
  std::string https_certificate;
  std::string https_private_key;
  bool https_insecure_tls = false;
  bool data_use_tls = false;
  bool data_insecure_tls = false;
  Duration gossip_frequency = std::chrono::seconds(5);
  Duration announcement_expiration = std::chrono::seconds(30);
  Duration election_timeout = std::chrono::seconds(1);
  Duration heartbeat_timeout = std::chrono::seconds(1);
  Duration leader_lease_timeout = std::chrono::milliseconds(500);
  Duration commit_timeout = std::chrono::milliseconds(50);
  Duration consensus_timeout = std::chrono::seconds(30);
  bool cluster_tracing = false;
  bool pprof_enabled = true;
  Duration lease_duration = std::chrono::minutes(1);
  std::string shared_secret;
  std::string internal_shared_secret;
  // Ours.
  std::vector<std::string> join;
  std::uint64_t bootstrap_delay_elections = 3;
  std::string https_ca_certificate;
  std::uint64_t snapshot_log_bytes = 16 * 1024 * 1024;
  Duration idle_poll_time = std::chrono::microseconds(500);  ///< Accepted; has no effect.
  std::string raft_shared_secret;
  bool allow_insecure = false;
  std::string new_user_rights = "none";  ///< "admin" or "none".
  std::vector<std::string> previous_shared_secrets;
  std::vector<std::string> allowed_hosts;
  bool tie_breaker = false;
};

struct AdminConfig {
  bool enabled = true;
  std::string bind_address;
};

struct ShardsConfig {
  Duration move_grace = std::chrono::minutes(1);
  Duration heal_after = Duration::zero();              ///< Zero: never.
  Duration sweep_interval = std::chrono::minutes(10);  ///< Zero: never.
  std::string zone_label;
  std::uint64_t concurrent_shards = 64;
  std::uint64_t merge_read_rate = 0;         ///< Bytes per second; zero is unlimited.
  std::uint64_t merge_write_rate = 100'000;  ///< Values per second; zero is unlimited.
  std::uint64_t capacity_percent = 85;       ///< Of a node's declared capacity that plans may fill.
  /// How often the replicas of a shard that takes writes are compared. Nothing ("auto"): only on
  /// evidence of a loss. Zero: no verification.
  std::optional<Duration> verify_interval;
  std::uint64_t verify_rate = 16 * 1024 * 1024;  ///< Bytes per second; zero is unlimited.
  /// Nothing ("auto"): only the gaps that failures leave are filled. True: verification's findings
  /// are repaired too.
  std::optional<bool> auto_repair;
  bool auto_recompute = true;
  bool auto_refill = true;
  bool expect_gateways = true;  ///< Otherwise a data node without a gateway gets only a note.
  /// Whether the leader reads /debug/vars periodically: on, off, or auto, which follows
  /// verification.
  std::string node_statistics = "auto";
  std::string debug_user;
  std::string debug_password;

  [[nodiscard]] bool verifies() const { return verify_interval != Duration::zero(); }
};

struct LoggingConfig {
  std::string format = "auto";
  std::string level = "info";
  bool suppress_logo = false;
};

struct TlsConfig {
  std::vector<std::string> ciphers;
  std::string min_version;
  std::string max_version;
};

struct Config {
  bool reporting_disabled = false;
  std::string bind_address;
  std::string hostname;
  MetaConfig meta;
  AdminConfig admin;
  ShardsConfig shards;
  LoggingConfig logging;
  TlsConfig tls;

  [[nodiscard]] std::string AdvertisedHttpAddress() const;
  [[nodiscard]] std::string AdvertisedRaftAddress() const;
  /// Hosts by which others call this server: `hostname`, its listeners' and `allowed-hosts`.
  [[nodiscard]] std::vector<std::string> Names() const;
  /// The raft listener's address: [meta] bind-address, or the top-level one if that is empty.
  [[nodiscard]] const std::string& RaftBindAddress() const;
  /// The admin service's: [admin] bind-address, or port 8084 of the loopback host of
  /// http-bind-address, or of 127.0.0.1 where that is no loopback host (contracts 21).
  [[nodiscard]] std::string AdminBindAddress() const;
  /// What peers prove to each other: derived from the internal secret where it is not set
  /// (contracts 26); empty without either.
  [[nodiscard]] std::string RaftSecret() const;
  /// [tls], for our listeners.
  [[nodiscard]] tls::Policy TlsPolicy() const {
    return {tls.min_version, tls.max_version, tls.ciphers};
  }
};

/// One key of the configuration: where it stands, and how text reaches the value.
struct ConfigKey {
  using Target =
      std::variant<bool*, std::string*, Duration*, std::uint64_t*, std::vector<std::string>*,
                   std::optional<Duration>*, std::optional<bool>*>;
  std::string_view section;  ///< Empty at the top level.
  std::string_view name;
  std::function<Target(Config&)> target;
  /// Holds a credential: never logged; printed by `config -show-secrets` only.
  bool is_secret = false;
};

/// Every key, in the order in which they are printed. The one place to add one.
[[nodiscard]] const std::vector<ConfigKey>& ConfigKeys();

/// Keys that only a data node reads; accepted here without a warning.
[[nodiscard]] bool IsDataNodeKey(std::string_view section, std::string_view name);

/// Sets one key from text, as an environment variable gives it. kInvalid with the reason.
[[nodiscard]] Status SetFromText(const ConfigKey& key, Config* config, std::string_view text);

/// Warnings that the caller logs once logging is set up ("unknown key ... in line 7").
using Warnings = std::vector<std::string>;

/// Applies TOML text over `config`. Unknown keys, and values that a default replaces, are warnings
/// that name the line; wrong types and values that can't work are errors that do. UTF-8 and UTF-16
/// byte-order marks are honoured.
[[nodiscard]] Status ApplyToml(std::string_view text, Config* config, Warnings* warnings);
/// The same for somebody who wants to know all that is wrong at once: unknown keys and wrong
/// values. What is right is applied. kInvalid where it is no TOML.
[[nodiscard]] Result<Warnings> FindTomlProblems(std::string_view text, Config* config);

/// Reads one environment variable; nothing if it is unset.
using Environment = std::function<std::optional<std::string>(const std::string& name)>;
/// Applies INFLUXDB_<SECTION>_<KEY> variables; empty values are ignored. Values that a default
/// replaces are warnings.
[[nodiscard]] Status ApplyEnvironment(const Environment& environment, Config* config,
                                      Warnings* warnings);
/// The variable that overrides `key`.
[[nodiscard]] std::string EnvironmentName(const ConfigKey& key);

/// Everything that can be known to be wrong before anything is opened.
[[nodiscard]] Status Validate(const Config& config);

/// Listeners that other machines can reach without what must protect them, one sentence each: TLS
/// and authentication for HTTP, TLS and a secret for Raft (contracts 33). Loopback addresses need
/// nothing.
[[nodiscard]] Warnings FindExposures(const Config& config);
/// kPrecondition with the first of these unless allow-insecure says that all of them are wanted.
[[nodiscard]] Status CheckExposure(const Config& config);

enum class Secrets : bool { kHidden, kShown };
/// Stands for a hidden secret. It is no valid TOML, so that it can never become a server's secret.
inline constexpr std::string_view kHiddenSecret = "@HIDDEN@";
/// The effective configuration as TOML: what `influxd-meta config` prints.
[[nodiscard]] std::string PrintToml(const Config& config, Secrets secrets = Secrets::kHidden);

/// host:port that others can use: an empty host, 0.0.0.0 or :: is replaced by `hostname` (or
/// localhost).
[[nodiscard]] std::string AdvertisedAddress(std::string_view bind_address,
                                            std::string_view hostname);
/// The same address with its port replaced (a port 0 that was assigned).
[[nodiscard]] std::string WithPort(std::string_view address, unsigned port);

}  // namespace almanac::server
