// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// How far a job is, with the tasks that are under way. The tasks of a job wait out their grace
// together, so for minutes none of them may finish.
//
// Layer: server/shards. Pure.
#pragma once

#include <cstddef>
#include <cstdint>

#include "model/shard_jobs.h"

namespace almanac::server {

struct JobAdvance {
  std::size_t running = 0;    ///< Tasks that have begun and not finished.
  std::uint64_t percent = 0;  ///< Rounded down; 100 only when every task has finished.
};

/// Linear in the number of unfinished tasks.
[[nodiscard]] JobAdvance AdvanceOf(const model::ShardJob& job);

}  // namespace almanac::server
