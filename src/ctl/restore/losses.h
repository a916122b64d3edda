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
  std::string kind;  ///< What the summary counts it as, such as "database dropped".
  std::string text;  ///< A phrase, such as "drop database x".
};

/// One for each thing in `live` that the backup removes or changes. Data nodes and owners that
/// return are included, because they may hold no data.
[[nodiscard]] std::vector<RestoreLoss> RestoreLosses(const model::PublicState& live,
                                                     const model::PublicState& backup);

/// How often each kind of change occurs, also the harmless ones: objects that return, and owners
/// and data nodes that stay.
[[nodiscard]] std::map<std::string, std::size_t> SummarizeRestore(
    const model::PublicState& live, const backup::KeptOwners& kept,
    const std::vector<RestoreLoss>& losses);

}  // namespace almanac::ctl
