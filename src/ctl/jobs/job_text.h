// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Plans, jobs and their progress as text, from the servers' JSON.
//
// Layer: ctl.
#pragma once

#include <ostream>
#include <string>
#include <string_view>
#include <vector>

#include <boost/json.hpp>

#include "ctl/output/progress_report.h"
#include "ctl/output/wrapped_text.h"

namespace almanac::ctl {

/// The moves, grouped by their reason; the nodes before and after; the refusals.
void PrintJobPlan(const boost::json::object& plan, std::ostream& out);

/// "waiting for move-grace, 54s left"; empty unless the job only waits for a known time.
[[nodiscard]] std::string KnownWaitText(const boost::json::object& job);
/// "Job 7: 35% of its steps; 3 of 12 shards done, 4 under way, 1.0 GiB of 4.2 GiB"
[[nodiscard]] std::string ProgressText(const boost::json::object& job);
[[nodiscard]] Progress ProgressOfJob(const boost::json::object& job);
/// "Compared 12 shards: 1 differs", from an ended comparison with all of its notable tasks.
[[nodiscard]] std::string ComparisonText(const boost::json::object& job);

void PrintJobTable(const std::vector<boost::json::object>& jobs, std::ostream& out);
/// A line for each task, followed by its detail if it has one.
void PrintTasks(const std::vector<boost::json::object>& tasks, std::ostream& out);
/// The tables of InfluxDB Enterprise.
void PrintEntropy(std::vector<boost::json::object> tasks, std::ostream& out);
void PrintCopies(const std::vector<boost::json::object>& copies, std::ostream& out);

}  // namespace almanac::ctl
