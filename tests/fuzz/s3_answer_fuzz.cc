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
  const s3::XmlElement root = s3::ParseXml(input);
  for (const s3::XmlElement* entry : root.All("Contents")) {
    const std::string key = entry->TextOf("Key");
    if (key.contains('\r')) continue;  // XML reads it as a line feed.
    CHECK(s3::ParseXml("<Key>" + s3::XmlEscape(key) + "</Key>").text == key);
  }
}

}  // namespace almanac::fuzz
