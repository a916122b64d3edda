// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What `backup` tells the operator and the cluster, as text and as JSON.
//
// Layer: ctl.
#pragma once

#include <cstddef>
#include <string>

#include "ctl/backup/repository.h"
#include "ctl/backup/run.h"

namespace almanac::ctl::backup {

/// The exit status of a backup that was written, but may lack points.
inline constexpr int kExitWithDoubts = 3;

void ReportEstimate(Invocation& invocation, const Summary& summary);
/// Prints the result, and records it as an event. Returns the fields of -o json.
[[nodiscard]] JsonObject ReportBackup(Invocation& invocation, const Options& options,
                                      const CurrentMetadata& metadata, const Summary& summary,
                                      Duration elapsed);
/// Fails with kExitWithDoubts if there are any.
[[nodiscard]] CommandResult VerdictOf(const Manifest& manifest);

/// Adds its fields to `*answer`, and makes that the answer of -o json.
[[nodiscard]] CommandResult PruneAndReport(Invocation& invocation, Repository& repository,
                                           std::size_t keep, JsonObject* answer);
[[nodiscard]] CommandResult VerifyAndReport(Invocation& invocation, const std::string& directory);

}  // namespace almanac::ctl::backup
