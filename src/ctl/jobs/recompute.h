// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// `influxd-ctl recompute`: recomputes results of continuous queries, or accepts their gaps.
//
// Layer: ctl.
#pragma once

#include <string>

#include "ctl/arguments.h"
#include "ctl/command_line/command_flags.h"
#include "ctl/jobs/job_client.h"

namespace almanac::ctl {

struct RecomputeFlags {
  std::string query;
  std::string start;
  std::string end;
  bool accept = false;
};

[[nodiscard]] CommandResult RunRecompute(JobClient& client, const CommandFlags& flags,
                                         const Arguments& words);

}  // namespace almanac::ctl
