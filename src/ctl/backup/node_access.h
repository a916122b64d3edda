// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// How `backup` and `restore` reach the TCP port of data nodes.
//
// Layer: ctl.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "ctl/command_line/command_flags.h"
#include "ctl/errors.h"
#include "http/client/byte_stream.h"
#include "http/client/identify.h"
#include "model/node.h"

namespace almanac::ctl {

[[nodiscard]] inline FlagSpec<CommandFlags> DataTlsFlag() {
  return {"data-tls", "", "require TLS on the data nodes' TCP port (default: if they use it)",
          &CommandFlags::data_tls};
}

[[nodiscard]] inline FlagSpec<CommandFlags> DataUserFlag() {
  return {"data-user", "name", "an admin, for data nodes with pprof-auth-enabled",
          &CommandFlags::data_user};
}

[[nodiscard]] inline FlagSpec<CommandFlags> DataPasswordFlag() {
  return {"data-pwd-file", "path", "a file with the password of -data-user",
          &CommandFlags::data_password_file};
}

/// Certificates are verified as those of the meta servers are.
[[nodiscard]] inline http::ByteStreamOptions DataStreamOptions(const Invocation& invocation,
                                                               const CommandFlags& flags) {
  http::ByteStreamOptions options;
  options.use_tls = flags.data_tls;
  options.tls.insecure = invocation.flags().insecure;
  options.tls.ca_file = invocation.environment().ca_file;
  return options;
}

struct DataPort {
  std::string address;
  bool uses_tls = false;
};

/// The TCP port of the first node that responds. Nothing if none of the first few does.
template <typename Nodes>
[[nodiscard]] std::optional<DataPort> IdentifyDataPort(const Invocation& invocation,
                                                       const Nodes& nodes) {
  constexpr std::size_t kAskedMax = 3;
  for (std::size_t i = 0; i < std::min(nodes.size(), kAskedMax); ++i) {
    const std::string& address = nodes[i].tcp_address;
    const http::Listener found = http::Identify(invocation.environment().clock, address);
    if (found.service == http::Service::kDataTcp) return DataPort{address, found.uses_tls};
  }
  return std::nullopt;
}

/// Turns -data-tls on if the nodes use TLS. It never turns it off, so the flag rules out plain TCP.
template <typename Nodes>
[[nodiscard]] CommandFlags WithDetectedDataTls(const Invocation& invocation, CommandFlags flags,
                                               const Nodes& nodes) {
  if (flags.data_tls) return flags;
  const std::optional<DataPort> port = IdentifyDataPort(invocation, nodes);
  flags.data_tls = port && port->uses_tls;
  return flags;
}

/// Fails if the first node that responds contradicts -data-tls. A TLS port would otherwise leave a
/// short request unanswered until its timeout.
[[nodiscard]] inline CommandResult CheckDataTls(const Invocation& invocation,
                                                const CommandFlags& flags,
                                                const std::vector<model::Node>& nodes) {
  const std::optional<DataPort> port = IdentifyDataPort(invocation, nodes);
  if (!port || port->uses_tls == flags.data_tls) return {};
  return std::unexpected(CommandError{
      false, "data node " + port->address + (port->uses_tls ? " uses TLS" : " does not use TLS"),
      port->uses_tls ? "add -data-tls" : "leave out -data-tls"});
}

}  // namespace almanac::ctl
