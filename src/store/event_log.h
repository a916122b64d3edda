// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Writes new events to the server's log.
//
// Layer: store.
#pragma once

#include <memory>
#include <span>

#include "consensus/state_machine.h"
#include "model/cluster.h"

namespace almanac::store {

/// One info line for each event of `batch`, except for replayed entries. `states` has the state
/// after each entry.
void LogNewEvents(const model::Cluster& before, std::span<const consensus::CommittedEntry> batch,
                  std::span<const std::shared_ptr<const model::Cluster>> states);

}  // namespace almanac::store
