// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Chooses the *donor* of a new replica: the owner whose files are uploaded to it.
//
// Layer: supervisor/jobs/driver. Pure.
#pragma once

#include "supervisor/census/census_report.h"

namespace almanac::supervisor {

/// Returns `source`, unless another owner that is fit as a source has a better copy: one that
/// is not behind, or else one that verification has not found incomplete, or that lacks fewer
/// values. If verification does not decide, a copy with a much larger listed size is preferred.
/// `census` supplies the sizes, and may be older than `cluster`.
[[nodiscard]] NodeId BestDonor(const model::Cluster& cluster, const CensusReport& census,
                               ShardId shard, NodeId source);

/// Whether that owner's copy still lacks points that handoff or a job will bring. An owner that
/// `has_responded`, but that the census counts as down, has just returned and has not caught up.
[[nodiscard]] bool IsDonorBehind(const model::Cluster& cluster, const CensusReport& census,
                                 ShardId shard, NodeId donor, bool has_responded);

}  // namespace almanac::supervisor
