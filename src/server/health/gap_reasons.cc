// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/gap_reasons.h"

#include <algorithm>
#include <string>

#include "base/text/quantities.h"
#include "base/text/shell_word.h"
#include "model/events/event.h"
#include "server/health/node_reasons.h"
#include "supervisor/gaps/results/result_gaps.h"

namespace almanac::server {

namespace {

namespace gaps = supervisor::gaps;

HealthReason ReasonOfGap(const ClusterFacts& facts, const gaps::QueryCatalog& queries,
                         const model::ResultGap& gap) {
  const std::string command =
      "influxd-ctl recompute -db " + ShellWord(gap.database) + " -query " + ShellWord(gap.query);
  HealthReason reason{.code = "continuous-query-gap",
                      .text = "continuous query " + model::EventText(gap.query) + " on " +
                              model::EventText(gap.database) + " may lack results " +
                              Describe(gaps::RestOf(gap)) +
                              ", and the leader has not recomputed them: " + gap.why,
                      .advice = ""};
  const auto plan = gaps::PlanRecompute({*facts.cluster, queries, facts.now.unix_nanos},
                                        {gap.database, gap.query, gaps::RestOf(gap)});
  const auto has = [&](auto holds) { return plan && std::ranges::any_of(*plan, holds); };
  if (has(&model::ResultGap::needs_force) && gap.needs_force) {
    reason.advice =
        "if no source points or results of that time were deleted, recompute them with -force; or "
        "accept the gap";
    reason.dangerous.push_back(
        {command + " -force",
         "replaces results whose source points were deleted, and brings back deleted results"});
  } else if (has(gaps::IsRunnable)) {
    reason.advice =
        "remove the cause, and recompute them before their source expires; or accept the gap";
    reason.commands = {command};
  } else {
    reason.advice =
        "write the results yourself if you need them "
        "(docs/continuous_queries.md#gaps-that-are-left-out), and accept the gap";
  }
  reason.dangerous.push_back({command + " -accept", "leaves those results as they are"});
  return reason;
}

}  // namespace

std::vector<HealthReason> GapReasons(const ClusterFacts& facts) {
  std::vector<const model::ResultGap*> open;
  for (const model::ResultGap& gap : model::GapsOf(*facts.cluster).results) {
    if (gaps::NeedsOperator(gap, facts.now.unix_nanos)) open.push_back(&gap);
  }
  std::vector<HealthReason> reasons;
  if (open.empty()) return reasons;
  const gaps::QueryCatalog queries(*facts.cluster);
  for (const model::ResultGap* gap : open) {
    if (reasons.size() == kNodeReasonsMax) break;
    reasons.push_back(ReasonOfGap(facts, queries, *gap));
  }
  if (open.size() > reasons.size()) {
    reasons.back().text += "; `influxd-ctl recompute -dry-run` also lists " +
                           FormatCount(open.size() - reasons.size(), "further gap");
  }
  return reasons;
}

}  // namespace almanac::server
