// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gaps/driver/gap_mender.h"

#include "supervisor/gaps/results/recomputer.h"

namespace almanac::supervisor::gaps {

namespace {

constexpr std::chrono::milliseconds kBetweenGapRecords{200};
constexpr std::chrono::seconds kBetweenGapRepairs{1};

}  // namespace

void GapMender::Tick() {
  const auto cluster = env_.store.cluster();
  const model::Gaps& record = model::GapsOf(*cluster);
  const auto term = env_.store.term();
  if (!cluster->public_state().data_nodes->nodes.empty() && record_.IsDue()) {
    record_.Start([this, term] {
      recorder_.Update(term.get());
      return term ? Duration(kBetweenGapRecords) : kBetweenGapRepairs;
    });
  }
  if (term && !cluster->public_state().data_nodes->nodes.empty() && fill_.IsDue()) {
    fill_.Start([this, term] {
      FillGaps(env_, *term, [&](Task task) {
        return fills_.Submit([term, task = std::move(task)] { task(); });
      });
      return kBetweenGapRepairs;
    });
  }
  if (term && (!record.results.empty() || term->Keep<FailedRuns>()->is_searching()) &&
      recompute_.IsDue()) {
    recompute_.Start([this, term] {
      return RecomputeGaps(env_, *term, catalog_) ? Duration() : kBetweenGapRepairs;
    });
  }
}

}  // namespace almanac::supervisor::gaps
