// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Passwords and secrets in files. A byte-order mark, the encoding, line ends and blank lines are
// added by editors and shells, and are no part of the credential. Spaces on its line are.
//
// Layer: credentials.
#pragma once

#include <string>

#include "base/error.h"
#include "base/os/file_system.h"

namespace almanac::credentials {

[[nodiscard]] Result<std::string> ReadCredential(FileSystem& files, const std::string& path);

}  // namespace almanac::credentials
