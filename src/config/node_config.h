// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The keys of a data node's configuration that its gateway needs.
//
// Layer: config. Pure.
#pragma once

#include <array>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"
#include "tls/settings.h"

namespace almanac::server {

struct NodeConfig {
  std::string hostname{};
  std::string bind_address = ":8088";

  /// Of the shards, the write-ahead logs and the handoff queues.
  std::array<std::string, 3> directories{};
  bool has_handoff = true;

  std::string meta_dir{};
  bool meta_tls = false;
  bool meta_insecure_tls = false;
  bool meta_auth = false;
  std::string meta_secret{};

  // Of the TCP port.
  bool uses_tls = false;
  bool insecure_tls = false;
  std::string certificate{};
  std::string private_key{};
  tls::Policy tls_policy{};

  std::string pool_idle_time = "1m";
  /// max-select-buckets is set. With it, a query without a lower time bound can return nothing.
  bool limits_buckets = false;

  // Of the HTTP port.
  bool http_enabled = true;
  std::string http_bind_address = ":8086";
  bool http_tls = false;
  std::string http_certificate = "/etc/ssl/influxdb.pem";
  std::string http_private_key{};
  bool has_unix_socket = false;
  bool has_access_log = true;
  bool flux = false;
  bool http_auth = false;
  bool prom_read_auth = false;
  bool pprof = true;
  bool pprof_auth = false;

  bool stores_statistics = true;  ///< In the database `_internal`.

  /// The node's TCP address in the metadata.
  [[nodiscard]] std::string TcpAddress() const;
  /// Whether the node keeps idle connections to other nodes for more than two seconds. Each one
  /// that outlasts the restart of a gateway can give a silently empty result.
  [[nodiscard]] bool has_long_pool() const;
  /// One sentence for each setting by which a caller gets more than it was granted.
  [[nodiscard]] std::vector<std::string> FindLeaks() const;
};

/// Reads `toml_text` as a data node does, and ignores all other keys. The variables INFLUXDB_*
/// override it; `variable` returns an empty text for one that is not set. An error names the key,
/// but never its value.
[[nodiscard]] Result<NodeConfig> ReadNodeConfig(
    std::string_view toml_text, const std::function<std::string(const char*)>& variable);

}  // namespace almanac::server
