// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Takes the census from which a change is planned, after short-lived conditions of the nodes have
// ended.
//
// Layer: supervisor/orders. Blocking.
#pragma once

#include "supervisor/census/census.h"
#include "supervisor/fitness/table.h"

namespace almanac::supervisor {

/// A removal also waits for the handoff of nodes that have returned. A sender queues each new write
/// to such a node behind that handoff, and the write fails unless another owner accepts it at once.
inline constexpr fitness::Conditions kAwaitedByRemoval =
    fitness::kDiskContentsUnknown.With({fitness::Condition::kCatchingUp});

/// Lists the shards of every data node. While a node has one of the `awaited` conditions, or while
/// the leader is recording disks, it waits and lists again, for up to 15 s. (A refill needs
/// listings that are newer than the disk's record.) The conditions may still hold after the
/// timeout, so the caller must check the result.
[[nodiscard]] Census::ReportResult TakeSettledCensus(Census& census, const store::Store& store,
                                                     const Clock& clock,
                                                     fitness::Conditions awaited);

}  // namespace almanac::supervisor
