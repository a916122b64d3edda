// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/os/loopback.h"

#include <algorithm>

#include <arpa/inet.h>

namespace almanac {

bool IsLoopbackHost(std::string_view host) {
  if (host == "localhost" || host == "::1" || host == "[::1]") return true;
  in_addr parsed{};
  return ::inet_pton(AF_INET, std::string(host).c_str(), &parsed) == 1 &&
         (ntohl(parsed.s_addr) >> 24) == 127;
}

std::string FindAddress(std::span<const std::string> known, std::string_view address) {
  if (std::ranges::find(known, address) != known.end()) return std::string(address);
  // ":8091" of "localhost:8091"; empty where that is no loopback host.
  const auto loopback_port = [](std::string_view text) {
    const std::size_t colon = std::min(text.rfind(':'), text.size());
    return IsLoopbackHost(text.substr(0, colon)) ? text.substr(colon) : std::string_view();
  };
  const std::string_view port = loopback_port(address);
  std::string found;
  for (const std::string& other : known) {
    if (port.empty() || loopback_port(other) != port) continue;
    if (!found.empty()) return "";
    found = other;
  }
  return found;
}

}  // namespace almanac
