// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Plans and jobs as JSON. docs/openapi.yaml describes the fields.
//
// Layer: server/api. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include <boost/json.hpp>

#include "supervisor/census/census_report.h"
#include "supervisor/jobs/driver/job_transfers.h"
#include "supervisor/orders/job_starter.h"

namespace almanac::server {

/// Lists at most `limit` moves, and as many refusals.
[[nodiscard]] boost::json::object PlanJson(const supervisor::ShardOrder& order,
                                           const supervisor::PlannedJob& planned,
                                           std::size_t limit);

/// What each running task does or waits for, by its position in the job.
using TaskActivity = std::map<std::size_t, std::string>;

/// Without its tasks. A job that `is_blocked` has no estimate of the time left.
[[nodiscard]] boost::json::object JobJson(const model::ShardJob& job, const TaskActivity& activity,
                                          const supervisor::JobTransfers& transfers,
                                          bool is_blocked, WallTime now);

struct TaskPage {
  enum class Filter : std::uint8_t {
    kAll,
    kRunning,
    kNotable,  ///< Finished with a result that the operator should read.
  };
  Filter filter = Filter::kAll;
  std::size_t offset = 0;  ///< A position in the job.
  std::size_t limit = 0;
};

/// Adds "tasks" and "next-offset" to `out`.
void AddTasksJson(const model::Cluster& cluster, const model::ShardJob& job,
                  const TaskActivity& activity, const TaskPage& page, boost::json::object* out);

/// The copies that have begun, and whose destination does not have every point yet.
[[nodiscard]] boost::json::array CopiesJson(
    const model::Cluster& cluster, const supervisor::CensusReport& census,
    const std::function<supervisor::JobTransfers(model::JobId)>& transfers_of);

}  // namespace almanac::server
