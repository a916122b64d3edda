// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The tool's one way to the leader: decides whether a request is repeated, at which server, and for
// how long (docs/internals/decisions/0056). Commands use it through Invocation::Send().
//
// Layer: ctl.
#pragma once

#include "ctl/connection/cluster_route.h"
#include "ctl/invocation.h"

namespace almanac::ctl {

/// Sends `question`, and waits out an election. Only a question for kCluster moves to another
/// server. A change is repeated only if it certainly did not happen, or if it `is_repeatable`.
/// Without a quorum the result is that of the last attempt, which for a read may be a success.
[[nodiscard]] Sent SendToLeader(Invocation& invocation, const Question& question,
                                ClusterRoute* route);

}  // namespace almanac::ctl
