// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Apart from the header because a visit of forty types takes a compiler half a second.
#include "model/commands.h"

namespace almanac::model {

Command::Command() = default;
Command::Command(const Command& other) = default;
Command::Command(Command&& other) noexcept = default;
Command& Command::operator=(const Command& other) = default;
Command& Command::operator=(Command&& other) noexcept = default;
Command::~Command() = default;

int TypeNumber(const Command& command) {
  return std::visit([](const auto& c) { return c.kType; }, command);
}

FeatureLevel RequiredLevel(const Command& command) {
  const auto* restore = std::get_if<RestorePlacement>(&command);
  if (restore != nullptr && restore->rules.has_defaults()) return FeatureLevel::kDefaults;
  return std::visit(
      []<typename T>(const T&) {
        // AcquireLease has the highest type number of the first release.
        if constexpr (T::kType <= AcquireLease::kType) {
          return FeatureLevel::kInitial;
        } else {
          return T::kLevel;
        }
      },
      command);
}

std::string_view Name(const Command& command) {
  return std::visit([](const auto& c) { return c.kName; }, command);
}

}  // namespace almanac::model
