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

/// Each list has addresses between commas. A bare port stands for the loopback addresses, where no
/// firewall is bypassed.
struct AddressFlags {
  std::string listen = "8087";
  std::string node{};         ///< Empty: the node's bind-address.
  std::string http_listen{};  ///< Empty: the gateway takes no clients.
  std::string http_node{};    ///< Empty: the node's [http] bind-address.
  std::string guard_file{};   ///< See PortGuard.
};

/// kInvalid for an error that a restart cannot cure.
[[nodiscard]] Result<GatewayOptions> PrepareGateway(server::NodeConfig config,
                                                    const AddressFlags& flags, const Clock& clock);

/// The address that the node binds, in numbers, or ":PORT" if it binds all addresses.
Result<std::string> ResolveBindAddress(const std::string& bind_address);

/// Parses HOST:PORT addresses that are separated by commas. The list may be empty.
[[nodiscard]] Result<std::vector<std::string>> ParseServerList(const std::string& list);

}  // namespace almanac::gateway
