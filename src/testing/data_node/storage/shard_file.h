// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The values of a fake data node's shard, and their forms on disk: TSM files and log entries.
//
// Layer: testing. Pure functions.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "base/error.h"
#include "testing/data_node/protocol/points.h"
#include "tsm/tombstones.h"

namespace almanac::testing {

/// By TSM key and time.
using KeyedValues = std::map<std::string, std::map<std::int64_t, StoredValue>>;

/// Empty without values. kInvalid if a key has values of two types.
[[nodiscard]] Result<std::string> EncodeShardFile(const KeyedValues& values);
/// Adds the values that `deleted` does not cover to `out`, where they replace older ones.
[[nodiscard]] Status DecodeShardFile(std::string_view file, const tsm::Tombstones& deleted,
                                     KeyedValues* out);

/// Entries of the write-ahead log, which can be appended to earlier ones.
[[nodiscard]] std::string EncodeLogEntries(const KeyedValues& values);
/// Skips entries that a kill has torn.
[[nodiscard]] KeyedValues DecodeLogEntries(const std::string& log);

}  // namespace almanac::testing
