// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// `influxd-ctl give-up-shards`: accepts the loss of shards whose copies are all gone.
//
// Layer: ctl.
#pragma once

#include "ctl/arguments.h"
#include "ctl/jobs/job_client.h"

namespace almanac::ctl {

[[nodiscard]] CommandResult RunGiveUpShards(JobClient& client, const CommandFlags& flags,
                                            const Arguments& words);

}  // namespace almanac::ctl
