// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "config/value_rules.h"

#include <algorithm>
#include <utility>

#include <arpa/inet.h>

#include "base/go/go_duration.h"
#include "base/numbers.h"
#include "base/text/ascii.h"

namespace almanac::server {
namespace {

bool IsOneOf(char c, std::string_view others) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
         others.find(c) != std::string_view::npos;
}

bool IsIpv6(std::string_view text) {
  in6_addr parsed{};
  return ::inet_pton(AF_INET6, std::string(text).c_str(), &parsed) == 1;
}

/// A name, an IPv4 address, or an IPv6 address in brackets: what can stand before ":port".
bool IsHost(std::string_view text) {
  if (text.starts_with('[') && text.ends_with(']')) return IsIpv6(text.substr(1, text.size() - 2));
  return !text.empty() && std::ranges::all_of(text, [](char c) { return IsOneOf(c, "-_."); });
}

bool IsPort(std::string_view text) {
  const auto port = ParseUnsigned(text);
  return port && *port <= 65535;
}

bool IsHostPort(std::string_view text) {
  const std::size_t colon = text.rfind(':');
  if (colon == std::string_view::npos || !IsHost(text.substr(0, colon))) return false;
  const std::string_view port = text.substr(colon + 1);
  return port.size() <= 5 && IsPort(port);
}

std::string InQuotes(std::string_view text) { return "\"" + std::string(text) + "\""; }

std::optional<ValueProblem> CheckWord(std::string_view value, std::string_view fallback,
                                      std::initializer_list<std::string_view> words) {
  if (value.empty() || std::ranges::find(words, value) != words.end()) return std::nullopt;
  std::string all;
  for (const std::string_view word : words) all += (all.empty() ? "" : ", ") + InQuotes(word);
  return ValueProblem{
      InQuotes(value) + " is not one of " + all + "; " + InQuotes(fallback) + " is used instead",
      true};
}

struct Listener {
  std::string_view key;
  std::string host;
  std::string port;
};

Listener ListenerOf(std::string_view key, const std::string& address) {
  const std::size_t colon = address.rfind(':');
  if (colon == std::string::npos) return {key, address, ""};
  std::string host = address.substr(0, colon);
  if (host == "0.0.0.0" || host == "[::]" || host == "::") host = "";
  if (host == "localhost") host = "127.0.0.1";
  return {key, std::move(host), address.substr(colon + 1)};
}

/// Port 0 is another one each time.
bool Collide(const Listener& a, const Listener& b) {
  if (a.port != b.port || a.port.empty() || a.port == "0") return false;
  return a.host == b.host || a.host.empty() || b.host.empty();
}

}  // namespace

void UseCommonSpelling(const ConfigKey& key, Config* config) {
  if (key.section != "logging" || key.name != "level") return;
  std::string& level = config->logging.level;
  for (const std::string_view word : {"debug", "info", "warn", "error"}) {
    if (EqualsIgnoreCase(level, word)) level = word;
  }
  // Of what is worse than an error there is nothing in our logs.
  for (const std::string_view word : {"dpanic", "panic", "fatal"}) {
    if (EqualsIgnoreCase(level, word)) level = "error";
  }
}

std::optional<ValueProblem> FindValueProblem(std::string_view section, std::string_view name,
                                             const Config& config) {
  if (section.empty() && name == "hostname") {
    if (config.hostname.empty() || IsHost(config.hostname) || IsIpv6(config.hostname)) {
      return std::nullopt;
    }
    return ValueProblem{InQuotes(config.hostname) +
                        " is not a host; write a name or an address without scheme and port, such "
                        "as \"meta1\" or \"fd00::1\""};
  }
  if (section == "meta" && name == "join") {
    const auto wrong = std::ranges::find_if_not(config.meta.join, IsHostPort);
    if (wrong == config.meta.join.end()) return std::nullopt;
    return ValueProblem{InQuotes(*wrong) + " is not host:port; write it as \"meta1:8091\""};
  }
  if (section == "meta" && name == "new-user-rights") {
    const std::string& rights = config.meta.new_user_rights;
    if (rights == "admin" || rights == "none") return std::nullopt;
    return ValueProblem{InQuotes(rights) + R"( is not one of "admin", "none")"};
  }
  if (section == "shards" && name == "node-statistics") {
    const std::string& choice = config.shards.node_statistics;
    if (choice == "auto" || choice == "on" || choice == "off") return std::nullopt;
    return ValueProblem{InQuotes(choice) + R"( is not one of "auto", "on", "off")"};
  }
  if (section == "meta" && name == "previous-shared-secrets" &&
      std::ranges::any_of(config.meta.previous_shared_secrets, &std::string::empty)) {
    return ValueProblem{"has an empty item, which would admit peers without a secret; remove it"};
  }
  for (const auto& [key, address] : {std::pair("http-bind-address", &config.meta.http_bind_address),
                                     std::pair("bind-address", &config.meta.bind_address)}) {
    const std::size_t colon = address->rfind(':');
    if (section != "meta" || name != key || colon == std::string::npos) continue;
    if (!IsPort(std::string_view(*address).substr(colon + 1)))
      return ValueProblem{InQuotes(*address) + " has no port from 0 to 65535"};
  }
  if (section == "logging" && name == "level") {
    return CheckWord(config.logging.level, "info", {"debug", "info", "warn", "error"});
  }
  if (section == "logging" && name == "format") {
    return CheckWord(config.logging.format, "auto", {"auto", "logfmt", "json"});
  }
  return std::nullopt;
}

std::string FindSharedPort(const Config& config) {
  std::vector<Listener> listeners = {
      ListenerOf("[meta] http-bind-address", config.meta.http_bind_address),
      ListenerOf("[meta] bind-address", config.RaftBindAddress())};
  if (config.admin.enabled && !config.admin.bind_address.empty()) {
    listeners.push_back(ListenerOf("[admin] bind-address", config.admin.bind_address));
  }
  for (std::size_t i = 0; i < listeners.size(); ++i) {
    for (std::size_t j = i + 1; j < listeners.size(); ++j) {
      if (!Collide(listeners[i], listeners[j])) continue;
      return std::string(listeners[i].key) + " and " + std::string(listeners[j].key) +
             " both have port " + listeners[i].port + "; give each a different port";
    }
  }
  return "";
}

}  // namespace almanac::server
