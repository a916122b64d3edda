// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What -o json prints, put together field by field in the order in which it is read.
//
// Layer: ctl.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "http/error_body.h"

namespace almanac::ctl {

[[nodiscard]] inline std::string JsonList(const std::vector<std::string>& texts) {
  std::string out = "[";
  for (const std::string& text : texts) {
    if (out.size() > 1) out += ',';
    http::AppendJsonQuoted(out, text);
  }
  return out + "]";
}

class JsonObject {
 public:
  /// `json` as it is.
  JsonObject& Raw(std::string_view key, std::string_view json) {
    if (!fields_.empty()) fields_ += ',';
    http::AppendJsonQuoted(fields_, key);
    fields_ += ':';
    fields_ += json;
    return *this;
  }
  JsonObject& Text(std::string_view key, std::string_view value) {
    return Raw(key, http::JsonQuote(value));
  }
  /// Nothing where there is no text.
  JsonObject& TextIfAny(std::string_view key, std::string_view value) {
    return value.empty() ? *this : Text(key, value);
  }
  JsonObject& Number(std::string_view key, std::uint64_t value) {
    return Raw(key, std::to_string(value));
  }
  JsonObject& Flag(std::string_view key, bool value) { return Raw(key, value ? "true" : "false"); }
  JsonObject& Texts(std::string_view key, const std::vector<std::string>& values) {
    return Raw(key, JsonList(values));
  }

  [[nodiscard]] bool empty() const { return fields_.empty(); }
  [[nodiscard]] std::string ToString() const { return "{" + fields_ + "}"; }

 private:
  std::string fields_;
};

}  // namespace almanac::ctl
