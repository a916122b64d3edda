// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Decides which data nodes and servers a PollBarrier waits for.
//
// Layer: server/nodes. Pure.
#pragma once

#include <string_view>

#include "model/cluster.h"
#include "server/watch/poll_barrier.h"
#include "supervisor/census/census_report.h"

namespace almanac::server {

/// `self` is this server's HTTP address. The result is empty below level kDeletes, because older
/// servers do not report their polls.
[[nodiscard]] PollSurvey SurveyPolls(const model::Cluster& cluster,
                                     const supervisor::CensusReport& census, std::string_view self);

}  // namespace almanac::server
