// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/directory_name.h"

#include <boost/locale/utf.hpp>
#include <boost/spirit/home/support/char_encoding/unicode/query.hpp>

namespace almanac::model {

bool IsStatementName(std::string_view name) {
  namespace utf = boost::locale::utf;
  using Properties = boost::spirit::ucd::properties;
  for (const char* at = name.begin(); at != name.end();) {
    const utf::code_point code = utf::utf_traits<char>::decode(at, name.end());
    if (code == utf::illegal || code == utf::incomplete) return false;
    // The node's tables are newer, so it may know a character that is unassigned here.
    if (code == ' ' || boost::spirit::ucd::get_category(code) == Properties::unassigned) continue;
    const auto kind = boost::spirit::ucd::get_major_category(code);
    if (kind == Properties::separator || kind == Properties::other) return false;
  }
  return IsDirectoryName(name);
}

}  // namespace almanac::model
