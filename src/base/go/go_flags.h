// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Command-line flags as the original tools take them: -x and --x alike, -flag=value or -flag value,
// parsing stops at the first argument that is no flag, and the error texts that scripts know.
//
// Layer: base. No library of the distribution stops at the first argument and has these texts
// (docs/internals/decisions).
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/error.h"

namespace almanac {

/// Declares flags, then parses once. Targets keep their value (the default) unless the flag is
/// given. Thread-compatible.
class GoFlags {
 public:
  GoFlags& String(std::string name, std::string* target);
  GoFlags& Bool(std::string name, bool* target);
  GoFlags& DurationValue(std::string name, Duration* target);
  /// Calls `set` with the value of each occurrence. Its error ends the parsing.
  GoFlags& Value(std::string name, std::function<Status(std::string_view)> set);

  /// Parses `arguments` from `*at` on and leaves `*at` at the first one that is no flag ("--" is
  /// skipped).
  ///
  /// kInvalid with Go's text: `flag provided but not defined: -x`, `flag needs an argument: -x`,
  /// ... and `flag: help requested` (kNotFound) for -h and -help.
  /// `named`: gets the names of the flags that were given, at an error up to the one that is wrong
  /// unless that is none of these.
  [[nodiscard]] Status Parse(const std::vector<std::string>& arguments, std::size_t* at,
                             std::vector<std::string>* named = nullptr) const;

 private:
  struct Flag {
    std::string name;
    bool is_bool = false;
    std::function<Status(std::string_view)> set;
  };
  [[nodiscard]] const Flag* Find(std::string_view name) const;
  std::vector<Flag> flags_;
};

}  // namespace almanac
