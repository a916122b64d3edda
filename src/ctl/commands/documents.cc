// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-ctl manual and influxd-ctl version. The manual page comes from the same rows as the help.
#include <ostream>
#include <string>
#include <string_view>

#include "base/text/roff.h"
#include "ctl/command_line/help.h"
#include "ctl/commands/definitions.h"
#include "ctl/connection/layers.h"

namespace almanac::ctl {
namespace {

template <typename Values>
void PrintManualFlags(const FlagTable<Values>& table, std::ostream& out) {
  for (const FlagSpec<Values>& flag : table) {
    out << ".TP\n\\fB\\-" << RoffText(flag.name) << "\\fR";
    if (!flag.value.empty()) out << " \\fI" << RoffText(flag.value) << "\\fR";
    out << "\n" << RoffText(flag.help) << "\n";
  }
}

void PrintManualCommand(const Command& command, std::ostream& out) {
  out << ".SS " << RoffText(command.name);
  if (!command.arguments.empty()) out << " " << RoffText(command.arguments);
  out << "\n" << RoffText(command.summary) << "\n";
  PrintManualFlags(command.flags, out);
}

CommandResult PrintManual(Invocation& invocation, const CommandFlags& /*flags*/,
                          const Arguments& arguments) {
  if (!arguments.empty()) return NewError(ExtraArguments(arguments).error());
  std::ostream& out = invocation.out();
  out << ".TH INFLUXD\\-CTL 1\n.SH NAME\ninfluxd\\-ctl \\- operates the metadata servers and data "
         "nodes of a cluster\n.SH SYNOPSIS\n.B influxd\\-ctl\n[\\fIflags\\fR] \\fIcommand\\fR "
         "[\\fIcommand flags\\fR] [\\fIarguments\\fR]\n.SH DESCRIPTION\nSends requests to one meta "
         "node over HTTP. Write a flag as \\-x or \\-\\-x, followed by its value or by \"=\" and "
         "its value. Flags may follow the arguments, except that the commands of "
         "chengshiwen/influxdb-cluster take their own flags first. When called as influxd_ctl, it "
         "uses a server's admin service. With \\-o json, a result is one line on standard output, "
         "and an error is one line {\"error\": {\"command\", \"cause\", \"node\", \"status\", "
         "\"next\"}} on standard error; errors in flags are printed as text.\n.SH FLAGS\n";
  PrintManualFlags(GlobalFlagTable(), out);
  for (const CommandGroup& group : CommandGroups()) {
    out << ".SH COMMANDS: " << RoffText(group.title) << "\n";
    for (const std::string_view name : group.names) PrintManualCommand(*FindCommand(name), out);
  }
  out << ".SH EXIT STATUS\n0 for success, 1 for failure, 2 for usage. The commands of "
         "chengshiwen/influxdb-cluster exit with 1 for a wrong argument or an unknown "
         "flag; join and leave exit with 0 when they find no node. The command status "
         "exits with 0 for ok, 1 for warning, 2 for critical, and 3 if it gets no verdict, also "
         "for usage.\n.SH ENVIRONMENT\n"
         "A flag overrides its variable, and a variable overrides the profile.\n";
  for (const FlagSpec<GlobalFlags>& flag : GlobalFlagTable()) {
    out << ".TP\n.B " << VariableOf(flag.name) << "\ninstead of \\-" << RoffText(flag.name) << "\n";
  }
  out << ".TP\n.B INFLUXD_CTL_NEW_PWD\ninstead of \\-new\\-pwd\\-file\n"
         ".TP\n.B SSL_CERT_FILE\ncertificate authorities to trust in addition to the system's\n"
         ".SH FILES\n.TP\n.I $XDG_CONFIG_HOME/influxd\\-ctl/profiles.toml\n"
         "A table [name] per profile, whose keys are the flags above. A first line default = "
         "\"name\" selects the profile for commands that name no server. XDG_CONFIG_HOME defaults "
         "to ~/.config.\n.SH SEE ALSO\n.BR influxd\\-meta (8)\n";
  return {};
}

CommandResult PrintVersion(Invocation& invocation, const CommandFlags& /*flags*/,
                           const Arguments& arguments) {
  if (!arguments.empty()) return NewError(ExtraArguments(arguments).error());
  const Environment& environment = invocation.environment();
  invocation.out() << "influxd-ctl v" << environment.version << " (" << environment.build << ")\n";
  invocation.SetAnswer(JsonObject()
                           .Text("version", environment.version)
                           .Text("build", environment.build)
                           .ToString());
  return {};
}

}  // namespace

Command ManualCommand() {
  return {.name = "manual",
          .summary = "print the manual page in roff format",
          .run = PrintManual,
          .asks = Asks::kNoServer,
          .prints = Prints::kDocument,
          .is_ours = true,
          .ignores_settings = true};
}

Command VersionCommand() {
  return {.name = "version",
          .summary = "print the version of this tool",
          .run = PrintVersion,
          .asks = Asks::kNoServer,
          .is_ours = true,
          .ignores_settings = true};
}

}  // namespace almanac::ctl
