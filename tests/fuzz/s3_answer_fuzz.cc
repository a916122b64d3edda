// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The XML with which an S3 server responds.
#include <string>
#include <string_view>

#include "base/check.h"
#include "fuzz_target.h"
#include "s3/xml.h"

namespace almanac::fuzz {

void RunOne(std::string_view input) {
  for (const std::string_view entry : s3::XmlElements(input, "Contents")) {
    CHECK(s3::XmlText(entry, "Key").size() <= entry.size());
  }
  CHECK(s3::XmlText("<Key>" + s3::XmlEscape(input) + "</Key>", "Key") == input);
}

}  // namespace almanac::fuzz
