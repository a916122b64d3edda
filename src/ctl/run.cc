// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/run.h"

#include <algorithm>
#include <ostream>
#include <string_view>
#include <utility>

#include "base/go/go_time.h"
#include "base/os/named_file.h"
#include "base/text/nearest_word.h"
#include "base/text/shell_word.h"
#include "ctl/command_line/flag_order.h"
#include "ctl/command_line/help.h"
#include "ctl/commands.h"
#include "ctl/connection/server_choice.h"
#include "ctl/connection/settings.h"
#include "ctl/dry_run/confirm_loss.h"
#include "ctl/dry_run/plans.h"
#include "ctl/lost_quorum.h"
#include "ctl/output/table.h"
#include "ctl/status/command.h"
#include "ctl/survey.h"
#include "ctl/wait.h"

namespace almanac::ctl {
namespace {

constexpr std::string_view kAdminName = "influxd_ctl";
constexpr std::string_view kAdminAddress = "localhost:8084";

bool HasUnrecordedFlag(const Command& command, const Arguments& rest) {
  return std::ranges::any_of(rest, [&command](std::string_view word) {
    if (word.starts_with("--")) word.remove_prefix(1);
    return std::ranges::count(command.unrecorded_flags, word.substr(0, word.find('='))) > 0;
  });
}

/// Whether the line is meant to run `status`. `at` is the position of the command, if it has one.
bool AsksForStatus(const Arguments& words, std::size_t at) {
  if (at < words.size() && (words[at] == "help" || FindCommand(words[at]) != nullptr)) {
    return words[at] == kStatusName;
  }
  return std::ranges::find(words, kStatusName) != words.end();
}

/// For a line whose flags were not parsed.
Output OutputNamedIn(const Arguments& words) {
  for (std::size_t i = 0; i < words.size(); ++i) {
    std::string flag = words[i].starts_with("--") ? words[i].substr(1) : words[i];
    if (flag == "-o" && i + 1 < words.size()) flag += "=" + words[i + 1];
    if (flag == "-o=json") return Output::kJson;
  }
  return Output::kText;
}

/// Ends a run whose command, at `at`, cannot start. Returns the exit status.
int RefuseToStart(const Environment& environment, const Arguments& words, std::size_t at,
                  const std::string& message, int status) {
  if (AsksForStatus(words, at)) return ReportNoVerdict(environment, OutputNamedIn(words), message);
  environment.err << PrintableText(message) << "\n";
  return status;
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
  for (const std::string& word : rest) line += " " + ShellWord(word);
  return line;
}

/// Adds the registered address to the error of a command that named a known host with a wrong port.
void HintAtRegisteredAddress(const NodeArguments& nodes, const Arguments& arguments,
                             Invocation& invocation, CommandError* error) {
  if (nodes.count == 0) return;
  const auto survey = Look(invocation, kCluster);
  if (!survey) return;
  for (std::size_t i = 0; i < nodes.count; ++i) {
    std::string hint = survey->HintAtPort(arguments[i], nodes.are_meta);
    if (!hint.empty()) {
      error->next = std::move(hint);
      error->is_next_quiet = false;
      return;
    }
    // A removal that failed with 500 or later may have taken the node off the list.
    if (nodes.are_removed && error->status >= 500) return;
    hint = survey->HintAtHost(arguments[i], nodes.are_meta);
    if (!hint.empty()) error->next = hint + (error->next.empty() ? "" : "; " + error->next);
  }
}

/// What it says where it fails for want of a leader may blame a node that is well: so this is told,
/// to whoever reads more than what is recorded.
CommandResult RunChange(const Command& command, const CommandFlags& flags,
                        const Arguments& arguments, Invocation& invocation) {
  CommandResult done = command.run(invocation, flags, arguments);
  if (!done && done.error().status != 0) {
    HintAtRegisteredAddress(command.change->nodes, arguments, invocation, &done.error());
  }
  const bool is_answered = !done && done.error().status != 0 && !invocation.uses_admin();
  const bool is_read = invocation.environment().has_reader || invocation.output() == Output::kJson;
  if (!is_answered || !is_read) return done;
  if (auto led = CheckIsLed(invocation); !led) done.error().next = std::move(led.error().message);
  return done;
}

bool NeedsOneServer(const Command& command, const CommandFlags& flags,
                    const Invocation& invocation) {
  if (command.is_offline != nullptr && command.is_offline(flags)) return false;
  return command.asks == Asks::kMetaNode ||
         (command.asks == Asks::kMetaNodeOrAdmin && !invocation.uses_admin());
}

/// influxd_ctl asks the admin service of its own host, which may be in another cluster than -bind.
CommandResult CheckBindIsUsed(const Command& command, const Invocation& invocation) {
  const GlobalFlags& flags = invocation.flags();
  if (command.asks != Asks::kMetaNodeOrAdmin || !invocation.uses_admin() ||
      flags.sources.contains("admin") || !std::ranges::contains(flags.named, "bind")) {
    return {};
  }
  const std::string first = flags.bind.substr(0, flags.bind.find(','));
  const std::string admin = first.substr(0, first.rfind(':')) + ":8084";
  const std::string& program = invocation.environment().program;
  return NewError(CommandError{true, program + " asks an admin service, and does not use -bind",
                               "use influxd-ctl instead, or name that service: " + program +
                                   " -admin " + ShellWord(admin) + invocation.Given(kTlsFlags) +
                                   invocation.Given(kUserFlags) + " " + invocation.command_line()});
}

/// The checks that every command has in common, its own, and then it or what it would do.
CommandResult RunChecked(const Command& command, const CommandFlags& flags,
                         const Arguments& arguments, Invocation& invocation) {
  if (flags.output != "text" && flags.output != "json") {
    return NewError(CommandError{true, "invalid -o: " + flags.output, "use text or json"});
  }
  const auto& sources = invocation.flags().sources;
  const bool takes_admin =
      command.asks == Asks::kMetaNodeOrAdmin || command.asks == Asks::kNoServer;
  if (!takes_admin && sources.contains("admin") && !sources.contains("bind")) {
    return NewError(CommandError{
        true, "the admin service does not support this command",
        "use -bind instead of -admin: " + invocation.Run("<host:8091>", command.name)});
  }
  if (auto used = CheckBindIsUsed(command, invocation); !used) return used;
  if (NeedsOneServer(command, flags, invocation)) {
    if (auto chosen = ChooseServer(invocation); !chosen) return chosen;
    if (command.name == "backup") {
      if (auto used = CheckChosenClusterIsUsed(invocation); !used) return used;
    }
  }
  if (command.change == nullptr) return command.run(invocation, flags, arguments);
  if (flags.wait < Duration::zero()) {
    return NewError(CommandError{true, "invalid -wait: must not be negative", ""});
  }
  const Change& change = *command.change;
  CommandResult checked = change.check(invocation, flags, arguments);
  if (checked && change.check_with_servers != nullptr) {
    checked = change.check_with_servers(invocation, flags, arguments);
  }
  if (!checked) return checked;
  if (flags.dry_run) {
    const auto plan = change.plan(invocation, flags, arguments);
    return plan ? PrintPlan(invocation, command.name, *plan)
                : CommandResult(NewError(plan.error()));
  }
  if (auto agreed = ConfirmLoss(invocation, change, flags, arguments); !agreed) {
    return agreed;
  }
  if (flags.wait == Duration::zero()) return RunChange(command, flags, arguments, invocation);
  const auto witnesses = FindWitnesses(
      invocation,
      change.find_server == nullptr ? kCluster : change.find_server(invocation, flags, arguments));
  if (auto done = RunChange(command, flags, arguments, invocation); !done) return done;
  if (!invocation.has_changed()) return {};
  return AwaitEverywhere(invocation, witnesses, flags.wait);
}

/// The reference refuses a flag after an argument. Returns the command to run instead, if it is
/// valid with the flags first; else an empty string.
std::string WithFlagsFirst(const Command& command, const Arguments& rest,
                           const Invocation& invocation) {
  const Arguments ordered = FlagsFirst(command, rest);
  CommandFlags flags;
  Arguments arguments;
  const bool is_valid = ordered != rest && command.change != nullptr &&
                        ParseRest(command, ordered, false, &flags, &arguments, nullptr) &&
                        command.change->check(invocation, flags, arguments);
  if (!is_valid) return "";
  return "flags go before arguments; run: " + invocation.Repeat(CommandLine(command, ordered));
}

CommandResult CheckFilters(const Command& command, CommandFlags* flags,
                           const std::vector<std::string>& named) {
  if (!command.refuses_empty_values) return {};
  for (const FlagSpec<CommandFlags>& flag : command.flags) {
    const FlagAddress address = flag.AddressIn(flags);
    const auto* text = std::get_if<std::string*>(&address);
    const auto* list = std::get_if<std::vector<std::string>*>(&address);
    const bool is_empty = (text != nullptr && (*text)->empty()) ||
                          (list != nullptr && std::ranges::any_of(**list, &std::string::empty));
    if (!is_empty || flag.name == "o") continue;
    if (std::ranges::find(named, flag.name) == named.end()) continue;
    return NewError(CommandError{true, "-" + std::string(flag.name) + " must not be empty",
                                 "give it a value, or leave it out"});
  }
  return {};
}

/// As in Go, a repeated flag keeps its last value. A filter then selects less than was meant.
void WarnOfRepeatedFilters(const Command& command, CommandFlags* flags,
                           const std::vector<std::string>& named, Invocation& invocation) {
  if (!command.refuses_empty_values) return;
  for (const FlagSpec<CommandFlags>& flag : command.flags) {
    const bool is_text = std::holds_alternative<std::string*>(flag.AddressIn(flags));
    if (!is_text || std::ranges::count(named, flag.name) < 2) continue;
    invocation.Warn("-" + std::string(flag.name) +
                    " is repeated, and only its last value counts; run one command for each value");
  }
}

/// Rewrites the values of the time flags in RFC 3339, and prints them if one was typed otherwise.
CommandResult ResolveTimeFlags(const Command& command, CommandFlags* flags,
                               Invocation& invocation) {
  const WallTime now = invocation.environment().clock.WallNow();
  std::string window;
  bool is_rewritten = false;
  for (const FlagSpec<CommandFlags>& flag : command.flags) {
    const FlagAddress address = flag.AddressIn(flags);
    if (flag.value != "time" || !std::holds_alternative<std::string*>(address)) continue;
    std::string& text = *std::get<std::string*>(address);
    if (text.empty()) continue;
    const std::string name = "-" + std::string(flag.name);
    const std::optional<WallTime> time = ParseFlagTime(text, now);
    if (!time) {
      return NewError({true, "invalid " + name + ": " + text, std::string(kTimeFormatAdvice)});
    }
    is_rewritten = is_rewritten || !ParseGoTime(text);
    text = FormatGoTime(*time);
    window += " " + name + " " + text;
  }
  if (is_rewritten) invocation.out() << "Window:" << window << "\n";
  return {};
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
  const bool is_new = is_admin || command.is_ours || std::ranges::any_of(named, IsOurFlag) ||
                      HasUnrecordedFlag(command, rest);
  if (!parsed) {
    const bool is_help = parsed.error().code == ErrorCode::kNotFound;
    if (!is_help) environment.err << parsed.error().message << "\n";
    PrintCommandUsage(command, environment, environment.err);
    if (!is_help && environment.has_reader) {
      environment.err << "\nnothing was done: " << parsed.error().message << "\n";
    }
    if (command.prints == Prints::kVerdict) {
      return ReportNoVerdict(environment, OutputNamedIn(rest), parsed.error().message);
    }
    if (is_help) return 0;
    return is_new ? 2 : 1;
  }
  invocation.Begin(flags.output == "json" ? Output::kJson : Output::kText,
                   CommandLine(command, rest));
  WarnOfRepeatedFilters(command, &flags, named, invocation);
  CommandResult result = CheckFilters(command, &flags, named);
  if (result) result = ResolveTimeFlags(command, &flags, invocation);
  if (result) result = RunChecked(command, flags, arguments, invocation);
  if (result && invocation.lacks_answer()) result = NewError({false, "not confirmed", ""});
  if (!result && result.error().is_usage && is_new) result.error().is_recorded = false;
  if (!result && result.error().is_usage && result.error().next.empty()) {
    result.error().next = WithFlagsFirst(command, rest, invocation);
  }
  invocation.PrintAnswer();
  if (result && !environment.out.flush()) {
    result = NewError(CommandError{false, "cannot write to standard output", ""});
  }
  if (command.prints == Prints::kVerdict) return FinishStatus(invocation, result);
  return result ? 0 : PrintError(invocation, command.name, result.error());
}

/// What the original takes for a question about everything.
bool IsNoName(const std::string& name) {
  return name.empty() || name.starts_with("-") || name == "help";
}

/// As in the reference, `help nonsense` prints the general help, and a further word sends the
/// command's help to stderr.
bool IsHelpAboutOne(const Arguments& arguments, std::size_t at) {
  if (arguments.size() < at + 2 || arguments[at] != "help") return false;
  return arguments.size() == at + 2 ? FindCommand(arguments[at + 1]) != nullptr
                                    : !IsNoName(arguments[at + 1]);
}

/// Whether the command prints the same with any settings, and so must work with broken ones.
bool IgnoresSettings(const Arguments& words, std::size_t at) {
  if (at == words.size() || IsNoName(words[at])) return true;
  const Command* command = FindCommand(words[at]);
  return command != nullptr && command->ignores_settings;
}

Status CheckServerFlags(const GlobalFlags& flags) {
  const auto origin = [&flags](const std::string& flag) {
    const auto found = flags.sources.find(flag);
    const bool is_flag = found == flags.sources.end() || found->second == "flag";
    return is_flag ? std::string() : " (from " + found->second + ")";
  };
  if (flags.bind.find("://") != std::string::npos) {
    return Fail(ErrorCode::kInvalid, "invalid -bind " + flags.bind + origin("bind") +
                                         ": write it as host:port; for HTTPS, add -bind-tls");
  }
  const auto named = [&](const std::string& flag, const CommandResult& checked) -> Status {
    if (checked) return {};
    return Fail(ErrorCode::kInvalid, "-" + flag + origin(flag) + ": " + checked.error().message);
  };
  for (const std::string& server : SplitServers(flags.bind)) {
    if (Status valid = named("bind", CheckAddress(server, "8091")); !valid) return valid;
  }
  return flags.admin.empty() ? Status() : named("admin", CheckAddress(flags.admin, "8084"));
}

void PrintUnknown(const std::string& name, const Environment& environment) {
  environment.err << "unknown command \"" << name << "\"\n";
  std::vector<std::string_view> names = {"help"};
  for (const Command& command : Commands()) names.push_back(command.name);
  // Scripts get the reference's exact response to a command in the wrong case, which is recorded.
  const auto is_same = [&name](std::string_view each) {
    return http::EqualsIgnoreCase(each, name);
  };
  if (!environment.has_reader && std::ranges::any_of(names, is_same)) return;
  const std::string suggestion = SuggestWord(name, names);
  if (!suggestion.empty()) environment.err << suggestion << "\n";
}

int RefuseUnknown(const std::string& name, bool is_admin, const Environment& environment) {
  PrintUnknown(name, environment);
  environment.err << "Run '" << environment.program << " help' for usage\n\n\n";
  return is_admin ? 2 : 1;
}

int RunParsed(const Arguments& arguments, std::size_t at, GlobalFlags flags, AuthType auth,
              const Environment& environment) {
  const bool is_help = at == arguments.size() || IsNoName(arguments[at]);
  if (is_help && !IsHelpAboutOne(arguments, at)) {
    PrintUsage(environment);
    // The reference prints nothing more and exits with 0, so only a terminal gets this line.
    if (environment.has_reader && at + 2 == arguments.size() && arguments[at] == "help" &&
        !IsNoName(arguments[at + 1])) {
      PrintUnknown(PrintableText(arguments[at + 1]), environment);
    }
    return 0;
  }
  const std::string& name = arguments[is_help ? at + 1 : at];
  const Command* command = FindCommand(name);
  if (command == nullptr) return RefuseUnknown(name, !flags.admin.empty(), environment);
  if (is_help) {
    PrintCommandUsage(*command, environment,
                      at + 2 == arguments.size() ? environment.out : environment.err);
    return 0;
  }
  const auto ca_file = RereadablePath(flags.ca_file);
  if (!ca_file) {
    return RefuseToStart(environment, arguments, at, "-ca-file: " + ca_file.error().message, 1);
  }
  Environment effective = environment;
  effective.ca_file = *ca_file;
  http::ClientOptions options;
  options.tls.insecure = flags.insecure;
  options.tls.ca_file = *ca_file;
  const auto client = http::Client::Create(environment.clock, options);
  if (!client) return RefuseToStart(environment, arguments, at, client.error().message, 1);
  Invocation invocation(std::move(flags), auth, effective, **client);
  const Arguments rest(arguments.begin() + static_cast<std::ptrdiff_t>(at) + 1, arguments.end());
  return RunCommand(*command, rest, invocation);
}

}  // namespace

int Run(const std::vector<std::string>& arguments, const Environment& environment) {
  const bool asks_version =
      arguments == Arguments{"-version"} || arguments == Arguments{"--version"};
  const Arguments words = asks_version ? Arguments{"version"} : OrderFlags(arguments);
  GlobalFlags flags;
  const bool is_admin_name = environment.program == kAdminName;
  if (is_admin_name) flags.admin = kAdminAddress;
  std::size_t at = 0;
  if (const Status parsed = Declare(GlobalFlagTable(), &flags).Parse(words, &at, &flags.named);
      !parsed) {
    if (AsksForStatus(words, words.size())) {
      return ReportNoVerdict(environment, OutputNamedIn(words), parsed.error().message,
                             "to list the flags, run: " + environment.program + " help");
    }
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
  const auto refuse = [&](const std::string& message, int status) {
    return RefuseToStart(environment, words, at, message, status);
  };
  if (AsksForStatus(words, at) && (at == words.size() || words[at] != kStatusName)) {
    return refuse("a flag lacks its value, or a stray word stands before \"status\"", 2);
  }
  if (!IgnoresSettings(words, at)) {
    const auto warnings = ApplySettings(environment, &flags);
    if (!warnings) return refuse(warnings.error().message, 2);
    for (const std::string& warning : *warnings) {
      if (environment.has_reader) environment.err << "warning: " << PrintableText(warning) << "\n";
    }
  }
  const auto auth = ParseAuthType(flags.auth_type);
  const int misused = flags.admin.empty() ? 1 : 2;
  if (!auth) return refuse(auth.error().message, misused);
  if (const Status valid = CheckServerFlags(flags); !valid) {
    return refuse(valid.error().message, misused);
  }
  if (flags.timeout < Duration::zero()) return refuse("invalid -timeout: must not be negative", 2);
  if (const Status read = ReadSecrets(environment.files, *auth, &flags); !read) {
    return refuse(read.error().message, 1);
  }
  return RunParsed(words, at, std::move(flags), *auth, environment);
}

}  // namespace almanac::ctl
