// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "config/node_config.h"

#include <algorithm>
#include <cctype>
#include <sstream>
#include <utility>
#include <vector>

#include "base/go/go_bool.h"
#include "base/go/go_duration.h"
#include "base/os/socket.h"
#include "base/text/ascii.h"
#include "config/node_toml.h"

namespace almanac::server {
namespace {

class NodeConfigReader {
 public:
  NodeConfigReader(const std::vector<NodeSetting>& file,
                   const std::function<std::string(const char*)>& variable)
      : file_(file), variable_(variable) {}

  template <typename Value>
  void Read(const std::string& section, const std::string& key, Value* out) {
    // A data node ignores the case of names, and merges the sections that differ only in that.
    const auto found = std::find_if(file_.rbegin(), file_.rend(), [&](const NodeSetting& each) {
      return EqualsIgnoreCase(each.section, section) && EqualsIgnoreCase(each.key, key);
    });
    if (found != file_.rend() && !Take(found->value, out)) {
      status_ = Fail(ErrorCode::kInvalid,
                     (section.empty() ? "" : "[" + section + "] ") + key + " has the wrong type");
    }
    std::string name = "INFLUXDB_" + (section.empty() ? "" : section + "_") + key;
    for (char& c : name) c = c == '-' ? '_' : static_cast<char>(std::toupper(c));
    const std::string text = variable_(name.c_str());
    if (!text.empty() && !Parse(text, out)) {
      status_ = Fail(ErrorCode::kInvalid, name + " must be true or false");
    }
  }

  [[nodiscard]] const Status& status() const { return status_; }

 private:
  template <typename Value>
  static bool Take(const NodeSetting::Value& value, Value* out) {
    const auto* typed = std::get_if<Value>(&value);
    if (typed != nullptr) *out = *typed;
    return typed != nullptr;
  }

  static bool Parse(const std::string& text, std::string* out) {
    *out = text;
    return true;
  }
  static bool Parse(const std::string& text, NodeSetting::Number* out) {
    out->text = text;
    return true;
  }
  static bool Parse(const std::string& text, bool* out) {
    *out = ParseGoBool(text).value_or(false);
    return ParseGoBool(text).has_value();
  }
  static bool Parse(const std::string& text, std::vector<std::string>* out) {
    out->clear();
    std::istringstream list(text);
    for (std::string each; std::getline(list, each, ',');) out->push_back(each);
    return true;
  }

