// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/auth/web_pages.h"

#include <algorithm>
#include <cctype>
#include <string_view>

#include <arpa/inet.h>

namespace almanac::server {
namespace {

/// Of a Host field: "name", "name:port", "[::1]:port".
std::string HostOf(std::string_view field) {
  if (field.starts_with('[')) return std::string(field.substr(1, field.find(']') - 1));
  return std::string(field.substr(0, field.rfind(':')));
}

bool IsAddress(const std::string& host) {
  in6_addr parsed{};
  return ::inet_pton(AF_INET, host.c_str(), &parsed) == 1 ||
         ::inet_pton(AF_INET6, host.c_str(), &parsed) == 1;
}

bool HasSuffix(std::string_view host, std::string_view suffix) {
  return host.size() > suffix.size() &&
         http::EqualsIgnoreCase(host.substr(host.size() - suffix.size()), suffix);
}

/// Names of Compose and Kubernetes services. Public DNS cannot serve them, so a web site cannot
/// point one at this server.
bool IsServiceName(std::string_view host) {
  const bool is_one_label = !host.empty() && std::ranges::all_of(host, [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '-' || c == '_';
  });
  return is_one_label || HasSuffix(host, ".svc") || HasSuffix(host, ".svc.cluster.local");
}

std::string_view WithoutRootDot(std::string_view host) {
  return host.ends_with('.') ? host.substr(0, host.size() - 1) : host;
}

/// `authority` is a Host field. An entry of `names` is a name or "*.domain"; its port is ignored.
bool IsOurs(std::string_view authority, const std::vector<std::string>& names) {
  const std::string host = HostOf(authority);
  if (IsAddress(host) || IsServiceName(host) || HasSuffix(host, ".svc.cluster.local.")) return true;
  return std::ranges::any_of(names, [bare = WithoutRootDot(host)](const std::string& entry) {
    const std::string listed = HostOf(entry);
    const std::string_view name = WithoutRootDot(listed);
    if (name.starts_with("*.")) return HasSuffix(bare, name.substr(1));
    return !name.empty() && http::EqualsIgnoreCase(bare, name);
  });
}

bool IsOriginOf(std::string_view origin, std::string_view authority) {
  return http::EqualsIgnoreCase(origin, "http://" + std::string(authority)) ||
         http::EqualsIgnoreCase(origin, "https://" + std::string(authority));
}

/// Whether an ingress replaced the Host of a request that a page sent to its own origin. A page
/// cannot send either of these headers to another origin.
bool IsBehindIngress(const http::Headers& headers, std::string_view origin,
                     const std::vector<std::string>& names) {
  const std::size_t scheme = origin.find("://");
  if (scheme == std::string_view::npos) return false;
  const std::string_view authority = origin.substr(scheme + 3);
  const bool is_same_origin = headers.Get("Sec-Fetch-Site").value_or("") == "same-origin" ||
                              IsOriginOf(origin, headers.Get("X-Forwarded-Host").value_or(""));
  return is_same_origin && IsOurs(authority, names);
}

/// Every browser sends Accept-Language, and so does Node's fetch. Node also sends Sec-Fetch-Mode
/// without Sec-Fetch-Site: a browser sends both or neither, and a page cannot set them.
bool IsBrowser(const http::Headers& headers) {
  const bool is_script = headers.Get("Sec-Fetch-Mode") && !headers.Get("Sec-Fetch-Site");
  return headers.Get("Accept-Language") && !is_script;
}

}  // namespace

Status CheckWebPage(const http::Headers& headers, HostCheck check,
                    const std::vector<std::string>& names) {
  const std::string_view site = headers.Get("Sec-Fetch-Site").value_or("");
  if (site == "cross-site" || site == "same-site") {
    return Fail(ErrorCode::kDenied, "cross-site requests are not allowed");
  }
  const std::string_view host = headers.Get("Host").value_or("");
  const auto origin = headers.Get("Origin");
  if (origin && !IsOriginOf(*origin, host) && !IsBehindIngress(headers, *origin, names)) {
    return Fail(ErrorCode::kDenied,
                "cross-site requests from " + std::string(*origin) +
                    " are not allowed; if that is an ingress of this server, add its name to "
                    "allowed-hosts in [meta]");
  }
  // A page that reads from its own site sends no Origin.
  const bool is_page = origin || IsBrowser(headers);
  const bool is_checked =
      check == HostCheck::kOfEverybody || (check == HostCheck::kOfPages && is_page);
  if (!is_checked || host.empty() || IsOurs(host, names)) return {};
  return Fail(ErrorCode::kDenied, "the host name " + HostOf(host) +
                                      " is not allowed; use the server's address, or add the name "
                                      "to allowed-hosts in [meta]");
}

Status CheckChangeByGet(const http::Headers& headers) {
  const std::string_view site = headers.Get("Sec-Fetch-Site").value_or("");
  if (!IsBrowser(headers) || site == "same-origin" || site == "none") return {};
  return Fail(ErrorCode::kDenied,
              "a browser may not change state with a GET request; use influxd-ctl or curl");
}

}  // namespace almanac::server
