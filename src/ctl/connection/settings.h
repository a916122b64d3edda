// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Combines the command line, the environment and a profile into the settings of one run.
//
// Layer: ctl.
#pragma once

#include <string>
#include <vector>

#include "base/error.h"
#include "ctl/invocation.h"

namespace almanac::ctl {

/// Completes `flags`, which hold the command line. A flag overrides its variable, and a variable
/// overrides the profile. The default profile applies only if no other place names a server, so its
/// credentials never go to another cluster. Also chooses the authentication method, and fills
/// `flags->sources`. Returns the warnings for a person.
[[nodiscard]] Result<std::vector<std::string>> ApplySettings(const Environment& environment,
                                                             GlobalFlags* flags);

/// Reads -pwd-file and -secret-file into the password and the secret. The error names the flag.
[[nodiscard]] Status ReadSecrets(FileSystem* files, AuthType auth, GlobalFlags* flags);

}  // namespace almanac::ctl
