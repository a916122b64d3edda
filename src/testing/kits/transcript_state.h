// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A cluster as lines of text, there and back, and the difference between two.
//
// Layer: model (test).
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "model/cluster.h"

namespace almanac::model::transcript {

/// Everything but Term, Index and cluster time, one thing a line, each line understandable by
/// itself.
[[nodiscard]] std::vector<std::string> Dump(const Cluster& cluster);

/// The public part back from such lines (lines on members are refused). For SetData.
[[nodiscard]] std::shared_ptr<const PublicState> ParseState(const std::vector<std::string>& lines);

/// Lines that went ("- ") and came ("+ "), in place.
[[nodiscard]] std::vector<std::string> Difference(const std::vector<std::string>& before,
                                                  const std::vector<std::string>& after);

}  // namespace almanac::model::transcript
