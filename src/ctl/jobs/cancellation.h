// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Tells an operator what a cancellation makes of each shard of a job.
//
// Layer: ctl.
#pragma once

#include <cstdint>
#include <ostream>

#include "ctl/jobs/job_client.h"

namespace almanac::ctl {

/// Prints a line for each outcome of the job's tasks, with its shards. The tasks need not have
/// ended.
void PrintOutcomes(const boost::json::object& job, std::ostream& out);

/// Reads the job with all its tasks, prints their outcomes, and returns it.
[[nodiscard]] JsonReply PrintCancellation(JobClient& client, std::uint64_t job);

}  // namespace almanac::ctl
