// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "http/client/environment.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstddef>
#include <optional>
#include <sstream>
#include <string_view>

#include <arpa/inet.h>

#include "base/os/loopback.h"
#include "http/message.h"
#include "tls/authorities.h"

namespace almanac::http {
namespace {

/// Never destroyed: clients may connect while the process exits.
Proxies& ProcessProxies() {
  static auto& proxies = *new Proxies();
  return proxies;
}

struct IpAddress {
  std::array<unsigned char, 16> bytes{};
  unsigned bits = 0;
  friend bool operator==(const IpAddress&, const IpAddress&) = default;
};

std::optional<IpAddress> ParseIp(std::string_view text) {
  IpAddress address;
  const bool is_v6 = text.contains(':');
  address.bits = is_v6 ? 128 : 32;
  if (::inet_pton(is_v6 ? AF_INET6 : AF_INET, std::string(text).c_str(), &address.bytes) != 1) {
    return std::nullopt;
  }
  return address;
}

/// `network` is "10.0.0.0/8" or "fd00::/8".
bool IsInNetwork(const IpAddress& address, std::string_view network) {
  const std::size_t slash = network.find('/');
  const auto base = ParseIp(network.substr(0, slash));
  const std::string_view length = network.substr(slash + 1);
  unsigned bits = 0;
  const auto [end, error] = std::from_chars(length.begin(), length.end(), bits);
  if (error != std::errc() || end != length.end()) return false;
  if (!base || base->bits != address.bits || bits > address.bits) return false;
  for (unsigned bit = 0; bit < bits; ++bit) {
    const auto difference = static_cast<unsigned>(address.bytes[bit / 8] ^ base->bytes[bit / 8]);
    if ((difference & (0x80U >> (bit % 8))) != 0) return false;
  }
  return true;
}

/// Go's rules: "example.com" covers the name and its subdomains, ".example.com" and
/// "*.example.com" only the subdomains, and a port narrows the entry.
bool IsExempt(std::string_view entry, const HostPort& target) {
  if (entry == "*") return true;
  const auto address = ParseIp(target.host);
  if (entry.contains('/')) return address && IsInNetwork(*address, entry);
  if (address && address == ParseIp(entry)) return true;
  if (const std::string port = ":" + std::to_string(target.port); entry.ends_with(port)) {
    entry.remove_suffix(port.size());
  }
  if (entry.starts_with('[') && entry.ends_with(']')) entry = entry.substr(1, entry.size() - 2);
  if (address) return address == ParseIp(entry);
  if (entry.starts_with("*.")) entry.remove_prefix(1);
  if (entry.empty()) return false;
  const std::string domain = (entry.starts_with('.') ? "" : ".") + std::string(entry);
  const std::string_view host = target.host;
  return EqualsIgnoreCase(host, entry) ||
         EqualsIgnoreCase(host.substr(host.size() - std::min(host.size(), domain.size())), domain);
}

}  // namespace

void AdoptEnvironment(const VariableReader& variable) {
  tls::TrustAuthorities(variable("SSL_CERT_FILE"), variable("SSL_CERT_DIR"));
  const auto either = [&](const char* upper, const char* lower) {
    const std::string value = variable(upper);
    return value.empty() ? variable(lower) : value;
  };
  ProcessProxies() = {either("HTTP_PROXY", "http_proxy"), either("HTTPS_PROXY", "https_proxy"),
                      either("NO_PROXY", "no_proxy")};
}

const Proxies& AdoptedProxies() { return ProcessProxies(); }

std::string ChooseProxy(const Proxies& proxies, bool is_https, HostPort target) {
  if (target.host.starts_with('[')) target.host = target.host.substr(1, target.host.size() - 2);
  if (IsLoopbackHost(target.host)) return "";
  std::istringstream entries(proxies.no_proxy);
  for (std::string entry; std::getline(entries, entry, ',');) {
    if (IsExempt(TrimSpace(entry), target)) return "";
  }
  return is_https ? proxies.https : proxies.http;
}

}  // namespace almanac::http
