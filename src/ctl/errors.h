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

/// A usage error is a mistake in the arguments, and is printed as it is. Any other error is printed
/// after "operation exited with error". `next` is the step that the user should take, and gets a
/// line of its own.
struct CommandError {
  bool is_usage = false;
  std::string message;
  std::string next;
  /// Whether the reference's tool has this error too, so that it is printed in the reference's
  /// format. If false, it has no prefix, and a usage error exits with status 2.
  bool is_recorded = true;
  /// Whether `next` is shown only on a terminal and with -o json, because the reference prints no
  /// such line.
  bool is_next_quiet = false;
  std::string node = {};    ///< The server that refused or did not respond; may be empty.
  int status = 0;           ///< The HTTP status of the response; 0 if there was none.
  bool names_node = false;  ///< Whether `message` needs no prefix that names `node`.
  int exit_status = 0;      ///< If 0, the exit status is 2 for a usage error and otherwise 1.
};
using CommandResult = std::expected<void, CommandError>;

[[nodiscard]] inline std::unexpected<CommandError> UsageError(std::string message) {
  return std::unexpected<CommandError>(CommandError{true, std::move(message), ""});
}
[[nodiscard]] inline std::unexpected<CommandError> OperationError(std::string message) {
  return std::unexpected<CommandError>(CommandError{false, std::move(message), ""});
}
/// Returns the error for a refusal whose message already names the next step.
[[nodiscard]] inline CommandError ExplainedError(const Refusal& refusal) {
  return {.message = refusal.message,
          .next = "",
          .node = refusal.node,
          .status = refusal.status,
          .names_node = true};
}
/// Returns the error for a failed request. If `next` is empty, the next step is chosen by the kind
/// of refusal.
[[nodiscard]] std::unexpected<CommandError> Failed(const Invocation& invocation,
                                                   const Refusal& refusal, std::string next = "");
/// Like Failed(), for a request to add the node at `address`. If that is the wrong port for
/// `wanted`, the error says so.
[[nodiscard]] std::unexpected<CommandError> FailedToAdd(const Invocation& invocation,
                                                        const Refusal& refusal,
                                                        const std::string& address,
                                                        http::Service wanted);
/// The start of the advice after an unknown outcome. The caller appends a command that shows
/// whether the change was applied.
inline constexpr std::string_view kMayHaveBeenDone =
    "the change may have been applied; check before you retry: ";
/// Marks `error` as one that the reference's tool does not have. Such an error is printed with the
/// node's address, and always with the next step.
[[nodiscard]] std::unexpected<CommandError> NewError(CommandError error);
/// Prints `error` after the name of the command, and returns the exit status.
[[nodiscard]] int PrintError(const Invocation& invocation, std::string_view command,
                             const CommandError& error);

}  // namespace almanac::ctl
