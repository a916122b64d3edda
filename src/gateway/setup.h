// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Turns the node's configuration and the gateway's flags into addresses and TLS contexts.
//
// Layer: gateway. Blocking: it resolves names and reads certificates.
#pragma once

#include <string>

#include "gateway/gateway.h"

namespace almanac::gateway {

/// `listen` is a list of addresses between commas. If it is empty, the gateway listens on port 8087
/// of the loopback addresses, where no firewall is bypassed. If `node` is empty, the gateway
/// connects to the node's bind-address. kInvalid for an error that a restart cannot cure.
[[nodiscard]] Result<GatewayOptions> PrepareGateway(server::NodeConfig config,
                                                    const std::string& listen,
                                                    const std::string& node, const Clock& clock);

/// The address that the node binds, in numbers, or ":PORT" if it binds all addresses.
Result<std::string> ResolveBindAddress(const server::NodeConfig& config);

/// Parses HOST:PORT addresses that are separated by commas. The list may be empty.
[[nodiscard]] Result<std::vector<std::string>> ParseServerList(const std::string& list);

}  // namespace almanac::gateway
