// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Warns if `restore -merge` has chosen a backup that was made after the points were lost.
//
// Layer: ctl.
#pragma once

#include <vector>

#include "backup/merge/merge_plan.h"
#include "ctl/invocation.h"

namespace almanac::ctl {

/// The backups that precede the chosen one, and how they are read.
struct OlderBackups {
  backup::BackupChoices choices{};  ///< Its list of manifests may be empty.
  backup::ArchiveChoice archive_choice = backup::ArchiveChoice::kNewest;
};

/// Counts the selected values in the most recent backups of `older`, newest first, and warns about
/// the first one that has at least twice as many as `plan`, or has some in shards that were dropped
/// before `newest`. It reads no archive twice, and none that `plan` has counted. A backup that
/// cannot be read gets a warning too.
void WarnIfOlderBackupHasMore(Invocation& invocation, const backup::SavedBackup& newest,
                              OlderBackups older, const backup::MergeSelection& selection,
                              const backup::MergePlan& plan, const model::PublicState& live);

}  // namespace almanac::ctl
