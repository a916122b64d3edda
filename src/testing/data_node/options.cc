// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/options.h"

#include <filesystem>
#include <utility>

#include <toml++/toml.h>

#include "base/go/go_duration.h"
#include "base/go/go_flags.h"

namespace almanac::testing {
namespace {

constexpr std::uint64_t kConfigBytesMax = 1024 * 1024;

std::string Text(const toml::table& table, std::string_view section, std::string_view key,
                 std::string otherwise) {
  const auto value = section.empty() ? table[key] : table[section][key];
  return value.value_or(std::move(otherwise));
}

bool Flag(const toml::table& table, std::string_view section, std::string_view key) {
  return table[section][key].value_or(false);
}

/// As a node advertises itself: the bind address, or the host name where that has no host.
std::string Advertised(const std::string& bind, const std::string& hostname) {
  return bind.starts_with(':') ? hostname + bind : bind;
}

Status ApplyConfig(const toml::table& table, LiveDataNodeSettings* live) {
  const std::string hostname = Text(table, "", "hostname", "localhost");
  live->tcp_bind = Text(table, "", "bind-address", ":8088");
  live->http_bind = Text(table, "http", "bind-address", ":8086");
  DataNodeSettings& node = live->node;
  node.tcp_address = Advertised(live->tcp_bind, hostname);
  node.http_address = Advertised(live->http_bind, hostname);
  node.meta_directory = Text(table, "meta", "dir", "");
  node.data_directory = Text(table, "data", "dir", "");
  node.wal_directory = Text(table, "data", "wal-dir", "");
  // A gateway looks for the queues there. The fake keeps its own in another file.
  std::error_code ignored;
  std::filesystem::create_directories(Text(table, "hinted-handoff", "dir", ""), ignored);
  node.has_persistent_index = Text(table, "data", "index-version", "") == "tsi1";
  node.meta_scheme = Flag(table, "meta", "meta-tls-enabled") ? "https" : "http";
  live->trusts_anybody =
      Flag(table, "meta", "meta-insecure-tls") || Flag(table, "coordinator", "https-insecure-tls");
  if (Flag(table, "meta", "meta-auth-enabled")) {
    node.internal_secret = Text(table, "meta", "meta-internal-shared-secret", "");
  }
  node.stores_monitoring = table["monitor"]["store-enabled"].value_or(true);
  if (Flag(table, "coordinator", "https-enabled")) {
    live->tls_certificate = Text(table, "coordinator", "https-certificate", "");
    live->tls_key = Text(table, "coordinator", "https-private-key", "");
  }
  const auto frequency = ParseGoDuration(Text(table, "", "gossip-frequency", "3s"));
  if (!frequency) return std::unexpected(frequency.error());
  node.announce_interval = *frequency;
  const auto interval = ParseGoDuration(Text(table, "continuous_queries", "run-interval", "1s"));
  if (!interval) return std::unexpected(interval.error());
  node.continuous_query_interval = *interval;
  const auto retry = ParseGoDuration(Text(table, "hinted-handoff", "retry-interval", "1s"));
  if (!retry) return std::unexpected(retry.error());
  node.handoff_interval = *retry;
  node.handoff_bytes_per_attempt =
      table["hinted-handoff"]["retry-rate-limit"].value_or(node.handoff_bytes_per_attempt);
  node.handoff_volume_bytes =
      table["fake"]["handoff-volume-bytes"].value_or(node.handoff_volume_bytes);
  if (Flag(table, "fake", "keeps-delivered-queues") || node.handoff_bytes_per_attempt > 0) {
    const auto purge = ParseGoDuration(Text(table, "hinted-handoff", "purge-interval", "1m"));
    if (!purge) return std::unexpected(purge.error());
    node.handoff_purge_interval = *purge;
  }
  node.has_handoff = table["hinted-handoff"]["enabled"].value_or(true);
  node.handoff_bytes_max = table["hinted-handoff"]["max-size"].value_or(node.handoff_bytes_max);
  node.hangs_in_deletes = Flag(table, "fake", "hangs-in-deletes");
  node.guards_debug_vars = Flag(table, "http", "pprof-auth-enabled");
  node.requires_authentication = Flag(table, "http", "auth-enabled");
  return {};
}

Status ReadConfig(FileSystem& files, const std::string& path, LiveDataNodeSettings* live) {
  const auto text = ReadFile(files, path, kConfigBytesMax);
  if (!text) return std::unexpected(text.error());
  try {
    return ApplyConfig(toml::parse(*text), live);
  } catch (const toml::parse_error& e) {
    return Fail(ErrorCode::kInvalid, path + ": " + std::string(e.description()));
  }
}

}  // namespace

Result<DataNodeOptions> ParseDataNodeOptions(const std::vector<std::string>& arguments,
                                             FileSystem& files) {
  DataNodeOptions options;
  LiveDataNodeSettings& live = options.live;
  std::string config;
  std::string directory;
  bool meta_https = false;
  GoFlags flags;
  flags.String("config", &config)
      .String("dir", &directory)
      .String("tcp", &live.node.tcp_address)
      .String("http", &live.node.http_address)
      .String("control", &options.control)
      .DurationValue("announce", &live.node.announce_interval)
      .DurationValue("retention", &live.node.retention_interval)
      .Bool("lease", &live.node.always_takes_leases)
      .Bool("monitor", &live.node.stores_monitoring)
      .String("certificate", &live.tls_certificate)
      .String("key", &live.tls_key)
      .Bool("meta-https", &meta_https)
      .Bool("insecure", &live.trusts_anybody)
      .String("ca", &live.ca_file)
      .String("secret", &live.node.internal_secret)
      .Bool("with-stdin", &options.ends_with_stdin);
  // Twice: a file that is named counts less than the flags beside it.
  for (int pass = 0; pass < 2; ++pass) {
    std::size_t at = 0;
    if (Status parsed = flags.Parse(arguments, &at); !parsed)
      return std::unexpected(parsed.error());
    if (at != arguments.size()) {
      return Fail(ErrorCode::kInvalid, "no such argument: " + arguments[at]);
    }
    if (pass > 0 || config.empty()) continue;
    if (Status read = ReadConfig(files, config, &live); !read) return std::unexpected(read.error());
  }
  if (!directory.empty()) {
    live.node.meta_directory = directory;
    live.node.data_directory = directory + "/data";
  }
  if (meta_https) live.node.meta_scheme = "https";
  if (live.node.meta_directory.empty() || live.node.data_directory.empty() ||
      live.node.tcp_address.empty() || live.node.http_address.empty()) {
    return Fail(ErrorCode::kInvalid, "-dir, -tcp and -http are needed, or -config");
  }
  return options;
}

}  // namespace almanac::testing
