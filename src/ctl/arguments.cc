// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// What subcommands check of their arguments before anything is asked.
#include "base/numbers.h"
#include "ctl/commands.h"
#include "http/url.h"

namespace almanac::ctl {

CommandResult TakeArguments(const Arguments& arguments,
                            const std::vector<std::string>& complaints) {
  for (std::size_t i = 0; i < complaints.size(); ++i) {
    if (i >= arguments.size()) return UsageError(complaints[i]);
  }
  if (arguments.size() > complaints.size()) {
    return UsageError("unknown argument: " + arguments[complaints.size()]);
  }
  return {};
}

CommandResult CheckAddress(const std::string& address, std::string_view default_port) {
  if (http::ParseHostPort(address.starts_with(':') ? "localhost" + address : address)) return {};
  const std::string port = ":" + std::string(default_port);
  std::string hint = "write it as host:port, for example node1" + port;
  if (ParseUnsigned(address)) {
    hint = "give the node's host:port, not its id or port alone; `show` lists the addresses";
  } else if (http::ParseHostPort(address + port)) {
    hint = "the port is missing; write it as host:port, for example " + address + port;
  }
  return OperationError("invalid address \"" + address + "\": " + hint);
}

tl::unexpected<CommandError> ExtraArguments(const Arguments& arguments) {
  std::string all;
  for (const std::string& argument : arguments) all += (all.empty() ? "" : " ") + argument;
  return UsageError("unexpected extra arguments: [" + all + "]");
}

}  // namespace almanac::ctl
