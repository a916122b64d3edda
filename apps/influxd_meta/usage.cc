// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "apps/influxd_meta/usage.h"

#include <algorithm>

#include "base/text/roff.h"

namespace almanac::apps {
namespace {

/// Appends `text` to `left`, and breaks it at spaces. Later lines begin in the same column.
std::string Wrapped(std::string left, std::string_view text) {
  constexpr std::size_t kWidth = 80;
  const std::size_t column = left.size();
  while (column + text.size() > kWidth) {
    const std::size_t end = text.rfind(' ', kWidth - column);
    if (end == std::string_view::npos) break;
    left.append(text.substr(0, end)).append("\n").append(column, ' ');
    text.remove_prefix(end + 1);
  }
  return left.append(text).append("\n");
}

/// Two columns; what breaks goes on in the right one.
std::string Row(std::string left, std::string_view right) {
  constexpr std::size_t kColumn = 25;
  left = "    " + left;
  left.resize(std::max(left.size() + 1, kColumn), ' ');
  return Wrapped(std::move(left), right);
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

}  // namespace

const std::vector<ServerCommandHelp>& ServerCommands() {
  static const std::vector<ServerCommandHelp> commands = {
      {ServerCommand::kConfig,
       "config",
       "print the effective configuration",
       "Prints the effective configuration as TOML.",
       {{"config", "path", "the configuration file to merge with the defaults"},
        {"hostname", "name", "overrides the configuration's hostname"},
        {"show-secrets", "", "print the secrets, instead of a word that a server refuses"}}},
      {ServerCommand::kHelp, "help", "print this help, or the help for one command", ""},
      {ServerCommand::kImport,
       "import",
       "bootstrap a cluster from the metadata of another one",
       "Bootstraps a one-member cluster from the metadata of another cluster, or from a backup. "
       "The meta directory must be empty. Credentials and TLS settings for -from default to "
       "those in the configuration.",
       {{"config", "path", "the server's configuration file"},
        {"from", "host:port", "the HTTP address of the old cluster's leader"},
        {"file", "path", "a file from influxd-ctl backup, instead of -from"},
        {"dry-run", "",
         "check the configuration, the directory and the source, and change nothing; the old "
         "servers can still run"},
        {"force", "",
         "import although the old cluster can still accept writes, or the source is not its last "
         "leader; changes can be lost"},
        {"from-tls", "", "use HTTPS for -from; -from-tls=false uses HTTP"},
        {"ca-file", "path", "also trust these certificate authorities for -from"},
        {"k", "", "do not verify the source's certificate"},
        {"secret-file", "path", "a file with the old cluster's internal-shared-secret"},
        {"user", "name",
         "authenticate as this user; only the reference sends password hashes to a user"},
        {"pwd-file", "path", "a file with the password of -user"}}},
      {ServerCommand::kManual, "manual", "print the manual page in roff format", ""},
      {ServerCommand::kRecover,
       "recover",
       "turn this node into a one-member cluster after a permanent loss of quorum",
       "Turns this node into a one-member cluster. Use it only when a majority of the members is "
       "permanently lost. If a majority remains, remove the lost members instead, with "
       "influxd-ctl remove-meta -force. "
       "Stop the server and copy its meta directory first.",
       {{"config", "path", "the server's configuration file"},
        {"y", "", "do not ask for confirmation"}}},
      {ServerCommand::kRun,
       "run",
       "run the server (the default)",
       "Runs the InfluxDB meta server.",
       {{"config", "path",
         "the configuration file; default: $INFLUXDB_META_CONFIG_PATH, "
         "~/.influxdb/influxdb-meta.conf or /etc/influxdb/influxdb-meta.conf"},
        {"single-server", "",
         "bootstrap a one-member cluster without add-meta, unless this server was removed from a "
         "cluster. Remove the flag after adding members: with it, a server that loses its "
         "directory bootstraps an empty cluster"},
        {"hostname", "name", "the name by which other hosts reach this node; overrides hostname"},
        {"pidfile", "path", "write the process id to this file"}}},
      {ServerCommand::kVersion, "version", "print the version", ""},
  };
  return commands;
}

std::string UsageText(ServerCommand command) {
  const auto help = std::ranges::find(ServerCommands(), command, &ServerCommandHelp::command);
  if (help == ServerCommands().end() || help->about.empty()) return HelpText();
  std::string out = Wrapped("", help->about) + "\nUsage: influxd-meta " + std::string(help->name) +
                    " [flags]\n\n";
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
      ".SH DESCRIPTION\nStores and replicates the metadata of a cluster: databases, "
      "retention policies, shard groups, users and nodes. The servers use Raft, so a majority "
      "of them must be running. influxd\\-ctl(1) forms a cluster and operates it.\n.SH COMMANDS\n";
  for (const ServerCommandHelp& command : ServerCommands()) {
    out += ".SS " + RoffText(command.name) + "\n" +
           RoffText(command.about.empty() ? command.summary : command.about) + "\n";
    for (const ServerFlagHelp& flag : command.flags) {
      out += ".TP\n\\fB\\-" + RoffText(flag.name) + "\\fR";
      if (!flag.value.empty()) out += " \\fI" + RoffText(flag.value) + "\\fR";
      out += "\n" + RoffText(flag.text) + "\n";
    }
  }
  return out +
         ".SH SIGNALS\nTERM and INT stop the server; a leader first transfers leadership. HUP "
         "reloads the certificates.\n.SH ENVIRONMENT\n.TP\n.B INFLUXDB_META_CONFIG_PATH\nthe "
         "configuration file\n.TP\n.B INFLUXDB_<SECTION>_<KEY>\noverrides a key of the "
         "configuration, as in INFLUXDB_META_HTTP_BIND_ADDRESS\n.TP\n"
         ".B INFLUXD_META_EX_CONFIG\nif true, a configuration error exits with 78 instead of 1\n"
         ".SH FILES\n.TP\n"
         ".I /etc/influxdb/influxdb\\-meta.conf\nthe configuration; influxd\\-ctl "
         "check\\-config checks it\n.SH SEE ALSO\n.BR influxd\\-ctl (1)\n";
}

}  // namespace almanac::apps
