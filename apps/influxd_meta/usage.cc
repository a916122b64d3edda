// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "apps/influxd_meta/usage.h"

#include <algorithm>

#include "base/text/roff.h"

namespace almanac::apps {
namespace {

/// Two columns; what breaks goes on in the right one.
std::string Row(std::string left, std::string_view right) {
  constexpr std::size_t kColumn = 25;
  left = "    " + left;
  left.resize(std::max(left.size() + 1, kColumn), ' ');
  for (const char c : right) {
    left += c;
    if (c == '\n') left += std::string(kColumn, ' ');
  }
  return left + "\n";
}

std::string HelpText() {
  std::string out =
      "Configure and start an InfluxDB meta server.\n\nUsage: influxd-meta [command] "
      "[flags]\n\nThe commands are:\n\n";
  for (const ServerCommandHelp& command : ServerCommands()) {
    out += Row(std::string(command.name), command.summary);
  }
  return out + "\nUse \"influxd-meta <command> -h\" for the flags of a command.\n";
}

std::string OneLine(std::string_view text) {
  std::string out(text);
  std::ranges::replace(out, '\n', ' ');
  return out;
}

}  // namespace

const std::vector<ServerCommandHelp>& ServerCommands() {
  static const std::vector<ServerCommandHelp> commands = {
      {ServerCommand::kConfig,
       "config",
       "print the effective configuration",
       "Prints the effective configuration as TOML.",
       {{"config", "path", "the configuration file to merge with the defaults"},
        {"hostname", "name", "overrides the configuration's hostname"}}},
      {ServerCommand::kHelp, "help", "print this help text", ""},
      {ServerCommand::kImport,
       "import",
       "found a cluster with the metadata of another one",
       "Founds a cluster of one server that begins with metadata from elsewhere: of a cluster\n"
       "with other metadata servers, or of one that is lost. The meta directory must be empty.",
       {{"config", "path", "the configuration file of the server"},
        {"file", "path",
         "what influxd-ctl backup has saved, or what GET /?index=0 of the old server\n"
         "answered to the cluster's own token: others get no passwords"}}},
      {ServerCommand::kManual, "manual", "print the manual page, for man", ""},
      {ServerCommand::kRecover,
       "recover",
       "make this node a cluster of one after a quorum was lost for good",
       "Makes the state of this node a cluster of its own. For when most members are lost for\n"
       "good: with a majority left, remove the lost ones instead, with\n"
       "influxd-ctl remove-meta -force -tcpAddr.\n"
       "The server must not be running. Copy the meta directory before.",
       {{"config", "path", "the configuration file of the server"}, {"y", "", "don't ask"}}},
      {ServerCommand::kRun,
       "run",
       "run the server (the default)",
       "Runs the InfluxDB meta server.",
       {{"config", "path",
         "the configuration file; default: $INFLUXDB_META_CONFIG_PATH,\n"
         "~/.influxdb/influxdb-meta.conf or /etc/influxdb/influxdb-meta.conf"},
        {"single-server", "",
         "found a group of one at start, without add-meta; not on a server that was\nremoved from "
         "one. Take it out once others are added: with it, a server that\nlost its directory "
         "founds an empty cluster"},
        {"hostname", "name",
         "the host that others reach this node by; overrides the configuration"},
        {"pidfile", "path", "write the process id to this file"}}},
      {ServerCommand::kVersion, "version", "print the version", ""},
  };
  return commands;
}

std::string UsageText(ServerCommand command) {
  const auto help = std::ranges::find(ServerCommands(), command, &ServerCommandHelp::command);
  if (help == ServerCommands().end() || help->about.empty()) return HelpText();
  std::string out = std::string(help->about) + "\n\nUsage: influxd-meta " +
                    std::string(help->name) + " [flags]\n\n";
  for (const ServerFlagHelp& flag : help->flags) {
    std::string left = "-" + std::string(flag.name);
    if (!flag.value.empty()) left += " <" + std::string(flag.value) + ">";
    out += Row(std::move(left), flag.text);
  }
  return out;
}

std::string ManualText() {
  std::string out =
      ".TH INFLUXD\\-META 8\n.SH NAME\ninfluxd\\-meta \\- metadata server of a clustered "
      "InfluxDB 1.x\n.SH SYNOPSIS\n.B influxd\\-meta\n[\\fIcommand\\fR] [\\fIflags\\fR]\n"
      ".SH DESCRIPTION\nHolds, with others like it, the metadata of a cluster: databases, "
      "retention policies, shard groups, users and nodes. The servers agree by Raft; a majority "
      "of them must be up. influxd\\-ctl(1) forms a cluster and operates it.\n.SH COMMANDS\n";
  for (const ServerCommandHelp& command : ServerCommands()) {
    out += ".SS " + RoffText(command.name) + "\n" +
           RoffText(OneLine(command.about.empty() ? command.summary : command.about)) + "\n";
    for (const ServerFlagHelp& flag : command.flags) {
      out += ".TP\n\\fB\\-" + RoffText(flag.name) + "\\fR";
      if (!flag.value.empty()) out += " \\fI" + RoffText(flag.value) + "\\fR";
      out += "\n" + RoffText(OneLine(flag.text)) + "\n";
    }
  }
  return out +
         ".SH SIGNALS\nTERM and INT stop the server; a leader hands leadership over first. HUP "
         "reads the certificates again.\n.SH ENVIRONMENT\n.TP\n.B INFLUXDB_META_CONFIG_PATH\nthe "
         "configuration file\n.TP\n.B INFLUXDB_<SECTION>_<KEY>\noverrides a key of the "
         "configuration, as in INFLUXDB_META_HTTP_BIND_ADDRESS\n.SH FILES\n.TP\n"
         ".I /etc/influxdb/influxdb\\-meta.conf\nthe configuration; influxd\\-ctl "
         "check\\-config checks it\n.SH SEE ALSO\n.BR influxd\\-ctl (1)\n";
}

}  // namespace almanac::apps
