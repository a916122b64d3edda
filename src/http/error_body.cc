// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "http/error_body.h"

#include <algorithm>
#include <cstddef>

#include "base/text/utf8.h"

namespace almanac::http {
namespace {

constexpr std::string_view kLowerHex = "0123456789abcdef";
constexpr std::size_t kErrorHeaderBytesMax = 1024;

void AppendAscii(std::string& out, char c) {
  const auto byte = static_cast<unsigned char>(c);
  switch (c) {
    case '"':
      out += "\\\"";
      return;
    case '\\':
      out += "\\\\";
      return;
    case '\n':
      out += "\\n";
      return;
    case '\r':
      out += "\\r";
      return;
    case '\t':
      out += "\\t";
      return;
    default:
      break;
  }
  if (byte < 0x20 || c == '<' || c == '>' || c == '&') {
    out += "\\u00";
    out += kLowerHex[byte >> 4];
    out += kLowerHex[byte & 15];
  } else {
    out += c;
  }
}

}  // namespace

void AppendJsonQuoted(std::string& out, std::string_view text) {
  out += '"';
  while (!text.empty()) {
    const std::size_t bytes = Utf8CharacterBytes(text);
    if (bytes == 0) {
      out += "\\ufffd";
    } else if (bytes == 1) {
      AppendAscii(out, text[0]);
    } else if (text.starts_with("\u2028")) {
      out += "\\u2028";
    } else if (text.starts_with("\u2029")) {
      out += "\\u2029";
    } else {
      out += text.substr(0, bytes);
    }
    text.remove_prefix(bytes == 0 ? 1 : bytes);
  }
  out += '"';
}

std::string JsonQuote(std::string_view text) {
  std::string out;
  out.reserve(text.size() + 2);
  AppendJsonQuoted(out, text);
  return out;
}

std::string HtmlEscape(std::string_view text) {
  std::string out;
  out.reserve(text.size());
  for (const char c : text) {
    switch (c) {
      case '<':
        out += "&lt;";
        break;
      case '>':
        out += "&gt;";
        break;
      case '&':
        out += "&amp;";
        break;
      case '\'':
        out += "&#39;";
        break;
      case '"':
        out += "&#34;";
        break;
      default:
        out += c;
    }
  }
  return out;
}

Response ErrorResponse(int status, std::string_view message) {
  Response response;
  response.status = status;
  response.headers.Set("Content-Type", "application/json");
  if (status == 401) {
    response.headers.Set("WWW-Authenticate", "Basic realm=\"InfluxDB\"");
  } else if (status < 200 || status > 299) {
    std::string text(message.substr(0, kErrorHeaderBytesMax));
    std::ranges::replace_if(text, [](char c) { return c == '\n' || c == '\r'; }, ' ');
    response.headers.Set("X-Influxdb-Error", TrimSpace(text));
  }
  response.body = Body("{\"error\":" + JsonQuote(message) + "}");
  return response;
}

}  // namespace almanac::http
