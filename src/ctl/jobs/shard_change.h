// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// copy-shard, remove-shard and remove-data send one request, which returns when the leader's job
// has ended.
//
// Layer: ctl.
#pragma once

#include <string>

#include "ctl/errors.h"

namespace almanac::ctl {

/// POSTs a change that may copy or merge shards of any size, and waits until it is done. Meanwhile
/// it reports on standard error what the job does or waits for. An interrupt cancels nothing, and
/// says so.
[[nodiscard]] Answer PostShardChange(Invocation& invocation, const std::string& server,
                                     std::string path, FormFields form);
/// Failed() for POST /remove-data. If the node was removed nevertheless, the error says so.
[[nodiscard]] std::unexpected<CommandError> FailedToRemoveData(Invocation& invocation,
                                                               const Refusal& refusal,
                                                               const std::string& address);

}  // namespace almanac::ctl
