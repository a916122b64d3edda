// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The life of a result gap (model/conditions/gaps.h). It is split into whole intervals of each
// query that it concerns, and what a bar forbids is left out. The rest is recomputed window by
// window, and the queries that read those results get gaps of their own.
//
// Layer: supervisor/gaps/results. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/error.h"
#include "model/conditions/gaps.h"
#include "supervisor/gaps/results/result_bars.h"

namespace almanac::supervisor::gaps {

/// A gap that has waited this long for its sources is a warning.
inline constexpr UnixNanos kGapPatience = kHour;

/// The referenced objects must outlive it.
struct ResultFacts {
  const model::Cluster& cluster;
  const QueryCatalog& queries;
  UnixNanos now = 0;
};

/// The changes that are due without a run. Applying them leaves none.
[[nodiscard]] model::NoteGaps ReviewResults(const ResultFacts& facts);

/// The changes after the windows of `gap` that start before `next` have run.
[[nodiscard]] model::NoteGaps AfterWindows(const ResultFacts& facts, const RerunQuery& query,
                                           model::ResultGap gap, UnixNanos next);

/// The ids of the gaps whose queries read results that another gap is about to recompute.
[[nodiscard]] std::set<std::uint64_t> FindFollowers(const ResultFacts& facts);

[[nodiscard]] bool NeedsOperator(const model::ResultGap& gap, UnixNanos now);
/// What is left of it.
[[nodiscard]] inline Range RestOf(const model::ResultGap& gap) {
  return {std::max(gap.from, gap.next), gap.until};
}
[[nodiscard]] inline bool IsRunnable(const model::ResultGap& gap) {
  return gap.stage == model::ResultGapStage::kPending ||
         gap.stage == model::ResultGapStage::kBlocked;
}

struct RecomputeRequest {
  std::string database{};  ///< Empty: any.
  std::string query{};
  std::optional<Range> range{};  ///< Nothing: the recorded gaps.
  bool is_forced = false;
  std::uint64_t order = 1;
};

/// Returns new gaps that are pending, and the parts that are left out, which are not for the
/// record. kNotFound if no query matches.
[[nodiscard]] Result<std::vector<model::ResultGap>> PlanRecompute(const ResultFacts& facts,
                                                                  const RecomputeRequest& request);
/// Returns the parts of the recorded gaps that the request selects, and adds their end to
/// `changes`.
[[nodiscard]] Result<std::vector<model::ResultGap>> PlanAcceptance(const ResultFacts& facts,
                                                                   const RecomputeRequest& request,
                                                                   model::NoteGaps* changes);

}  // namespace almanac::supervisor::gaps
