// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/run.h"

#include <algorithm>
#include <array>
#include <ostream>
#include <string_view>
#include <utility>

#include "ctl/commands.h"
#include "ctl/commands/local_nodes.h"
#include "ctl/dry_run/plans.h"
#include "ctl/lost_quorum.h"
#include "ctl/wait.h"

namespace almanac::ctl {
namespace {

constexpr std::string_view kAdminName = "influxd_ctl";
constexpr std::string_view kAdminAddress = "localhost:8084";

/// Flags of the closed product: whoever uses one must not take an exit status of 0 for its effect.
constexpr std::array<std::pair<std::string_view, std::string_view>, 4> kUnsupportedFlags = {
    {{"add-data", "-p"}, {"join", "-p"}, {"show-shards", "-e"}, {"show-shards", "-m"}}};

bool IsUnsupportedFlag(const Command& command, std::string_view problem) {
  return std::ranges::any_of(kUnsupportedFlags, [&](const auto& flag) {
    return flag.first == command.name && problem.ends_with(": " + std::string(flag.second));
  });
}

void PrintUsage(const Environment& environment) {
  std::ostream& out = environment.out;
  out << "Usage: " << environment.program
      << " [flags] <command> [command flags] [arguments]\n\nThe commands are:\n\n";
  for (const Command& command : Commands()) {
    PrintHelpLine(std::string(command.name) + (command.arguments.empty() ? "" : " ") +
                      std::string(command.arguments),
                  command.summary, out);
  }
  PrintHelpLine("help [command]", "print this, or with one more argument a command's flags", out);
  out << "\nThe flags are:\n\n";
  PrintFlags(GlobalFlagTable(), out);
}

void PrintCommandUsage(const Command& command, const Environment& environment) {
  std::ostream& err = environment.err;
  err << "Usage: " << environment.program << " " << command.name
      << (command.flags.empty() ? "" : " [flags]") << (command.arguments.empty() ? "" : " ")
      << command.arguments << "\n\n  " << command.summary << "\n";
  if (command.flags.empty()) return;
  err << "\nThe flags are:\n\n";
  PrintFlags(command.flags, err);
}

const Command* Find(std::string_view name) {
  const auto& commands = Commands();
  const auto found = std::ranges::find(commands, name, &Command::name);
  return found == commands.end() ? nullptr : &*found;
}

/// Flags and arguments behind the command's name. With `anywhere`, flags may follow arguments.
/// `named`: see GoFlags::Parse().
Status ParseRest(const Command& command, const Arguments& rest, bool anywhere, CommandFlags* flags,
                 Arguments* arguments, std::vector<std::string>* named) {
  const GoFlags parser = Declare(command.flags, flags);
  std::size_t at = 0;
  do {
    if (const Status parsed = parser.Parse(rest, &at, named); !parsed) return parsed;
    if (anywhere && at < rest.size()) arguments->push_back(rest[at++]);
  } while (anywhere && at < rest.size());
  arguments->insert(arguments->end(), rest.begin() + static_cast<std::ptrdiff_t>(at), rest.end());
  return {};
}

std::string CommandLine(const Command& command, const Arguments& rest) {
  std::string line(command.name);
  for (const std::string& word : rest) line += " " + word;
  return line;
}

/// This machine's meta node, or, where none runs, that of its data node.
std::string WhomLeavesAsk(Invocation& invocation) {
  const std::string meta = LocalMetaAddress(invocation);
  if (const auto found = FindNode(invocation, meta, "meta"); found && *found) return meta;
  const auto data = FindNode(invocation, LocalDataAddress(invocation), "data");
  const std::string& bind = invocation.flags().bind;
  if (!data || !*data || (*data)->meta_addresses.empty()) return bind;
  const std::string& named = (*data)->meta_addresses.front();
  return invocation.MayAuthorize(bind, named) ? named : bind;
}

/// A server of the cluster that is changed: most go by -bind.
std::string WhomToAsk(const Command& command, const CommandFlags& flags, const Arguments& arguments,
                      Invocation& invocation) {
  if (command.name == "remove-meta" && !flags.force && !invocation.uses_admin()) {
    return arguments[0];
  }
  if (command.name == "join") return JoinTarget(arguments);
  if (command.name == "leave") return WhomLeavesAsk(invocation);
  return invocation.flags().bind;
}

/// What it says where it fails for want of a leader may blame a node that is well: so this is told,
/// to whoever reads more than what is recorded.
CommandResult RunChange(const Command& command, const CommandFlags& flags,
                        const Arguments& arguments, Invocation& invocation) {
  CommandResult done = command.run(invocation, flags, arguments);
  const bool is_answered = !done && done.error().status != 0 && !invocation.uses_admin();
  const bool is_read = invocation.environment().has_reader || invocation.output() == Output::kJson;
  if (!is_answered || !is_read) return done;
  if (auto led = CheckIsLed(invocation); !led) done.error().next = std::move(led.error().message);
  return done;
}

/// The checks that every command has in common, its own, and then it or what it would do.
CommandResult RunChecked(const Command& command, const CommandFlags& flags,
                         const Arguments& arguments, Invocation& invocation) {
  if (flags.output != "text" && flags.output != "json") {
    return NewError(CommandError{true, "invalid -o: " + flags.output, "it is text or json"});
  }
  const auto is_given = [&invocation](std::string_view flag) {
    return std::ranges::find(invocation.flags().named, flag) != invocation.flags().named.end();
  };
  if (!command.takes_admin && is_given("admin") && !is_given("bind")) {
    return NewError(CommandError{
        true, "the admin service does not do this",
        "name a meta server instead of -admin: " + invocation.Run("<host:8091>", command.name)});
  }
  if (command.change == nullptr) return command.run(invocation, flags, arguments);
  if (flags.wait < Duration::zero()) {
    return NewError(CommandError{true, "invalid -wait: it is negative", ""});
  }
  if (auto checked = command.change->check(invocation, flags, arguments); !checked) return checked;
  if (flags.dry_run) {
    const auto plan = command.change->plan(invocation, flags, arguments);
    return plan ? PrintPlan(invocation, command.name, *plan)
                : CommandResult(NewError(plan.error()));
  }
  if (flags.wait == Duration::zero()) return RunChange(command, flags, arguments, invocation);
  const auto witnesses =
      FindWitnesses(invocation, WhomToAsk(command, flags, arguments, invocation));
  if (auto done = RunChange(command, flags, arguments, invocation); !done) return done;
  if (!invocation.has_changed()) return {};
  return AwaitEverywhere(invocation, witnesses, flags.wait);
}

/// Runs one command; the exit status is 2 for usage, but 1 where that is recorded.
int RunCommand(const Command& command, const Arguments& rest, Invocation& invocation) {
  const Environment& environment = invocation.environment();
  const bool is_admin = invocation.uses_admin();
  CommandFlags flags;
  Arguments arguments;
  std::vector<std::string> named;
  const Status parsed = ParseRest(command, rest, is_admin, &flags, &arguments, &named);
  // Of such an invocation nothing is recorded, so that usage ends with 2.
  const bool is_new = is_admin || command.is_ours || std::ranges::any_of(named, IsOurFlag);
  if (!parsed) {
    const bool is_help = parsed.error().code == ErrorCode::kNotFound;
    if (!is_help) environment.err << parsed.error().message << "\n";
    PrintCommandUsage(command, environment);
    // The original swallows this error.
    const bool is_told = is_new || IsUnsupportedFlag(command, parsed.error().message);
    return is_told && !is_help ? 2 : 0;
  }
  invocation.Begin(flags.output == "json" ? Output::kJson : Output::kText,
                   CommandLine(command, rest));
  CommandResult result = RunChecked(command, flags, arguments, invocation);
  if (!result && result.error().is_usage && is_new) result.error().is_recorded = false;
  invocation.PrintAnswer();
  if (result && !environment.out.flush()) {
    result = NewError(CommandError{false, "the answer can't be written to standard output", ""});
  }
  return result ? 0 : PrintError(invocation, command.name, result.error());
}

/// What the original takes for a question about everything.
bool IsNoName(const std::string& name) {
  return name.empty() || name.starts_with("-") || name == "help";
}

/// `help add-meta x` is `add-meta -h`; `help` and `help add-meta` alone show the whole.
bool IsHelpAboutOne(const Arguments& arguments, std::size_t at) {
  return arguments.size() > at + 2 && arguments[at] == "help" && !IsNoName(arguments[at + 1]);
}

int RefuseUnknown(const std::string& name, bool is_admin, const Environment& environment) {
  environment.err << "unknown command \"" << name << "\"\nRun '" << environment.program
                  << " help' for usage\n\n\n";
  return is_admin ? 2 : 1;
}

int RunParsed(const Arguments& arguments, std::size_t at, GlobalFlags flags, AuthType auth,
              const Environment& environment) {
  const bool is_help = at == arguments.size() || IsNoName(arguments[at]);
  if (is_help && !IsHelpAboutOne(arguments, at)) {
    PrintUsage(environment);
    return 0;
  }
  const std::string& name = arguments[is_help ? at + 1 : at];
  const Command* command = Find(name);
  if (command == nullptr) return RefuseUnknown(name, !flags.admin.empty(), environment);
  if (is_help) {
    PrintCommandUsage(*command, environment);
    return 0;
  }
  http::ClientOptions options;
  options.tls.insecure = flags.insecure;
  options.tls.ca_file = environment.ca_file;
  const auto client = http::Client::Create(environment.clock, options);
  if (!client) {
    environment.err << client.error().message << "\n";
    return 1;
  }
  Invocation invocation(std::move(flags), auth, environment, **client);
  const Arguments rest(arguments.begin() + static_cast<std::ptrdiff_t>(at) + 1, arguments.end());
  return RunCommand(*command, rest, invocation);
}

}  // namespace

int Run(const std::vector<std::string>& arguments, const Environment& environment) {
  GlobalFlags flags;
  flags.password = environment.password;
  flags.secret = environment.secret;
  const bool is_admin_name = environment.program == kAdminName;
  if (is_admin_name) flags.admin = kAdminAddress;
  std::size_t at = 0;
  if (const Status parsed = Declare(GlobalFlagTable(), &flags).Parse(arguments, &at, &flags.named);
      !parsed) {
    if (parsed.error().code == ErrorCode::kNotFound) {
      PrintUsage(environment);
      return 0;
    }
    // The original prints the message twice, around the usage text.
    environment.err << parsed.error().message << "\n";
    PrintUsage(environment);
    environment.err << parsed.error().message << "\n";
    return is_admin_name ? 2 : 1;
  }
  const auto auth = ParseAuthType(flags.auth_type);
  if (!auth) {
    environment.err << auth.error().message << "\n";
    return flags.admin.empty() ? 1 : 2;
  }
  if (flags.bind.find("://") != std::string::npos) {
    environment.err << "invalid -bind " << flags.bind
                    << ": it is host:port; for HTTPS there is -bind-tls\n";
    return flags.admin.empty() ? 1 : 2;
  }
  if (flags.timeout < Duration::zero()) {
    environment.err << "invalid -timeout: it is negative\n";
    return 2;
  }
  if (const Status read = ReadSecrets(environment.files, &flags); !read) {
    environment.err << read.error().message << "\n";
    return 1;
  }
  return RunParsed(arguments, at, std::move(flags), *auth, environment);
}

}  // namespace almanac::ctl
