// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Follows symbolic links, which FileSystem never does.
//
// Layer: base.
#pragma once

#include <string>

#include "base/error.h"

namespace almanac {

/// The absolute path, free of links, that `link` leads to. kPrecondition if it leads nowhere.
[[nodiscard]] Result<std::string> FollowLink(const std::string& link);

}  // namespace almanac
