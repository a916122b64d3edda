// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The places that a global flag can be set in: the command line, the environment and a profile.
//
// Layer: ctl.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "base/error.h"
#include "ctl/invocation.h"

namespace almanac::ctl {

struct GivenValue {
  std::string text;    ///< As on a command line.
  std::string source;  ///< "flag", "environment INFLUXD_CTL_BIND", "profile prod"
};

/// The values of one place, by flag name. Each is valid for the type of its flag.
using Layer = std::map<std::string, GivenValue, std::less<>>;

/// "INFLUXD_CTL_BIND_TLS" for "bind-tls".
[[nodiscard]] std::string VariableOf(std::string_view flag);
[[nodiscard]] std::string FlagText(const FlagSpec<GlobalFlags>& flag, const GlobalFlags& flags);
/// kInvalid if `text` is not a value of the flag's type.
[[nodiscard]] Status SetFlag(std::string_view flag, const std::string& text, GlobalFlags* flags);

/// The flags that `parsed` names.
[[nodiscard]] Layer CommandLineLayer(const GlobalFlags& parsed);
/// An empty variable counts as not set.
[[nodiscard]] Result<Layer> EnvironmentLayer(const Environment& environment);

/// Below $XDG_CONFIG_HOME or $HOME/.config; empty if neither variable is set.
[[nodiscard]] std::string ProfileFilePath(const Environment& environment);
/// The profile `name`. For an empty `name`: the file's default profile, whose name the layer holds
/// as "profile", or an empty layer if there is none. Paths in it are made absolute.
[[nodiscard]] Result<Layer> ProfileLayer(const Environment& environment, const std::string& name);

}  // namespace almanac::ctl
