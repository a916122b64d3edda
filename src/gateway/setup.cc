// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/setup.h"

#include <algorithm>
#include <sstream>
#include <utility>

#include "base/os/loopback.h"
#include "http/url.h"

namespace almanac::gateway {
namespace {

constexpr std::uint16_t kDefaultGatewayPort = 8087;

Result<HostPort> ParseFixedAddress(const std::string& text) {
  Result<HostPort> address = ParseHostPort(text);
  if (address && address->port != 0) return address;
  return Fail(ErrorCode::kInvalid, "expected HOST:PORT or :PORT, with a port from 1 to 65535");
}

/// Binds each address once, so that a mistake shows now and not when the node starts.
Result<std::vector<HostPort>> FindListenAddresses(const std::string& list) {
  std::vector<HostPort> addresses;
  std::vector<UniqueFd> bound;
  const auto add = [&](const HostPort& wanted) {
    return ListenForAskers(wanted)
        .and_then(
            [&](UniqueFd fd) { return LocalAddress(bound.emplace_back(std::move(fd)).get()); })
        .and_then([](const SocketAddress& local) { return ParseHostPort(local.ToString()); })
        .transform([&](const HostPort& numeric) { addresses.push_back(numeric); });
  };
  std::istringstream texts(list.empty() ? "127.0.0.1:" + std::to_string(kDefaultGatewayPort)
                                        : list);
  for (std::string text; std::getline(texts, text, ',');) {
    const Status added = ParseFixedAddress(text).and_then(add);
    if (!added) return std::unexpected(added.error());
  }
  if (list.empty()) static_cast<void>(add({"::1", kDefaultGatewayPort}));  // IPv6 may be off.
  return addresses;
}

bool BindsAllAddresses(const HostPort& address) {
  return address.host.empty() || address.host == "0.0.0.0" || address.host == "::";
}

/// Of a name's addresses, a data node binds the first one of IPv4.
Result<SocketAddress> FindNodeAddress(HostPort address) {
  if (BindsAllAddresses(address)) address.host = "127.0.0.1";
  return Resolve(address).transform([](const std::vector<SocketAddress>& found) {
    const auto first = std::ranges::find(found, AF_INET, &SocketAddress::family);
    return first == found.end() ? found.at(0) : *first;
  });
}

}  // namespace

Result<GatewayOptions> PrepareGateway(server::NodeConfig config, const std::string& listen,
                                      const std::string& node, const Clock& clock) {
  GatewayOptions options{std::move(config)};
  const server::NodeConfig& its = options.config;
  const auto address =
      ParseFixedAddress(node.empty() ? its.bind_address : node).and_then(FindNodeAddress);
  if (!address) return Annotate(address.error(), node.empty() ? "bind-address" : "-node");
  options.node.address = *address;
  auto addresses = FindListenAddresses(listen);
  if (!addresses) return Annotate(addresses.error(), "-listen");
  options.listen = std::move(*addresses);
  const HostPort target = ParseHostPort(address->ToString()).value_or(HostPort());
  if (std::ranges::contains(options.listen, target)) {
    return Fail(ErrorCode::kInvalid, "the gateway and the node cannot both listen on " +
                                         address->ToString() + "; change -listen or -node");
  }
  if (!its.uses_tls) return options;
  // A node offers all ciphers of TLS 1.3, so it works even if its list has only retired ones.
  tls::Policy policy = its.tls_policy;
  policy.ciphers.insert(policy.ciphers.end(), {"TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384",
                                               "TLS_CHACHA20_POLY1305_SHA256"});
  auto server = tls::ServerContext::Load({its.certificate, its.private_key, policy}, clock);
  if (!server) return Annotate(server.error(), "[coordinator]");
  options.tls = std::move(*server);
  // No other host can come between the two ends of a loopback connection.
  auto client = tls::ClientContext::Load({its.insecure_tls || IsLoopbackHost(target.host), ""});
  if (!client) return std::unexpected(client.error());
  options.node.tls = std::move(*client);
  options.node.prefers_tls_1_2 = IsLoopbackHost(target.host) && its.tls_policy.ciphers.empty() &&
                                 !its.tls_policy.min_version.ends_with("1.3");
  options.node.name = ParseHostPort(its.TcpAddress()).value_or(target).host;
  return options;
}

Result<std::vector<std::string>> ParseServerList(const std::string& list) {
  std::vector<std::string> servers;
  std::istringstream texts(list);
  for (std::string text; std::getline(texts, text, ',');) {
    const std::string& server = servers.emplace_back(http::TrimSpace(text));
    if (!http::ParseHostPort(server) || !ParseFixedAddress(server)) {
      return Fail(ErrorCode::kInvalid,
                  "expected HOST:PORT for each server, as in meta1:8091,meta2:8091");
    }
  }
  return servers;
}

Result<std::string> ResolveBindAddress(const server::NodeConfig& config) {
  const Result<HostPort> address = ParseFixedAddress(config.bind_address);
  if (address && BindsAllAddresses(*address)) return ":" + std::to_string(address->port);
  const Result<SocketAddress> found = address.and_then(FindNodeAddress);
  if (!found) return Annotate(found.error(), "bind-address");
  return found->ToString();
}

}  // namespace almanac::gateway
