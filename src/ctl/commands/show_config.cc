// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-ctl config: the tool's own settings, and where each of them comes from. Not in the
// original.
#include <ostream>

#include "base/go/go_duration.h"
#include "ctl/commands/definitions.h"
#include "ctl/connection/layers.h"
#include "ctl/output/table.h"

namespace almanac::ctl {
namespace {

struct Setting {
  std::string name;
  std::string value;
  std::string source;
};

std::vector<Setting> Settings(const Invocation& invocation) {
  const GlobalFlags& flags = invocation.flags();
  const Environment& environment = invocation.environment();
  const auto source_of = [&](const std::string& name) -> std::string {
    if (const auto found = flags.sources.find(name); found != flags.sources.end()) {
      return found->second;
    }
    return name == "admin" && invocation.uses_admin() ? "name " + environment.program : "default";
  };
  std::vector<Setting> out;
  for (const FlagSpec<GlobalFlags>& flag : GlobalFlagTable()) {
    const std::string name(flag.name);
    std::string value = FlagText(flag, flags);
    if (name == "pwd" || name == "secret") value = value.empty() ? "not set" : "set";
    if (name == "timeout" && flags.timeout == Duration::zero() &&
        invocation.output() == Output::kText) {
      value = FormatGoDuration(kRequestPatience) + " for most requests";
    }
    out.push_back({name, value, source_of(name)});
  }
  out.push_back({"authorities", flags.ca_file.empty() ? "the system's" : flags.ca_file,
                 source_of("ca-file")});
  const bool is_moved = !environment.Variable("XDG_CONFIG_HOME").value_or("").empty();
  out.push_back({"profile file", ProfileFilePath(environment),
                 is_moved ? "environment XDG_CONFIG_HOME" : "default"});
  return out;
}

CommandResult ShowConfig(Invocation& invocation, const CommandFlags& /*flags*/,
                         const Arguments& arguments) {
  if (!arguments.empty()) return NewError(ExtraArguments(arguments).error());
  std::vector<TableRow> rows = {{"Setting", "Value", "From"}};
  boost::json::array list;
  for (const Setting& setting : Settings(invocation)) {
    rows.push_back({setting.name, setting.value, setting.source});
    list.push_back(JsonObject()
                       .Text("name", setting.name)
                       .Text("value", setting.value)
                       .Text("from", setting.source)
                       .json());
  }
  invocation.SetAnswer(JsonObject().Put("settings", list).ToString());
  PrintSpaceTable(rows, invocation.out());
  return {};
}

}  // namespace

Command ConfigCommand() {
  return {.name = "config",
          .summary = "show this tool's settings and their sources",
          .run = ShowConfig,
          .asks = Asks::kNoServer,
          .is_ours = true};
}

}  // namespace almanac::ctl
