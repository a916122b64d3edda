// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/http_address.h"

#include <algorithm>
#include <vector>

#include <ifaddrs.h>
#include <netinet/in.h>

#include "base/os/loopback.h"
#include "base/os/socket.h"

namespace almanac::datanode {
namespace {

std::string HostOf(const std::string& address) { return address.substr(0, address.rfind(':')); }

bool IsLoopback(const std::string& address) {
  return address.starts_with(':') || IsLoopbackHost(HostOf(address));
}

std::vector<std::string> HostsOfInterfaces() {
  std::vector<std::string> hosts;
  ifaddrs* first = nullptr;
  if (::getifaddrs(&first) != 0) return hosts;
  for (const ifaddrs* each = first; each != nullptr; each = each->ifa_next) {
    const int family = each->ifa_addr == nullptr ? AF_UNSPEC : each->ifa_addr->sa_family;
    if (family != AF_INET && family != AF_INET6) continue;
    const socklen_t length = family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6);
    hosts.push_back(HostOf(SocketAddress(each->ifa_addr, length).ToString()));
  }
  ::freeifaddrs(first);
  return hosts;
}

}  // namespace

std::string RemoteHttpAddress(const NodeAddresses& addresses) {
  if (!ParseHostPort(addresses.http) || !ParseHostPort(addresses.tcp) ||
      !IsLoopback(addresses.http) || IsLoopback(addresses.tcp)) {
    return addresses.http;
  }
  return HostOf(addresses.tcp) + addresses.http.substr(addresses.http.rfind(':'));
}

bool IsOnThisHost(const std::string& address) {
  const auto found = ParseHostPort(address).and_then(Resolve);
  if (!found) return false;
  const std::vector<std::string> own = HostsOfInterfaces();
  return std::ranges::any_of(*found, [&](const SocketAddress& each) {
    return IsLoopback(each.ToString()) || std::ranges::contains(own, HostOf(each.ToString()));
  });
}

}  // namespace almanac::datanode
