// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/auth/request_origin.h"

#include <cstddef>

#include "http/form.h"
#include "http/relay.h"
#include "http/url.h"
#include "model/events/event.h"

namespace almanac::server {
namespace {

/// The address of the connection, after that of the caller if a follower has relayed the request.
std::string CallerAddressOf(const http::Request& request) {
  constexpr std::size_t kIpAddressBytesMax = 45;
  const std::string_view caller = request.headers.Get(http::kRelayedForHeader).value_or("");
  const bool is_address = !caller.empty() && caller.size() <= kIpAddressBytesMax &&
                          caller.find_first_not_of("0123456789abcdef.:") == std::string_view::npos;
  if (!is_address || caller == request.remote_address) return request.remote_address;
  return std::string(caller) + " via " + request.remote_address;
}

}  // namespace

std::string FormatOriginHeader(const model::Origin& origin) {
  std::string value = "address=" + http::Escape(origin.address);
  if (origin.kind == model::OriginKind::kUser) {
    value += "&user=" + http::Escape(origin.name.substr(0, model::kOriginTextBytesMax));
  }
  return value;
}

model::Origin OriginOf(const Principal& principal, const http::Request& request) {
  if (!principal.is_internal()) {
    return {model::OriginKind::kUser, principal.user, CallerAddressOf(request)};
  }
  const bool has_token = principal.kind == PrincipalKind::kInternal;
  model::Origin origin{has_token ? model::OriginKind::kToken : model::OriginKind::kAnonymous, "",
                       CallerAddressOf(request)};
  const auto header = request.headers.Get(kOriginHeader);
  if (!header) return origin;
  const http::Form passed = http::QueryParameters(*header);
  if (const auto user = passed.Get("user"); user && has_token) {
    origin.kind = model::OriginKind::kUser;
    origin.name = *user;
  }
  // Short enough that the event never cuts off the address of the connection, even if escaped.
  constexpr std::size_t kPassedAddressBytesMax = 56;
  const std::string_view first =
      passed.Get("address").value_or("").substr(0, kPassedAddressBytesMax);
  if (!first.empty() && first != origin.address) {
    origin.address = std::string(first) + " via " + origin.address;
  }
  return origin;
}

}  // namespace almanac::server
