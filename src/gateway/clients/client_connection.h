// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The life of one client's connection.
//
// Layer: gateway.
#pragma once

#include "gateway/clients/responses.h"
#include "gateway/clients/upstreams.h"

namespace almanac::gateway {

/// The referenced objects must outlive every connection.
struct ClientEnvironment {
  const LinkEnvironment& links;
  PortState& port;
  Upstreams& upstreams;
  AccessLog& log;
};

/// Returns when the connection has ended. Wake the strand after a change of PortState::is_open.
Async<bool> ServeClient(const ClientEnvironment& env, Strand& strand, UniqueFd socket);

}  // namespace almanac::gateway
