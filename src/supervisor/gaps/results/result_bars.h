// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which intervals of a continuous query must not be recomputed, and why.
//
// Layer: supervisor/gaps/results. Pure.
#pragma once

#include <string>
#include <vector>

#include "model/cluster.h"
#include "model/conditions/gaps.h"
#include "supervisor/gaps/results/rerun_query.h"

namespace almanac::supervisor::gaps {

struct Bar {
  enum class Kind : std::uint8_t {
    kEmpty,    ///< The query has never had a source there.
    kExpired,  ///< Its source or its target is gone, so there is nothing to warn of.
    kEarly,    ///< The query did not exist.
    kFinal,
    kOld,      ///< Only an operator goes back so far.
    kDeleted,  ///< Only an operator who forces it.
  };

  Kind kind = Kind::kFinal;
  Range results{};  ///< No window may start in it.
  std::string why{};
};

/// The bars that apply to the gap, in the order of their kinds.
[[nodiscard]] std::vector<Bar> FindBars(const model::Cluster& cluster, const RerunQuery& query,
                                        const model::ResultGap& gap, UnixNanos now);

struct DividedGap {
  std::vector<Range> open{};
  std::vector<Bar> barred{};  ///< Cut to the range, without overlaps.
};
[[nodiscard]] DividedGap Divide(Range range, const std::vector<Bar>& bars);

/// Whether the statement must wait for a forced recomputation that has just been ordered. A series
/// of deletes would otherwise bar every such order.
[[nodiscard]] bool HoldsDelete(const model::Cluster& cluster,
                               const model::RecordedDelete& statement, UnixNanos now);

}  // namespace almanac::supervisor::gaps
