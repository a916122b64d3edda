// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads booleans, objects and arrays from a JSON response. As with JsonText() and JsonNumber(),
// keys match exactly, and a field that is missing or has another type reads as empty.
//
// Layer: http.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <boost/json.hpp>

#include "http/json.h"

namespace almanac::http {

/// Returns an empty object unless `text` is one JSON object.
[[nodiscard]] inline boost::json::object ParseJsonObject(std::string_view text) {
  boost::json::error_code error;
  boost::json::value value = boost::json::parse(text, error);
  return value.is_object() ? std::move(value.get_object()) : boost::json::object();
}

[[nodiscard]] inline bool JsonFlag(const boost::json::object& object, std::string_view key) {
  const boost::json::value* value = object.if_contains(key);
  return value != nullptr && value->is_bool() && value->get_bool();
}

/// Null if there is none. The result points into `object`.
[[nodiscard]] inline const boost::json::object* FindJsonObject(const boost::json::object& object,
                                                               std::string_view key) {
  const boost::json::value* value = object.if_contains(key);
  return value == nullptr ? nullptr : value->if_object();
}

/// Null if there is none. The result points into `object`.
[[nodiscard]] inline const boost::json::array* FindJsonArray(const boost::json::object& object,
                                                             std::string_view key) {
  const boost::json::value* value = object.if_contains(key);
  return value == nullptr ? nullptr : value->if_array();
}

// The next three functions read an array, and skip its elements of other types.

[[nodiscard]] inline std::vector<boost::json::object> JsonObjects(const boost::json::object& object,
                                                                  std::string_view key) {
  std::vector<boost::json::object> objects;
  if (const boost::json::array* list = FindJsonArray(object, key)) {
    for (const boost::json::value& element : *list) {
      if (element.is_object()) objects.push_back(element.get_object());
    }
  }
  return objects;
}

[[nodiscard]] inline std::vector<std::string> JsonTexts(const boost::json::object& object,
                                                        std::string_view key) {
  std::vector<std::string> texts;
  if (const boost::json::array* list = FindJsonArray(object, key)) {
    for (const boost::json::value& element : *list) {
      if (element.is_string()) texts.emplace_back(std::string_view(element.get_string()));
    }
  }
  return texts;
}

[[nodiscard]] inline std::vector<std::uint64_t> JsonNumbers(const boost::json::object& object,
                                                            std::string_view key) {
  std::vector<std::uint64_t> numbers;
  if (const boost::json::array* list = FindJsonArray(object, key)) {
    for (const boost::json::value& element : *list) {
      boost::json::error_code error;
      const auto number = element.to_number<std::uint64_t>(error);
      if (!error) numbers.push_back(number);
    }
  }
  return numbers;
}

}  // namespace almanac::http
