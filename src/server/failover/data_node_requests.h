// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Recognises the requests of data nodes, and adapts responses to their HTTP client.
//
// Layer: server/failover. Pure.
#pragma once

#include "http/message.h"

namespace almanac::server {

[[nodiscard]] inline bool IsDataNode(const http::Request& request) {
  return request.headers.Get("User-Agent").value_or("") == "InfluxDB Meta Client";
}

/// Changes nothing for other callers.
inline void AdaptToDataNode(const http::Request& request, http::Response& response) {
  if (!IsDataNode(request)) return;
  // A data node has no request timeout. If this machine vanishes, a request on a kept-alive
  // connection hangs for about 15 minutes, while a new connection fails after 30 s.
  response.headers.Set("Connection", "close");
  // After the nth 503 in a row a data node sleeps for 10^n ms. Other errors cause no back-off.
  if (response.status == 503 && request.path == "/lease") response.status = 500;
}

}  // namespace almanac::server
