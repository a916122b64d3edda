// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "s3/xml.h"

#include <algorithm>
#include <climits>
#include <memory>
#include <utility>

#include <expat.h>

namespace almanac::s3 {
namespace {

constexpr std::size_t kXmlDepthMax = 16;

struct XmlReading {
  XML_Parser parser;
  std::vector<XmlElement> open{1};  ///< The first one stands for the document.

  static XmlReading& Of(void* data) { return *static_cast<XmlReading*>(data); }
};

}  // namespace

std::vector<const XmlElement*> XmlElement::All(std::string_view child) const {
  std::vector<const XmlElement*> found;
  for (const XmlElement& each : children) {
    if (each.name == child) found.push_back(&each);
  }
  return found;
}

std::string XmlElement::TextOf(std::string_view child) const {
  const auto found = std::ranges::find(children, child, &XmlElement::name);
  return found == children.end() ? "" : found->text;
}

XmlElement ParseXml(std::string_view xml) {
  // A server sends white space to keep a slow request alive.
  xml.remove_prefix(std::min(xml.find_first_not_of(" \t\r\n"), xml.size()));
  const std::unique_ptr<XML_ParserStruct, decltype(&XML_ParserFree)> parser(
      XML_ParserCreate(nullptr), XML_ParserFree);
  if (!parser || xml.size() > INT_MAX) return {};
  XmlReading reading{parser.get()};
  XML_SetUserData(parser.get(), &reading);
  XML_SetStartDoctypeDeclHandler(parser.get(),
                                 [](void* data, const char*, const char*, const char*, int) {
                                   XML_StopParser(XmlReading::Of(data).parser, XML_FALSE);
                                 });
  XML_SetStartElementHandler(parser.get(), [](void* data, const char* name, const char**) {
    XmlReading& at = XmlReading::Of(data);
    at.open.push_back({name});
    if (at.open.size() > kXmlDepthMax) XML_StopParser(at.parser, XML_FALSE);
  });
  XML_SetCharacterDataHandler(parser.get(), [](void* data, const char* text, int size) {
    XmlReading::Of(data).open.back().text.append(text, static_cast<std::size_t>(size));
  });
  XML_SetEndElementHandler(parser.get(), [](void* data, const char*) {
    std::vector<XmlElement>& open = XmlReading::Of(data).open;
    open[open.size() - 2].children.push_back(std::move(open.back()));
    open.pop_back();
  });
  const bool is_whole =
      XML_Parse(parser.get(), xml.data(), static_cast<int>(xml.size()), XML_TRUE) == XML_STATUS_OK;
  return is_whole ? std::move(reading.open.at(0).children.at(0)) : XmlElement();
}

std::string XmlEscape(std::string_view text) {
  std::string escaped;
  for (const char c : text) {
    escaped += c == '&' ? "&amp;" : c == '<' ? "&lt;" : c == '>' ? "&gt;" : std::string(1, c);
  }
  return escaped;
}

}  // namespace almanac::s3
