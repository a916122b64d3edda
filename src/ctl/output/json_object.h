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
#include <utility>
#include <vector>

#include <boost/json.hpp>

#include "base/text/valid_utf8.h"

namespace almanac::ctl {

[[nodiscard]] inline std::string JsonTextOf(const boost::json::value& value) {
  return ValidUtf8(boost::json::serialize(value));
}

class JsonObject {
 public:
  JsonObject& Put(std::string_view key, boost::json::value value) {
    fields_[key] = std::move(value);
    return *this;
  }
  JsonObject& Text(std::string_view key, std::string_view value) {
    return Put(key, boost::json::string(value));
  }
  /// Nothing where there is no text.
  JsonObject& TextIfAny(std::string_view key, std::string_view value) {
    return value.empty() ? *this : Text(key, value);
  }
  JsonObject& Number(std::string_view key, std::uint64_t value) { return Put(key, value); }
  JsonObject& Flag(std::string_view key, bool value) { return Put(key, value); }
  JsonObject& Texts(std::string_view key, const std::vector<std::string>& values) {
    return Put(key, boost::json::array(values.begin(), values.end()));
  }
  template <typename Range>
  JsonObject& Ids(std::string_view key, const Range& ids) {
    boost::json::array numbers;
    for (const auto& id : ids) numbers.emplace_back(id.value());
    return Put(key, std::move(numbers));
  }

  [[nodiscard]] bool empty() const { return fields_.empty(); }
  [[nodiscard]] const boost::json::object& json() const { return fields_; }
  [[nodiscard]] std::string ToString() const { return JsonTextOf(fields_); }

 private:
  boost::json::object fields_;
};

}  // namespace almanac::ctl
