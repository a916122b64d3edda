// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads the XML with which S3 responds.
//
// Layer: s3. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace almanac::s3 {

struct XmlElement {
  std::string name{};
  std::string text{};
  std::vector<XmlElement> children{};

  /// The children of that name.
  [[nodiscard]] std::vector<const XmlElement*> All(std::string_view child) const;
  /// The text of the first such child, or an empty string.
  [[nodiscard]] std::string TextOf(std::string_view child) const;
};

/// Returns the root. It is empty unless `xml` is a whole document without a DOCTYPE, and no deeper
/// than those of S3.
[[nodiscard]] XmlElement ParseXml(std::string_view xml);
[[nodiscard]] std::string XmlEscape(std::string_view text);

}  // namespace almanac::s3
