// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the running cluster loses by a restore of the metadata.
//
// Layer: ctl. Pure.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "backup/restore/present_owners.h"
#include "model/cluster.h"

namespace almanac::ctl {

struct RestoreLoss {
  std::string kind;  ///< The category in the summary, such as "database dropped".
  std::string text;  ///< A phrase, such as "drop database x".
};

/// Returns one entry for each object in `live` that restoring the backup removes or changes. It
/// also lists data nodes and owners that the backup brings back, because they may hold no data.
[[nodiscard]] std::vector<RestoreLoss> RestoreLosses(const model::PublicState& live,
                                                     const model::PublicState& backup);

/// Counts the changes of each kind. It includes the harmless ones: objects that the backup brings
/// back, and owners and data nodes that are kept.
[[nodiscard]] std::map<std::string, std::size_t> SummarizeRestore(
    const model::PublicState& live, const backup::KeptOwners& kept,
    const std::vector<RestoreLoss>& losses);

}  // namespace almanac::ctl
