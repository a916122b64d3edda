// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads the values of a shard as a query would see them, although its files can overlap: they hold
// overwritten values, and the archive of differing replicas has the files of each.
//
// Layer: backup. Blocking.
#pragma once

#include <cstddef>
#include <functional>
#include <string_view>

#include "backup/restore/prepared_shard.h"
#include "tsm/block.h"

namespace almanac::backup {

/// Each open file takes about 0.5 MiB and a block.
inline constexpr std::size_t kFilesJoinedMax = 128;

struct ValueQuery {
  std::function<bool(std::string_view key)> wants_key;
  tsm::TimeRange times;
  /// Gets values of the key that `wants_key` has just accepted: at least one, by rising time. It
  /// may change the column.
  std::function<Status(std::string_view key, tsm::Column& column)> visit;
};

/// Of several values with one key and time, it visits only that of the file with precedence. More
/// than kFilesJoinedMax files are read in rounds; the value that counts then comes last. An error
/// of `visit` is returned unchanged.
[[nodiscard]] Status ReadShardValues(const PreparedShard& shard, const ValueQuery& query);

}  // namespace almanac::backup
