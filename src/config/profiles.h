// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The profile file of influxd-ctl: a TOML table per connection, whose keys are global flags.
//
// Layer: config. Pure. The tool checks the keys and their values.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"

namespace almanac::server {

struct ProfileEntry {
  std::string key;
  std::string value;  ///< As on a command line; commas join the items of a list.
  std::size_t line = 0;
  bool is_list = false;
};

struct Profiles {
  std::string default_name;  ///< The top-level key `default`; empty if there is none.
  std::map<std::string, std::vector<ProfileEntry>> by_name;
};

/// kInvalid names the line, and never quotes a value.
[[nodiscard]] Result<Profiles> ParseProfiles(std::string_view bytes);

}  // namespace almanac::server
