// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// `influxd restore -portable` leaves shards without owners. The leader gives each to the node that
// holds its files.
//
// Layer: server/shards. Blocking: for worker threads.
#pragma once

#include "server/census/census_report.h"
#include "store/store.h"

namespace almanac::server {

/// Whether an owner was added. Does nothing on a follower.
[[nodiscard]] bool AdoptOwnerless(const CensusReport& report, store::Store& store,
                                  const Clock& clock);

}  // namespace almanac::server
