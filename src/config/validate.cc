// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// What can be known to be wrong before anything is opened, and the addresses that others are told.
#include <tuple>
#include <utility>

#include "base/go/go_duration.h"
#include "config/config.h"
#include "config/value_rules.h"

namespace almanac::server {
namespace {

using std::chrono::milliseconds;

Status AtLeast(std::string_view what, Duration value, Duration minimum) {
  if (value >= minimum) return {};
  return Fail(ErrorCode::kInvalid, std::string(what) + " " + FormatGoDuration(value) +
                                       " is too low (minimum " + FormatGoDuration(minimum) + ")");
}

/// The rules of the reference's Raft library; its texts where it has some.
Status ValidateTiming(const MetaConfig& meta) {
  for (const auto& [what, value, minimum] :
       {std::tuple{"heartbeat-timeout", meta.heartbeat_timeout, milliseconds(5)},
        std::tuple{"election-timeout", meta.election_timeout, milliseconds(5)},
        std::tuple{"leader-lease-timeout", meta.leader_lease_timeout, milliseconds(5)},
        std::tuple{"commit-timeout", meta.commit_timeout, milliseconds(1)},
        std::tuple{"gossiping frequency", meta.gossip_frequency, milliseconds(250)},
        std::tuple{"lease-duration", meta.lease_duration, milliseconds(1)}}) {
    if (const Status ok = AtLeast(what, value, minimum); !ok) return ok;
  }
  if (meta.bootstrap_delay_elections > 1000) {
    return Fail(ErrorCode::kInvalid, "bootstrap-delay-elections is too high (maximum 1000)");
  }
  if (meta.leader_lease_timeout > meta.heartbeat_timeout) {
    return Fail(ErrorCode::kInvalid,
                "Leader lease timeout cannot be larger than heartbeat timeout");
  }
  if (meta.election_timeout < meta.heartbeat_timeout) {
    return Fail(ErrorCode::kInvalid,
                "Election timeout must be equal or greater than Heartbeat Timeout");
  }
  return {};
}

Status ValidateShards(const ShardsConfig& shards) {
  for (const auto& [what, value, minimum] :
       {std::tuple{"move-grace", shards.move_grace, milliseconds(1)},
        std::tuple{"heal-after", shards.heal_after, milliseconds(0)},
        std::tuple{"verify-interval", shards.verify_interval.value_or(Duration()), milliseconds(0)},
        std::tuple{"sweep-interval", shards.sweep_interval, milliseconds(0)}}) {
    if (const Status ok = AtLeast(what, value, minimum); !ok) return ok;
    if (value > std::chrono::hours(24 * 365)) {
      return Fail(ErrorCode::kInvalid, std::string(what) + " is too high (maximum 8760h)");
    }
  }
  if (shards.concurrent_shards < 1 || shards.concurrent_shards > 1000) {
    return Fail(ErrorCode::kInvalid, "concurrent-shards must be between 1 and 1000");
  }
  if (shards.capacity_percent < 1 || shards.capacity_percent > 100) {
    return Fail(ErrorCode::kInvalid, "capacity-percent must be between 1 and 100");
  }
  if (shards.auto_repair == true && !shards.verifies()) {
    return Fail(ErrorCode::kInvalid, "auto-repair needs verification; verify-interval is 0");
  }
  return {};
}

}  // namespace

Status Validate(const Config& config) {
  if (config.meta.dir.empty()) return Fail(ErrorCode::kInvalid, "Meta.Dir must be specified");
  if (const Status ok = ValidateTiming(config.meta); !ok) return ok;
  if (const Status ok = ValidateShards(config.shards); !ok) return ok;
  if (const Status ok = tls::CheckPolicy(config.TlsPolicy()); !ok) return ok;
  if (config.meta.auth_enabled && config.meta.internal_shared_secret.empty()) {
    return Fail(ErrorCode::kInvalid,
                "internal-shared-secret is blank and must be set in config when auth is enabled");
  }
  for (const std::string& address : {config.meta.http_bind_address, config.RaftBindAddress()}) {
    if (address.rfind(':') == std::string::npos) {
      return Fail(ErrorCode::kInvalid,
                  "address \"" + address + "\" has no port; write host:port or :port");
    }
  }
  if (std::string shared = FindSharedPort(config); !shared.empty()) {
    return Fail(ErrorCode::kInvalid, std::move(shared));
  }
  // A file has been told the line; what is left came from the environment or a flag.
  for (const ConfigKey& key : ConfigKeys()) {
    const auto problem = FindValueProblem(key.section, key.name, config);
    if (!problem || problem->has_way_out) continue;
    return Fail(ErrorCode::kInvalid, std::string(key.name) + " " + problem->text);
  }
  return {};
}

const std::string& Config::RaftBindAddress() const {
  return meta.bind_address.empty() ? bind_address : meta.bind_address;
}

std::string Config::AdvertisedHttpAddress() const {
  return AdvertisedAddress(meta.http_bind_address, hostname);
}
std::string Config::AdvertisedRaftAddress() const {
  return AdvertisedAddress(RaftBindAddress(), hostname);
}

std::vector<std::string> Config::Names() const {
  std::vector<std::string> names = meta.allowed_hosts;
  names.push_back(hostname);
  for (const std::string& address : {meta.http_bind_address, AdminBindAddress()}) {
    names.push_back(address.substr(0, address.rfind(':')));
  }
  return names;
}

std::string AdvertisedAddress(std::string_view bind_address, std::string_view hostname) {
  const std::size_t colon = bind_address.rfind(':');
  std::string_view host = bind_address.substr(0, colon == std::string_view::npos ? 0 : colon);
  const std::string_view port =
      colon == std::string_view::npos ? "" : bind_address.substr(colon + 1);
  if (host.empty() || host == "0.0.0.0" || host == "::" || host == "[::]") {
    host = hostname.empty() ? "localhost" : hostname;
  }
  const bool is_bare_ipv6 = host.find(':') != std::string_view::npos && !host.starts_with('[');
  return (is_bare_ipv6 ? "[" + std::string(host) + "]" : std::string(host)) + ":" +
         std::string(port);
}

std::string WithPort(std::string_view address, unsigned port) {
  return std::string(address.substr(0, address.rfind(':'))) + ":" + std::to_string(port);
}

}  // namespace almanac::server
