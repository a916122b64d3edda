// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The names of barrier databases. The leader creates such an empty database for a moment; a data
// node that knows it has installed all earlier metadata.
//
// Layer: model.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace almanac::model {

struct Database;

[[nodiscard]] std::string BarrierDatabaseName(std::uint64_t token);

/// The name ends in a checksum, so a name that a user made up does not match.
[[nodiscard]] bool IsBarrierDatabase(std::string_view name);
/// Also requires that the database is empty, so that dropping it cannot lose anything.
[[nodiscard]] bool IsBarrier(const Database& database);

}  // namespace almanac::model
