// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Turns the review of the copies (losses/copy_review.h), and the notes on shards that
// follow from it (loss_rules.h), into log entries.
//
// Layer: supervisor/ledger. Pure. It visits every shard group, so call it on a worker thread.
#pragma once

#include <set>
#include <vector>

#include "model/commands.h"
#include "supervisor/census/census_report.h"

namespace almanac::supervisor {

/// Returns the commands that bring `cluster`, which is at least as new as the report, up to date.
/// Commit them in order, and stop at a failure. There is usually only one.
[[nodiscard]] std::vector<model::Command> LedgerCommands(const model::Cluster& cluster,
                                                         const CensusReport& report);

/// The shards that those commands would record as lost because of a new doubt. It visits only the
/// review's changes.
[[nodiscard]] std::set<ShardId> UnrecordedLosses(const model::Cluster& cluster,
                                                 const CensusReport& report);

}  // namespace almanac::supervisor