  const std::vector<NodeSetting>& file_;
  const std::function<std::string(const char*)>& variable_;
  Status status_;
};

}  // namespace

std::string NodeConfig::TcpAddress() const {
  const HostPort bound = ParseHostPort(bind_address).value_or(HostPort());
  if (!bound.host.empty() && bound.host != "0.0.0.0" && bound.host != "::") return bind_address;
  const std::string host = hostname.empty() ? "localhost" : hostname;
  return (!host.contains(':') ? host : "[" + host + "]") + ":" + std::to_string(bound.port);
}

bool NodeConfig::has_long_pool() const {
  const Duration time = ParseGoDuration(pool_idle_time).value_or(Duration::zero());
  return time <= Duration::zero() || time > std::chrono::seconds(2);  // With 0 they never expire.
}

std::vector<std::string> NodeConfig::FindLeaks() const {
  std::vector<std::string> leaks;
  if (http_auth && !prom_read_auth) {
    leaks.emplace_back(
        "every user can read every database through /api/v1/prom/read; set [http] "
        "prom-read-auth-enabled = true on the data node");
  }
  if (http_auth && !(pprof && pprof_auth)) {
    leaks.emplace_back(
        "/debug/vars needs no password, and shows those of subscriptions; set [http] pprof-enabled "
        "and pprof-auth-enabled to true on the data node, after debug-user on the meta servers");
  }
  if (http_auth && stores_statistics) {
    leaks.emplace_back(
        "every user can read the passwords of subscriptions from _internal; set [monitor] "
        "store-enabled = false on the data node");
  }
  if (http_auth && has_access_log) {
    leaks.emplace_back(
        "the node logs the passwords of CREATE USER and SET PASSWORD; set [http] log-enabled = "
        "false on the data node");
  }
  if (http_auth && has_unix_socket) {
    leaks.emplace_back(
        "users of the Unix socket can list the tags of every database; set [http] "
        "unix-socket-enabled = false on the data node");
  }
  return leaks;
}

Result<NodeConfig> ReadNodeConfig(std::string_view toml_text,
                                  const std::function<std::string(const char*)>& variable) {
  const auto file = ParseNodeToml(toml_text);
  if (!file) return std::unexpected(file.error());
  const std::string home = variable("HOME") + "/.influxdb/";
  NodeConfig config{.directories = {home + "data", home + "wal", home + "hh"},
                    .meta_dir = home + "meta"};
  NodeConfigReader reader(*file, variable);
  reader.Read("", "hostname", &config.hostname);
  reader.Read("", "bind-address", &config.bind_address);
  reader.Read("data", "dir", &config.directories[0]);
  reader.Read("data", "wal-dir", &config.directories[1]);
  reader.Read("hinted-handoff", "dir", &config.directories[2]);
  reader.Read("hinted-handoff", "enabled", &config.has_handoff);
  reader.Read("meta", "dir", &config.meta_dir);
  reader.Read("meta", "meta-tls-enabled", &config.meta_tls);
  reader.Read("meta", "meta-insecure-tls", &config.meta_insecure_tls);
  reader.Read("meta", "meta-auth-enabled", &config.meta_auth);
  reader.Read("meta", "meta-internal-shared-secret", &config.meta_secret);
  reader.Read("coordinator", "https-enabled", &config.uses_tls);
  reader.Read("coordinator", "https-insecure-tls", &config.insecure_tls);
  reader.Read("coordinator", "https-certificate", &config.certificate);
  reader.Read("coordinator", "https-private-key", &config.private_key);
  reader.Read("coordinator", "pool-max-idle-time", &config.pool_idle_time);
  NodeSetting::Number buckets;
  reader.Read("coordinator", "max-select-buckets", &buckets);
  config.limits_buckets = !buckets.text.starts_with('-') &&
                          buckets.text.find_first_of("123456789") != std::string::npos;
  reader.Read("http", "enabled", &config.http_enabled);
  reader.Read("http", "bind-address", &config.http_bind_address);
  reader.Read("http", "https-enabled", &config.http_tls);
  reader.Read("http", "https-certificate", &config.http_certificate);
  reader.Read("http", "https-private-key", &config.http_private_key);
  reader.Read("http", "unix-socket-enabled", &config.has_unix_socket);
  reader.Read("http", "log-enabled", &config.has_access_log);
  reader.Read("http", "flux-enabled", &config.flux);
  reader.Read("http", "auth-enabled", &config.http_auth);
  reader.Read("http", "prom-read-auth-enabled", &config.prom_read_auth);
  reader.Read("http", "pprof-enabled", &config.pprof);
  reader.Read("http", "pprof-auth-enabled", &config.pprof_auth);
  reader.Read("monitor", "store-enabled", &config.stores_statistics);
  reader.Read("tls", "min-version", &config.tls_policy.min_version);
  reader.Read("tls", "max-version", &config.tls_policy.max_version);
  reader.Read("tls", "ciphers", &config.tls_policy.ciphers);
  for (std::size_t at = 0; at < config.tls_policy.ciphers.size(); ++at) {
    const std::string name = variable(("INFLUXDB_TLS_CIPHERS_" + std::to_string(at)).c_str());
    if (!name.empty()) config.tls_policy.ciphers[at] = name;
  }
  if (!reader.status()) return std::unexpected(reader.status().error());
  if (!ParseHostPort(config.bind_address)) {
    return Fail(ErrorCode::kInvalid, "bind-address must be HOST:PORT or :PORT");
  }
  return config;
}

}  // namespace almanac::server
