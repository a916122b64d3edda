// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The error of a command: its cause, the next step, and how both are printed.
//
// Layer: ctl.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "base/error.h"
#include "ctl/invocation.h"

namespace almanac::ctl {

/// An error in the arguments, which is printed as it is, or of the operation, which follows
/// "operation exited with error". `next` is the step to take, on a line of its own.
struct CommandError {
  bool is_usage = false;
  std::string message;
  std::string next;
  /// The reference has this error too, so its form applies. False: no prefix, and 2 for usage.
  bool is_recorded = true;
  bool is_next_quiet = false;  ///< Only a terminal and -o json get `next`; the reference has none.
  std::string node = {};       ///< The server that refused or did not respond; may be empty.
  int status = 0;              ///< Of its response; 0: there was none.
  bool names_node = false;     ///< `message` needs no prefix that names `node`.
  int exit_status = 0;         ///< 0: 2 for usage, and otherwise 1.
};
using CommandResult = tl::expected<void, CommandError>;

[[nodiscard]] inline tl::unexpected<CommandError> UsageError(std::string message) {
  return tl::unexpected<CommandError>(CommandError{true, std::move(message), ""});
}
[[nodiscard]] inline tl::unexpected<CommandError> OperationError(std::string message) {
  return tl::unexpected<CommandError>(CommandError{false, std::move(message), ""});
}
/// A refusal whose message names the next step itself.
[[nodiscard]] inline CommandError ExplainedError(const Refusal& refusal) {
  return {.message = refusal.message,
          .next = "",
          .node = refusal.node,
          .status = refusal.status,
          .names_node = true};
}
/// A request that failed. Without `next`, the step is chosen by the kind of refusal.
[[nodiscard]] tl::unexpected<CommandError> Failed(const Invocation& invocation,
                                                  const Refusal& refusal, std::string next = "");
/// Failed() for a request to add the node at `address`. If that is the wrong port for `wanted`, the
/// error says so.
[[nodiscard]] tl::unexpected<CommandError> FailedToAdd(const Invocation& invocation,
                                                       const Refusal& refusal,
                                                       const std::string& address,
                                                       http::Service wanted);
/// The next step after an unknown outcome. A command that shows the change follows it.
inline constexpr std::string_view kMayHaveBeenDone =
    "the change may have been applied; check before you retry: ";
/// `error` in the form for what the reference lacks: with the node, and always with the next step.
[[nodiscard]] tl::unexpected<CommandError> NewError(CommandError error);
/// Prints `error` after the name of the command, and returns the exit status.
[[nodiscard]] int PrintError(const Invocation& invocation, std::string_view command,
                             const CommandError& error);

}  // namespace almanac::ctl
