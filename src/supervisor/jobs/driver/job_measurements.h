// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What this server's shard jobs have done since it started, for the metrics.
//
// Layer: supervisor/jobs/driver.
#pragma once

#include <cstdint>
#include <map>

#include "base/clock.h"
#include "model/jobs/shard_task.h"

namespace almanac::supervisor {

struct JobMeasurements {
  struct Step {
    std::uint64_t completed = 0;
    Duration time{};  ///< Of the completed ones, waits included.
    std::uint64_t retries = 0;
  };
  std::uint64_t bytes_read = 0;
  std::uint64_t bytes_uploaded = 0;
  std::uint64_t values_written = 0;
  std::map<model::TaskStep, Step> steps;
};

}  // namespace almanac::supervisor
