// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/arguments.h"

#include "base/numbers.h"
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

std::unexpected<CommandError> ExtraArguments(const Arguments& arguments) {
  std::string all;
  for (const std::string& argument : arguments) all += (all.empty() ? "" : " ") + argument;
  return UsageError("unexpected extra arguments: [" + all + "]");
}

CommandResult ThenAddresses(CommandResult earlier, const Arguments& arguments, std::size_t count,
                            std::string_view default_port) {
  for (std::size_t i = 0; earlier && i < count && i < arguments.size(); ++i) {
    earlier = CheckAddress(arguments[i], default_port);
  }
  return earlier;
}

CommandResult CheckNoArguments(const Invocation& /*invocation*/, const CommandFlags& /*flags*/,
                               const Arguments& arguments) {
  if (!arguments.empty()) return ExtraArguments(arguments);
  return {};
}

CommandResult CheckOptionalMetaAddress(const Invocation& /*invocation*/,
                                       const CommandFlags& /*flags*/, const Arguments& arguments) {
  if (arguments.size() > 1) return UsageError("unknown argument: " + arguments[1]);
  return ThenAddresses({}, arguments, 1, kMetaPort);
}

}  // namespace almanac::ctl
