// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The environment variables that Go's HTTP client honors: certificate authorities and proxies.
//
// Layer: http/client.
#pragma once

#include <functional>
#include <string>

#include "base/os/socket.h"

namespace almanac::http {

/// The value of an environment variable; empty if it is unset.
using VariableReader = std::function<std::string(const char* name)>;

struct Proxies {
  std::string http;      ///< HTTP_PROXY.
  std::string https;     ///< HTTPS_PROXY.
  std::string no_proxy;  ///< NO_PROXY: names, domains, addresses and networks, with commas between.
};

/// Makes every client of this process honor SSL_CERT_FILE, SSL_CERT_DIR, HTTP_PROXY, HTTPS_PROXY
/// and NO_PROXY. A program calls it before it starts threads; the library never does.
void AdoptEnvironment(const VariableReader& variable);

/// What AdoptEnvironment() found.
[[nodiscard]] const Proxies& AdoptedProxies();

/// The proxy for a request to `target`; empty for a direct connection. Loopback is always direct.
[[nodiscard]] std::string ChooseProxy(const Proxies& proxies, bool is_https, HostPort target);

}  // namespace almanac::http
