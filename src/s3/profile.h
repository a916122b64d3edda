// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads a profile from the config and credentials files of Amazon's tools.
//
// Layer: s3.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"
#include "base/os/file_system.h"
#include "http/client/environment.h"

namespace almanac::s3 {

/// Lines that are indented below "s3 =" have keys such as "s3.endpoint_url".
using Section = std::map<std::string, std::string>;

/// Returns the keys of the chosen profile in both files, and those of its "services" section.
[[nodiscard]] Result<Section> ReadProfile(const http::VariableReader& variable, FileSystem& files);

/// Splits `text` as a shell does, without expansions. Returns no words if a quote is not closed.
[[nodiscard]] std::vector<std::string> SplitQuotedWords(std::string_view text);

}  // namespace almanac::s3
