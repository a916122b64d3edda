// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Data nodes use the names of databases and retention policies as directories.
//
// Layer: model.
#pragma once

#include <string_view>

#include "base/limits.h"

namespace almanac::model {

[[nodiscard]] inline bool IsDirectoryName(std::string_view name) {
  return !name.empty() && name.size() <= limits::kNameBytesMax && name != "." && name != ".." &&
         name.find_first_of(std::string_view("/\\\0", 3)) == std::string_view::npos;
}

/// Whether a data node also accepts the name in a statement, which needs printable characters.
/// Apply() must not use this, because the result depends on a library's tables.
[[nodiscard]] bool IsStatementName(std::string_view name);

}  // namespace almanac::model
