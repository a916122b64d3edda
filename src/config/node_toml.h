// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The TOML of a data node's configuration. The node's library takes much that the standard and
// toml++ forbid: leading zeros, a trailing comma or repeated key in an inline table, a lone
// carriage return as a line's end, and any bytes in strings and comments.
//
// Layer: config, private to it. Pure.
#pragma once

#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/error.h"

namespace almanac::server {

struct NodeSetting {
  /// A number or a date, as it is written.
  struct Number {
    std::string text;
  };
  /// The first alternative stands for all types that no reader needs, such as tables.
  using Value = std::variant<std::monostate, bool, std::string, std::vector<std::string>, Number>;

  std::string section{};  ///< Empty at the top level.
  std::string key{};
  Value value{};
};

/// The settings of the top level and of its tables, in the file's order. It accepts whatever the
/// node does, and leaves it to the node to refuse a repeated key or a malformed number. An error
/// names the line, but quotes nothing.
[[nodiscard]] Result<std::vector<NodeSetting>> ParseNodeToml(std::string_view bytes);

}  // namespace almanac::server
