// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The census from which a change is planned.
//
// Layer: server/shards. Blocking.
#pragma once

#include "server/census/census.h"
#include "server/fitness/table.h"

namespace almanac::server {

/// A removal also waits for the handoff of nodes that have returned. A sender queues each write
/// behind that handoff, and fails it if no other owner takes it at once.
inline constexpr fitness::Conditions kAwaitedByRemoval =
    fitness::kUnsettled.With({fitness::Condition::kCatchingUp});

/// Lists every data node. It waits up to 15 s, and lists them again, while a node has one of the
/// `awaited` conditions, or while disks are being recorded: a refill needs listings from after the
/// record. The caller must still judge the result.
[[nodiscard]] Census::ReportResult TakeSettledCensus(Census& census, const store::Store& store,
                                                     const Clock& clock,
                                                     fitness::Conditions awaited);

}  // namespace almanac::server
