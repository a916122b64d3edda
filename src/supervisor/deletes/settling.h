// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finishes what statements have left: cut deletes, unequal owners, and the dropped shards of nodes
// that were away. It never resumes a delete.
//
// Layer: supervisor/deletes. Blocking: for worker threads.
#pragma once

#include "supervisor/deletes/sessions.h"

namespace almanac::supervisor::deletes {

/// Records which client ports are guarded, and takes the statements that nobody drives for cut.
void ReviewRecord(const DeleteEnvironment& env, store::LeaderTerm& term);
/// Makes sure that each cut delete runs nowhere, and has its tombstones loaded.
void EndCutDeletes(const DeleteEnvironment& env, store::LeaderTerm& term);
void RemoveDroppedShards(const DeleteEnvironment& env, store::LeaderTerm& term);

}  // namespace almanac::supervisor::deletes
