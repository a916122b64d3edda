// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Where a data node's HTTP port is. A node registers the address to which it is bound when it
// joins, and that can be a loopback address, which leads to another node on each host.
//
// Layer: datanode.
#pragma once

#include <string>

namespace almanac::datanode {

struct NodeAddresses {
  std::string tcp;
  std::string http;
};

/// The HTTP address, but with the host of the TCP address if only the former is a loopback address.
[[nodiscard]] std::string RemoteHttpAddress(const NodeAddresses& addresses);

/// Whether "host:port" is on this machine. False if that is unknown. Blocks on a name server.
[[nodiscard]] bool IsOnThisHost(const std::string& address);

}  // namespace almanac::datanode
