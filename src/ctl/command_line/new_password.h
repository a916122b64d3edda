// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The password that `user create` and `user passwd` set. It is never a command-line argument.
//
// Layer: ctl.
#pragma once

#include <string>
#include <string_view>

#include "base/error.h"
#include "ctl/invocation.h"

namespace almanac::ctl {

/// Whether `text` is valid UTF-8. The server replaces invalid bytes in a JSON string, and would so
/// store another name or password.
[[nodiscard]] bool IsUtf8Text(std::string_view text);

/// Why a credential from a file may not be what its author typed, such as "has more than one line";
/// empty if there is no reason.
[[nodiscard]] std::string_view DescribeCredentialProblem(std::string_view text);

/// From `file` if that is not empty, else from INFLUXD_CTL_NEW_PWD, else from standard input. A
/// terminal is asked twice, without echo. Fails unless the server would store exactly what was
/// typed.
[[nodiscard]] Result<std::string> ReadNewPassword(const Environment& environment,
                                                  const std::string& file);

}  // namespace almanac::ctl
