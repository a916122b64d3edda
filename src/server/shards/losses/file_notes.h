// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Keeps the record of the copies that have files (model::NodeDisk::flushed), and finds the copies
// that a node has opened without their files.
//
// Layer: server/shards. Pure.
#pragma once

#include <optional>

#include "datanode/handoff.h"
#include "model/conditions/disks.h"
#include "server/census/census_report.h"

namespace almanac::server {

/// Returns the change that `statistics` imply, if any. The statistics must come from the node's
/// present incarnation, on the recorded disk.
[[nodiscard]] std::optional<model::NoteFiles> PlanFileNotes(
    const model::NodeDisk& disk, const datanode::NodeStatistics& statistics);

/// Whether `listing` suggests that some copy got its first file after `statistics` were read.
[[nodiscard]] bool MayHaveNewFiles(const model::NodeDisk& disk, const ShardListing& listing,
                                   const datanode::NodeStatistics& statistics);

}  // namespace almanac::server
