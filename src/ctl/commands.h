// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The subcommands: one row each, one file for each or for those that belong together. Help and
// parsing both come from the rows.
//
// Layer: ctl.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"
#include "ctl/flag_table.h"
#include "ctl/invocation.h"

namespace almanac::ctl {

using Arguments = std::vector<std::string>;

/// An error of the arguments (printed as it is) or of the operation (printed behind "operation
/// exited with error", and with `next`, what to do about it, on a line of its own).
struct CommandError {
  bool is_usage = false;
  std::string message;
  std::string next;
  bool is_recorded = true;     ///< False: not in the original; bare, and 2 for usage.
  bool is_next_quiet = false;  ///< As recorded there is no such line; people and -o json get it.
  std::string node = {};       ///< Who said it, or didn't answer; empty: nobody was asked.
  int status = 0;              ///< Of its answer; 0: there was none.
  bool names_node = false;     ///< `message` is the tool's own, and names `node` already.
  int exit_status = 0;         ///< 0: 2 for usage, and otherwise 1.
};
using CommandResult = tl::expected<void, CommandError>;

[[nodiscard]] inline tl::unexpected<CommandError> UsageError(std::string message) {
  return tl::unexpected<CommandError>(CommandError{true, std::move(message), ""});
}
[[nodiscard]] inline tl::unexpected<CommandError> OperationError(std::string message) {
  return tl::unexpected<CommandError>(CommandError{false, std::move(message), ""});
}
/// A request that failed. Without `next` there is one for every kind of refusal.
[[nodiscard]] tl::unexpected<CommandError> Failed(const Invocation& invocation,
                                                  const Refusal& refusal, std::string next = "");
/// Failed() for a request to add the node at `address`. If that is the wrong port for `wanted`, the
/// error says so.
[[nodiscard]] tl::unexpected<CommandError> FailedToAdd(const Invocation& invocation,
                                                       const Refusal& refusal,
                                                       const std::string& address,
                                                       http::Service wanted);
/// POSTs a change that may copy or merge shards of any size, and waits until it is done.
/// Standard error says what a long one waits for.
[[nodiscard]] Answer PostShardChange(Invocation& invocation, const std::string& server,
                                     std::string path, FormFields form);
/// Failed() for POST /remove-data. If the node was removed nevertheless, the error says so.
[[nodiscard]] tl::unexpected<CommandError> FailedToRemoveData(Invocation& invocation,
                                                              const Refusal& refusal,
                                                              const std::string& address);
inline constexpr std::string_view kRaftAddressRequired = "-tcpAddr is required with -force";
/// The reference's refusal of `remove-meta -force` without -tcpAddr, with the command to run.
[[nodiscard]] tl::unexpected<CommandError> RaftAddressMissing(Invocation& invocation,
                                                              const std::string& address);
/// Of a change that was sent and not answered; a command that shows it follows.
inline constexpr std::string_view kMayHaveBeenDone =
    "the change may have been applied; check before you retry: ";
/// An error of what the original doesn't have: names the node, and what to do.
[[nodiscard]] tl::unexpected<CommandError> NewError(CommandError error);
/// Prints it as the command's, and returns the exit status.
[[nodiscard]] int PrintError(const Invocation& invocation, std::string_view command,
                             const CommandError& error);

/// As many arguments as complaints, none of them empty: the complaint about the first that is
/// missing, else "unknown argument: x" for the first one too many.
[[nodiscard]] CommandResult TakeArguments(const Arguments& arguments,
                                          const std::vector<std::string>& complaints);
/// Fails unless `address` is host:port or :port. The hint names `default_port`.
[[nodiscard]] CommandResult CheckAddress(const std::string& address, std::string_view default_port);
/// "unexpected extra arguments: [a b]"
[[nodiscard]] tl::unexpected<CommandError> ExtraArguments(const Arguments& arguments);

/// The flags of all subcommands; each takes those of its row.
struct CommandFlags {
  bool as_admin = false;
  bool cluster_wide = false;
  std::string new_password_file;
  bool force = false;
  bool yes = false;
  bool verbose = false;
  bool only_faults = false;
  bool dry_run = false;
  std::string tcp_address;
  std::string strategy;
  bool full_backup = false;
  bool estimate = false;
  bool verify = false;
  bool only_prune = false;
  std::string keep;
  std::string backup_shard;
  std::string backup_start;
  std::string backup_end;
  std::string backup_rate;
  bool data_tls = false;
  std::string data_user;
  std::string data_password_file;
  std::string node_id;
  std::string labels;
  std::string max_moves;
  bool cancel = false;
  bool all = false;
  std::string since;
  std::string action;
  std::string database;
  bool follow = false;
  std::string shards_policy;
  std::string shards_node;
  std::string new_database;
  std::string new_policy;
  std::string new_replicas;
  std::string new_duration;
  std::string abort_id;
  bool list = false;
  bool unite = false;
  bool grants = false;
  std::string output = "text";
  Duration expires = std::chrono::minutes(1);
  Duration delay = std::chrono::minutes(1);
  Duration wait{};
};

using CommandFunction = CommandResult (*)(Invocation& invocation, const CommandFlags& flags,
                                          const Arguments& arguments);

/// What a command would do, and what speaks against it, by what the servers say now.
struct Plan {
  std::vector<std::string> would;
  std::vector<std::string> against;
  std::vector<std::string> loses = {};  ///< Data that is lost for good if the command succeeds.
};

/// How a command that changes something is looked at before it runs.
struct Change {
  /// The arguments; asks nobody. Called before anything else.
  CommandResult (*check)(const Invocation& invocation, const CommandFlags& flags,
                         const Arguments& arguments);
  /// For -dry-run: only reads.
  tl::expected<Plan, CommandError> (*plan)(Invocation& invocation, const CommandFlags& flags,
                                           const Arguments& arguments);
  /// With -force it can give up points of the data node that its first argument names.
  bool force_loses_points = false;
};

struct Command {
  std::string_view name;
  std::string_view arguments;  ///< As the usage text shows them.
  std::string_view summary;
  FlagTable<CommandFlags> flags;
  CommandFunction run;
  const Change* change = nullptr;  ///< Null: it changes nothing.
  bool is_ours = false;            ///< The original has none of that name.
  bool takes_admin = false;        ///< It asks the admin service too, or nobody at all.
  bool is_local = false;           ///< It sends no request.
};

[[nodiscard]] const std::vector<Command>& Commands();
/// A flag that the original has with no command.
[[nodiscard]] bool IsOurFlag(std::string_view name);

CommandResult AddData(Invocation& invocation, const CommandFlags& flags,
                      const Arguments& arguments);
CommandResult AddMeta(Invocation& invocation, const CommandFlags& flags,
                      const Arguments& arguments);
CommandResult Backup(Invocation& invocation, const CommandFlags& flags, const Arguments& arguments);
CommandResult CheckConfig(Invocation& invocation, const CommandFlags& flags,
                          const Arguments& arguments);
CommandResult CopyShard(Invocation& invocation, const CommandFlags& flags,
                        const Arguments& arguments);
CommandResult Join(Invocation& invocation, const CommandFlags& flags, const Arguments& arguments);
CommandResult Leave(Invocation& invocation, const CommandFlags& flags, const Arguments& arguments);
CommandResult PrintCompletion(Invocation& invocation, const CommandFlags& flags,
                              const Arguments& arguments);
CommandResult PrintManual(Invocation& invocation, const CommandFlags& flags,
                          const Arguments& arguments);
CommandResult PrintVersion(Invocation& invocation, const CommandFlags& flags,
                           const Arguments& arguments);
CommandResult RemoveData(Invocation& invocation, const CommandFlags& flags,
                         const Arguments& arguments);
CommandResult RemoveMeta(Invocation& invocation, const CommandFlags& flags,
                         const Arguments& arguments);
CommandResult RemoveShard(Invocation& invocation, const CommandFlags& flags,
                          const Arguments& arguments);
CommandResult Restore(Invocation& invocation, const CommandFlags& flags,
                      const Arguments& arguments);
CommandResult Show(Invocation& invocation, const CommandFlags& flags, const Arguments& arguments);
CommandResult ShowConfig(Invocation& invocation, const CommandFlags& flags,
                         const Arguments& arguments);
CommandResult ShowEvents(Invocation& invocation, const CommandFlags& flags,
                         const Arguments& arguments);
CommandResult ShowHealth(Invocation& invocation, const CommandFlags& flags,
                         const Arguments& arguments);
CommandResult ShowLeases(Invocation& invocation, const CommandFlags& flags,
                         const Arguments& arguments);
CommandResult ShowRaft(Invocation& invocation, const CommandFlags& flags,
                       const Arguments& arguments);
CommandResult ShowShards(Invocation& invocation, const CommandFlags& flags,
                         const Arguments& arguments);
CommandResult Token(Invocation& invocation, const CommandFlags& flags, const Arguments& arguments);
CommandResult TransferLeader(Invocation& invocation, const CommandFlags& flags,
                             const Arguments& arguments);
CommandResult TruncateShards(Invocation& invocation, const CommandFlags& flags,
                             const Arguments& arguments);
CommandResult UpdateData(Invocation& invocation, const CommandFlags& flags,
                         const Arguments& arguments);
CommandResult Watch(Invocation& invocation, const CommandFlags& flags, const Arguments& arguments);

}  // namespace almanac::ctl
