// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// `influxd-ctl strays`: copies of shards on nodes that do not own them.
//
// Layer: ctl.
#pragma once

#include "ctl/arguments.h"
#include "ctl/jobs/job_client.h"

namespace almanac::ctl {

[[nodiscard]] CommandResult RunStrays(JobClient& client, const CommandFlags& flags,
                                      const Arguments& words);

}  // namespace almanac::ctl
