// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds elements in the responses of S3, in which no element contains another of the same name.
//
// Layer: s3. Pure functions. They do not recurse, and take linear time for any input.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace almanac::s3 {

/// Returns the raw content of each complete element `name`, at any depth.
[[nodiscard]] std::vector<std::string_view> XmlElements(std::string_view xml,
                                                        std::string_view name);
/// Returns the decoded text of the first such element, or an empty string.
[[nodiscard]] std::string XmlText(std::string_view xml, std::string_view name);
[[nodiscard]] std::string XmlEscape(std::string_view text);

}  // namespace almanac::s3
