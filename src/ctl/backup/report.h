// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What `backup` tells the operator and the cluster, as text and as JSON.
//
// Layer: ctl.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "backup/repository.h"
#include "backup/transfers.h"
#include "ctl/backup/run.h"
#include "ctl/output/progress_report.h"

namespace almanac::ctl {

/// The exit status of a backup or restore that has finished, but may lack points.
inline constexpr int kExitWithDoubts = 3;

void ReportSavedShard(Invocation& invocation, const backup::ShardWork& shard,
                      const std::vector<std::string>& sources, Duration elapsed);
void ReportTransfers(ProgressReport& report, const backup::TransferProgress& progress);
void ReportEstimate(Invocation& invocation, const BackupSummary& summary);
/// Prints the result, and records it as an event. Returns the fields of -o json.
[[nodiscard]] JsonObject ReportBackup(Invocation& invocation, const BackupOptions& options,
                                      const CurrentMetadata& metadata, const BackupSummary& summary,
                                      Duration elapsed);
/// Fails with kExitWithDoubts if there are any.
[[nodiscard]] CommandResult VerdictOf(const backup::Manifest& manifest);

/// Adds its fields to `*answer`, and makes that the answer of -o json.
[[nodiscard]] CommandResult PruneAndReport(Invocation& invocation, backup::Repository& repository,
                                           std::size_t keep, JsonObject* answer);
[[nodiscard]] CommandResult VerifyAndReport(Invocation& invocation, backup::Store& store);

}  // namespace almanac::ctl
