// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Passwords and secrets in files. A byte-order mark, the encoding, line ends and blank lines are
// added by editors and shells, and are no part of the credential. Spaces on its line are.
//
// Layer: credentials.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/error.h"
#include "base/os/file_system.h"

namespace almanac::credentials {

struct SavedCredential {
  std::string value;
  /// The file's bytes without the last line end, if they differ from `value`. Earlier releases sent
  /// and stored these, so a server that refuses `value` may accept them.
  std::optional<std::string> verbatim;
};

[[nodiscard]] SavedCredential ParseCredential(std::string_view bytes);
[[nodiscard]] Result<SavedCredential> ReadCredential(FileSystem& files, const std::string& path);

/// The warning for a server that accepted `verbatim` but not `value`.
[[nodiscard]] std::string VerbatimWarning(const std::string& path);

}  // namespace almanac::credentials
