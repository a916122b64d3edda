// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The reason `stray-copies`, whose advice depends on where the copies come from.
//
// Layer: server/health. Pure.
#pragma once

#include <string>

#include "server/health/health.h"
#include "supervisor/census/census_report.h"

namespace almanac::server {

/// An inmem node opens no shard on a full disk, and a power cut can empty an index's MANIFEST. An
/// intact shard then looks lost, and a disk new or old.
inline constexpr const char* kRepairFirst =
    "if a node has started on a full disk, free space and restart it; "
    "after a power cut, first repair the node as docs/power_cuts.md describes; ";

/// A new disk counts too if a stray on it has read a write-ahead log that outlived the old one.
[[nodiscard]] bool IsOnOldDisk(const supervisor::CensusReport& report,
                               const supervisor::DataNodeReport& node);

/// `text` describes the node's strays.
[[nodiscard]] HealthReason StraysReason(const supervisor::CensusReport& report,
                                        const supervisor::DataNodeReport& node, std::string text);

}  // namespace almanac::server
