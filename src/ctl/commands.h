// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What defines a command. Parsing, help, completion and the checks that commands share all read
// these definitions; each command's own file holds its definition.
//
// Layer: ctl.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "ctl/arguments.h"
#include "ctl/command_line/command_flags.h"
#include "ctl/errors.h"
#include "ctl/flag_table.h"
#include "ctl/invocation.h"

namespace almanac::ctl {

using CommandFunction = CommandResult (*)(Invocation& invocation, const CommandFlags& flags,
                                          const Arguments& arguments);

/// What a command would do, and what speaks against it, by what the servers say now.
struct Plan {
  std::vector<std::string> would;
  std::vector<std::string> against;
  std::vector<std::string> loses = {};  ///< Data that is lost for good if the command succeeds.
};

/// The first arguments of a command that are addresses of the cluster's nodes. After a refusal, the
/// tool looks for the address under which such a node is registered.
struct NodeArguments {
  std::size_t count = 0;
  bool are_meta = false;
  bool are_removed = false;  ///< The command takes them out of the cluster.
};

/// The steps that precede a command which changes something. It gets -dry-run and -wait.
struct Change {
  /// Checks the arguments, without a request.
  CommandResult (*check)(const Invocation& invocation, const CommandFlags& flags,
                         const Arguments& arguments) = nullptr;
  /// Optional. Follows `check`, also in a dry run, and may read from the servers.
  CommandFunction check_with_servers = nullptr;
  /// For -dry-run: only reads.
  std::expected<Plan, CommandError> (*plan)(Invocation& invocation, const CommandFlags& flags,
                                            const Arguments& arguments) = nullptr;
  /// For -wait: a server of the cluster that is changed. Null: the server of -bind.
  std::string (*find_server)(Invocation& invocation, const CommandFlags& flags,
                             const Arguments& arguments) = nullptr;
  NodeArguments nodes = {};
  /// With -force it can give up points of the data node that its first argument names.
  bool force_loses_points = false;
};

/// Where a command sends its requests.
enum class Asks : std::uint8_t {
  kMetaNode,         ///< One server of -bind, which is chosen before the command runs.
  kMetaNodeOrAdmin,  ///< The same, or the admin service.
  kEveryMetaNode,    ///< The command calls ChooseServer() itself.
  kNoServer,
};

/// What a command prints.
enum class Prints : std::uint8_t {
  kResult,    ///< Text, or JSON with -o json.
  kDocument,  ///< Text for a file or a shell, so it has no -o.
  kVerdict,   ///< As a monitoring plugin: every failure ends as an unknown verdict.
};

struct Command {
  std::string_view name;
  std::string_view arguments = {};  ///< As the usage text shows them.
  std::string_view summary;
  /// Its own. Commands() adds -o, and the flags of a change.
  FlagTable<CommandFlags> flags = {};
  CommandFunction run = nullptr;
  const Change* change = nullptr;
  Asks asks = Asks::kMetaNode;
  /// Optional. Whether these flags select an action that sends no request.
  bool (*is_offline)(const CommandFlags& flags) = nullptr;
  Prints prints = Prints::kResult;
  bool is_ours = false;  ///< The reference has no command of that name.
  /// Flags that the reference's command lacks: ours, and those of InfluxDB Enterprise that we do
  /// not support. A usage error beside one exits with 2, and otherwise with 1.
  std::vector<std::string_view> unrecorded_flags = {};
  /// An empty value, often an unset shell variable, would make a filter match everything.
  bool refuses_empty_values = false;
  /// It prints the same with any settings, and so must work with broken ones.
  bool ignores_settings = false;
  /// For completion, where `arguments` does not list the actions.
  std::vector<std::string_view> actions = {};
};

/// Sorted by name.
[[nodiscard]] const std::vector<Command>& Commands();
/// Whether it is one of the flags that Commands() adds. The reference has none of them.
[[nodiscard]] bool IsOurFlag(std::string_view name);

}  // namespace almanac::ctl
