// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-ctl config: the tool's own settings, and where each of them comes from. Not in the
// original.
#include <algorithm>
#include <ostream>

#include "base/go/go_duration.h"
#include "ctl/commands.h"
#include "ctl/output/table.h"

namespace almanac::ctl {
namespace {

struct Setting {
  std::string name;
  std::string value;
  std::string source;
};

std::string ValueOf(const FlagSpec<GlobalFlags>& flag, const GlobalFlags& flags) {
  if (const auto* boolean = std::get_if<bool GlobalFlags::*>(&flag.target)) {
    return flags.**boolean ? "true" : "false";
  }
  if (const auto* text = std::get_if<std::string GlobalFlags::*>(&flag.target)) {
    return flags.**text;
  }
  return FormatGoDuration(flags.*std::get<Duration GlobalFlags::*>(flag.target));
}

bool IsNamed(const GlobalFlags& flags, std::string_view name) {
  return std::ranges::find(flags.named, name) != flags.named.end();
}

/// A secret says whether it is there, and whence; never what it is.
Setting SecretSetting(const Invocation& invocation, const std::string& name,
                      const std::string& value, const std::string& path,
                      const std::string& variable, const std::string& in_environment) {
  Setting setting{name, value.empty() ? "not set" : "set", "default"};
  if (!path.empty()) {
    setting.source = "file " + path;
  } else if (IsNamed(invocation.flags(), name)) {
    setting.source = "flag";
  } else if (!in_environment.empty()) {
    setting.source = "environment " + variable;
  }
  return setting;
}

std::vector<Setting> Settings(const Invocation& invocation) {
  const GlobalFlags& flags = invocation.flags();
  const Environment& environment = invocation.environment();
  std::vector<Setting> out;
  for (const FlagSpec<GlobalFlags>& flag : GlobalFlagTable()) {
    const std::string name(flag.name);
    if (name == "pwd") {
      out.push_back(SecretSetting(invocation, name, flags.password, flags.password_file,
                                  "INFLUXD_CTL_PWD", environment.password));
    } else if (name == "secret") {
      out.push_back(SecretSetting(invocation, name, flags.secret, flags.secret_file,
                                  "INFLUXD_CTL_SECRET", environment.secret));
    } else {
      const bool is_implied = name == "auth-type" && invocation.auth() != AuthType::kNone;
      const bool by_name = name == "admin" && invocation.uses_admin();
      out.push_back({name, ValueOf(flag, flags),
                     IsNamed(flags, name) ? "flag"
                     : is_implied         ? "credential flags"
                     : by_name            ? "name " + environment.program
                                          : "default"});
    }
  }
  const std::string& authorities = environment.ca_file;
  out.push_back({"authorities", authorities.empty() ? "the system's" : authorities,
                 authorities.empty() ? "default" : "environment SSL_CERT_FILE"});
  return out;
}

}  // namespace

CommandResult ShowConfig(Invocation& invocation, const CommandFlags& /*flags*/,
                         const Arguments& arguments) {
  if (!arguments.empty()) return NewError(ExtraArguments(arguments).value());
  std::vector<TableRow> rows = {{"Setting", "Value", "From"}};
  std::string list;
  for (const Setting& setting : Settings(invocation)) {
    rows.push_back({setting.name, setting.value, setting.source});
    list += (list.empty() ? "" : ",") + JsonObject()
                                            .Text("name", setting.name)
                                            .Text("value", setting.value)
                                            .Text("from", setting.source)
                                            .ToString();
  }
  invocation.SetAnswer(JsonObject().Raw("settings", "[" + list + "]").ToString());
  PrintSpaceTable(rows, invocation.out());
  return {};
}

}  // namespace almanac::ctl
