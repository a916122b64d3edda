// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/setup.h"

#include <algorithm>
#include <array>
#include <optional>
#include <sstream>
#include <utility>

#include "base/numbers.h"
#include "base/os/loopback.h"
#include "http/url.h"

namespace almanac::gateway {
namespace {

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
  std::istringstream texts(list);
  for (std::string text; std::getline(texts, text, ',');) {
    const bool is_bare_port = ParseUnsigned(text).has_value();
    const Status added = ParseFixedAddress(is_bare_port ? "127.0.0.1:" + text : text).and_then(add);
    if (!added) return std::unexpected(added.error());
    if (is_bare_port) static_cast<void>(add({"::1", addresses.back().port}));  // IPv6 may be off.
  }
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

/// One of the node's two ports, as its configuration and the flags describe it.
struct PortSettings {
  std::string flag_prefix;
  std::string section;
  std::string listen;
  std::string node;
  std::string bind_address;
  std::optional<tls::ServerSettings> tls;
};

/// `out` has the members `listen`, `node` and `tls`.
template <typename Options>
Status PreparePort(const server::NodeConfig& its, PortSettings port, const Clock& clock,
                   Options* out) {
  const std::string node_flag = port.flag_prefix + "node";
  const std::string listen_flag = port.flag_prefix + "listen";
  const auto address = ParseFixedAddress(port.node.empty() ? port.bind_address : port.node)
                           .and_then(FindNodeAddress);
  if (!address) return Annotate(address.error(), port.node.empty() ? "bind-address" : node_flag);
  out->node.address = *address;
  auto addresses = FindListenAddresses(port.listen);
  if (!addresses) return Annotate(addresses.error(), listen_flag);
  out->listen = std::move(*addresses);
  const HostPort target = ParseHostPort(address->ToString()).value_or(HostPort());
  const bool is_local = IsLoopbackHost(target.host);
  if (std::ranges::any_of(out->listen, [&](const HostPort& own) {
        return own == target || (own.port == target.port && is_local && BindsAllAddresses(own));
      })) {
    return Fail(ErrorCode::kInvalid, "the gateway and the node cannot both listen on " +
                                         address->ToString() + "; change " + listen_flag + " or " +
                                         node_flag);
  }
  if (!port.tls) return {};
  // A node offers all ciphers of TLS 1.3, so it works even if its list has only retired ones.
  port.tls->policy.ciphers.append_range(std::array{
      "TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256"});
  auto server = tls::ServerContext::Load(*port.tls, clock);
  if (!server) return Annotate(server.error(), port.section);
  out->tls = std::move(*server);
  // No other host can come between the two ends of a loopback connection.
  auto client = tls::ClientContext::Load({its.insecure_tls || is_local, ""});
  if (!client) return std::unexpected(client.error());
  out->node.tls = std::move(*client);
  out->node.prefers_tls_1_2 =
      is_local && its.tls_policy.ciphers.empty() && !its.tls_policy.min_version.ends_with("1.3");
  out->node.name = ParseHostPort(its.TcpAddress()).value_or(target).host;
  return {};
}

Status PrepareClientPort(const AddressFlags& flags, const Clock& clock, GatewayOptions* options) {
  const server::NodeConfig& its = options->config;
  if (flags.http_listen.empty()) return {};
  // A node that binds the clients' own address is guarded only by a redirect.
  const bool can_guard = !flags.http_node.empty() || !flags.guard_file.empty();
  const bool is_closed = !its.http_enabled || (can_guard && !its.has_unix_socket);
  options->guard = {is_closed ? wire::ClientPort::kGuarded : wire::ClientPort::kServed,
                    its.http_enabled ? flags.guard_file : ""};
  if (!its.http_enabled) return {};
  PortSettings port{"-http-", "[http]", flags.http_listen, flags.http_node, its.http_bind_address,
                    {}};
  if (its.http_tls) port.tls = {its.http_certificate, its.http_private_key, its.tls_policy};
  ClientPortOptions& clients = options->clients;
  if (const Status prepared = PreparePort(its, port, clock, &clients); !prepared) return prepared;
  if (its.uses_tls) {
    // A ping carries no secret.
    const auto context = tls::ClientContext::Load({.insecure = true, .ca_file = ""});
    if (!context) return std::unexpected(context.error());
    clients.to_tcp_ports = *context;
  }
  if (!its.http_tls) return {};
  // A query carries its user's password, so no setting turns this verification off. Nodes can
  // share one self-signed certificate.
  return tls::ClientContext::Load({.ca_file = its.http_certificate}).transform([&](auto context) {
    clients.to_gateways = std::move(context);
  });
}

}  // namespace

Result<GatewayOptions> PrepareGateway(server::NodeConfig config, const AddressFlags& flags,
                                      const Clock& clock) {
  GatewayOptions options;
  options.config = std::move(config);
  const server::NodeConfig& its = options.config;
  PortSettings port{
      "-",        "[coordinator]",  flags.listen.empty() ? AddressFlags().listen : flags.listen,
      flags.node, its.bind_address, {}};
  if (its.uses_tls) port.tls = {its.certificate, its.private_key, its.tls_policy};
  Status prepared = PreparePort(its, port, clock, &options);
  if (prepared) prepared = PrepareClientPort(flags, clock, &options);
  if (!prepared) return std::unexpected(prepared.error());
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

Result<std::string> ResolveBindAddress(const std::string& bind_address) {
  const Result<HostPort> address = ParseFixedAddress(bind_address);
  if (address && BindsAllAddresses(*address)) return ":" + std::to_string(address->port);
  const Result<SocketAddress> found = address.and_then(FindNodeAddress);
  if (!found) return Annotate(found.error(), "bind-address");
  return found->ToString();
}

}  // namespace almanac::gateway
