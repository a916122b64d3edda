// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Recognizes the comparison jobs of backups, which give way to a maintenance.
//
// Layer: model.
#pragma once

#include <string_view>

#include "model/jobs/shard_jobs.h"

namespace almanac::model {

/// A backup begins the request id of its comparison with this.
inline constexpr std::string_view kBackupRequestPrefix = "backup-";

[[nodiscard]] inline bool IsBackupComparison(const ShardJob& job) {
  return job.kind == JobKind::kCompare && job.request.starts_with(kBackupRequestPrefix);
}

}  // namespace almanac::model
