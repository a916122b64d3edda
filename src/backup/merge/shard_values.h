// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads the values of a shard as a query would see them. Several files can have a value for the
// same key and time, because files keep overwritten values, and because an archive contains the
// files of every replica if the replicas differed.
//
// Layer: backup. Blocking.
#pragma once

#include <cstddef>
#include <functional>
#include <string_view>

#include "backup/restore/prepared_shard.h"
#include "tsm/block.h"

namespace almanac::backup {

/// The maximum number of files that are read at once. Each takes about 0.5 MiB of memory, plus one
/// block.
inline constexpr std::size_t kFilesJoinedMax = 128;

struct ValueQuery {
  std::function<bool(std::string_view key)> wants_key;
  tsm::TimeRange times;
  /// Receives one or more values, in time order, of the key that `wants_key` has just accepted. It
  /// may modify the column.
  std::function<Status(std::string_view key, tsm::Column& column)> visit;
};

/// Visits the values that `query` selects. If several files have a value for one key and time, only
/// the value of the last such file is visited. A shard with more than kFilesJoinedMax files is read
/// in several rounds, so a key and time can be visited again; the last visit then has the valid
/// value. An error of `visit` is returned unchanged.
[[nodiscard]] Status ReadShardValues(const PreparedShard& shard, const ValueQuery& query);

}  // namespace almanac::backup
