// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds out what listens at an address, to explain a request that went to the wrong port.
//
// Layer: http/client. Blocks for a few seconds at most: call it after a failure, on a worker.
#pragma once

#include <cstdint>
#include <stop_token>
#include <string>

#include "base/clock.h"
#include "http/client/client.h"

namespace almanac::http {

enum class Service : std::uint8_t {
  kNone,       ///< Nothing accepts connections, or it does not respond in time.
  kNotHttp,    ///< It accepts connections and closes them: a Raft port, for example.
  kOtherHttp,  ///< A web server that is no part of a cluster.
  kMeta,       ///< The HTTP port of a meta node.
  kAdmin,      ///< The admin service of a meta node.
  kDataTcp,    ///< The TCP port of a data node.
  kDataHttp,   ///< The HTTP port of a data node.
};

struct Listener {
  Service service = Service::kNone;
  bool uses_tls = false;
};

/// The service that sent `response`, by its headers and by a body like that of GET /status.
[[nodiscard]] Service ServiceOf(const ClientResponse& response);

/// Sends GET /status to `address` (host:port) without credentials, by HTTP and then by HTTPS.
[[nodiscard]] Listener Identify(const Clock& clock, const std::string& address,
                                const std::stop_token& stop = {});

/// Whether `found` is certainly a cluster's port of another kind than `wanted`.
[[nodiscard]] bool IsWrongPort(Service found, Service wanted);

/// Says what is at `address`, and which port to use. `wanted` is kMeta, kAdmin or kDataTcp.
[[nodiscard]] std::string DescribeWrongPort(const std::string& address, Service found,
                                            Service wanted);

}  // namespace almanac::http
