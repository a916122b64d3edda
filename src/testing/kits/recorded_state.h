// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// States as the recordings in tests/conformance show them, and what it takes to compare ours with
// them.
//
// Layer: wire, for its tests.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <boost/json.hpp>

namespace almanac::wire {

/// The bytes of Data as canonical JSON: by the code that protoc generated, which refuses what lacks
/// a required field. An empty object if it does.
[[nodiscard]] boost::json::object StateJson(std::string_view data);

/// Applies a JSON Patch of add, remove and replace.
void ApplyPatch(const boost::json::array& patch, boost::json::object* state);

/// What the tokens of a recording stand for in one run.
struct TokenValues {
  std::uint64_t cluster_id = 0;   ///< "CLUSTER"
  std::int64_t t0 = 0;            ///< "T0", "T0+<ns>", "T0-<ns>"
  std::vector<std::int64_t> now;  ///< "NOW@k" is now[k].
};

/// Replaces every token by its value.
void ResolveTokens(const TokenValues& values, boost::json::value* json);

/// Orders runs of shard groups that compare equal in the reference's sort by id: their order means
/// nothing there.
void OrderEqualGroups(boost::json::object* state);

/// Where DeleteDataNode(`node`) on `before` leaves a choice that the recording shows as "CHOICE",
/// puts in the admissible owner with the lowest id.
void ResolveChoices(const boost::json::object& before, std::uint64_t node,
                    boost::json::object* expected);

/// Where the reference wraps a start below the 64-bit range to a large number, expects the smallest
/// time instead.
void ExpectClampedStarts(boost::json::object* expected);

/// Path, wanted and found of the first place where they differ; empty if there is none.
[[nodiscard]] std::string FirstDifference(const boost::json::value& wanted,
                                          const boost::json::value& found,
                                          const std::string& path = "");

}  // namespace almanac::wire
