// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/go/go_flags.h"

#include <utility>

#include "base/go/go_bool.h"
#include "base/go/go_duration.h"

namespace almanac {
GoFlags& GoFlags::String(std::string name, std::string* target) {
  flags_.push_back({std::move(name), false, [target](std::string_view text) -> Status {
                      *target = std::string(text);
                      return {};
                    }});
  return *this;
}

GoFlags& GoFlags::Bool(std::string name, bool* target) {
  flags_.push_back({std::move(name), true, [target](std::string_view text) -> Status {
                      const auto value = ParseGoBool(text);
                      if (!value) return Fail(ErrorCode::kInvalid, "parse error");
                      *target = *value;
                      return {};
                    }});
  return *this;
}

GoFlags& GoFlags::DurationValue(std::string name, Duration* target) {
  flags_.push_back({std::move(name), false, [target](std::string_view text) -> Status {
                      const auto value = ParseGoDuration(text);
                      if (!value) return Fail(ErrorCode::kInvalid, "parse error");
                      *target = *value;
                      return {};
                    }});
  return *this;
}

GoFlags& GoFlags::Value(std::string name, std::function<Status(std::string_view)> set) {
  flags_.push_back({std::move(name), false, std::move(set)});
  return *this;
}

const GoFlags::Flag* GoFlags::Find(std::string_view name) const {
  for (const Flag& flag : flags_) {
    if (flag.name == name) return &flag;
  }
  return nullptr;
}

Status GoFlags::Parse(const std::vector<std::string>& arguments, std::size_t* at,
                      std::vector<std::string>* named) const {
  for (; *at < arguments.size(); ++*at) {
    const std::string& argument = arguments[*at];
    if (argument.size() < 2 || argument[0] != '-') return {};
    std::string_view name = argument;
    name.remove_prefix(name.starts_with("--") ? 2 : 1);
    if (name.empty()) {
      ++*at;
      return {};
    }
    if (name.front() == '-' || name.front() == '=') {
      return Fail(ErrorCode::kInvalid, "bad flag syntax: " + argument);
    }
    const std::size_t equals = name.find('=');
    const bool has_value = equals != std::string_view::npos;
    std::string_view value = has_value ? name.substr(equals + 1) : "";
    name = name.substr(0, equals);
    const Flag* flag = Find(name);
    if (flag == nullptr) {
      if (name == "h" || name == "help") return Fail(ErrorCode::kNotFound, "flag: help requested");
      return Fail(ErrorCode::kInvalid, "flag provided but not defined: -" + std::string(name));
    }
    if (named != nullptr) named->emplace_back(name);
    if (!has_value && flag->is_bool) value = "true";
    if (!has_value && !flag->is_bool) {
      if (*at + 1 >= arguments.size()) {
        return Fail(ErrorCode::kInvalid, "flag needs an argument: -" + std::string(name));
      }
      value = arguments[++*at];
    }
    if (const Status set = flag->set(value); !set) {
      return Fail(ErrorCode::kInvalid, std::string("invalid ") + (flag->is_bool ? "boolean " : "") +
                                           "value \"" + std::string(value) + "\" for " +
                                           (flag->is_bool ? "" : "flag ") + "-" +
                                           std::string(name) + ": " + set.error().message);
    }
  }
  return {};
}

}  // namespace almanac
