// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The rule of model/conditions/evidence.h, and what it means for jobs and for the marks of
// displaced copies. Below the feature level kEvidence, each function acts as that level did.
//
// Layer: model. Only Apply() uses it.
#pragma once

#include "model/apply/draft.h"
#include "model/commands.h"
#include "model/jobs/shard_jobs.h"

namespace almanac::model {

/// Rejects a command whose evidence was read from a disk that has changed since.
[[nodiscard]] Outcome CheckEvidence(const Cluster& cluster, const Command& command);

/// A task's plan and its progress are evidence too. After a change of the node's disk has been
/// stored, this makes each task that involves the node read again, or ends it.
void RevokeEvidence(Draft& draft, NodeId node, DiskKind kind, const EntryContext& entry);

/// Changes the owners for a task, unless that would disown the last sound copy. `is_merged`: the
/// task has merged the copy that leaves into the other owners.
[[nodiscard]] Outcome ChangeOwnersForTask(Draft& draft, const ShardJob& job, ShardTask& task,
                                          const ChangeShardOwners& change, bool is_merged,
                                          const EntryContext& entry);

/// Lifts the marks of the displaced copies that the task's step has proven complete.
void LiftProvenMarks(Draft& draft, const ShardJob& job, ShardTask& task, const AdvanceTask& step,
                     const EntryContext& entry);

}  // namespace almanac::model
