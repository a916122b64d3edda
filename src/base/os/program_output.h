// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Runs another program and reads its output.
//
// Layer: base. Blocking.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/error.h"

namespace almanac {

/// Runs `command`, which must not be empty, without a shell, and returns its standard output. The
/// program is looked up in PATH, and inherits the environment, standard input and standard error.
/// It is killed if it exceeds a limit. Fails with kUnavailable unless the program exits with 0; the
/// error quotes neither the command nor its output.
[[nodiscard]] Result<std::string> ReadProgramOutput(const Clock& clock,
                                                    std::vector<std::string> command,
                                                    Duration timeout, std::size_t bytes_max);

}  // namespace almanac
