// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gaps/results/failed_runs.h"

#include <algorithm>

namespace almanac::supervisor::gaps {

namespace {

/// By default, a node looks once a second which queries are due.
constexpr UnixNanos kRunDelay = 2 * kSecond;

}  // namespace

std::vector<model::ResultGap> FailedRuns::GapsFor(const ResultFacts& facts, Range times,
                                                  std::uint64_t count) {
  const Range due{times.from - kRunDelay, times.until};
  const std::vector<model::ResultGap>& recorded = model::GapsOf(facts.cluster).results;
  std::vector<model::ResultGap> gaps;
  std::uint64_t explained = 0;
  const std::lock_guard lock(mutex_);
  for (auto each = findings_.begin(); each != findings_.end();) {
    const RerunQuery* query =
        facts.queries.Find(std::get<0>(each->first), std::get<1>(each->first));
    // Once the gaps of a query have ended, the cause of its failures may have ended too.
    const auto is_its_gap = [&](const model::ResultGap& gap) {
      return gap.database == query->database && gap.query == query->name;
    };
    if (query == nullptr || KeyOf(*query) != each->first ||
        std::ranges::none_of(recorded, is_its_gap)) {
      each = findings_.erase(each);
      continue;
    }
    const Finding finding = (each++)->second;
    if (finding == Finding::kSound) continue;
    explained += finding == Finding::kUnparsed ? count : query->schedule.CountRuns(due);
    const Range results{query->schedule.NextRunFrom(due.from),
                        query->schedule.NextRunFrom(due.until)};
    if (results.empty()) continue;
    gaps.push_back({0, query->database, query->name, results.from, results.until,
                    model::ResultGapStage::kPending, facts.now});
  }
  has_unexplained_ = has_unexplained_ || explained < count;
  if (explained >= count) return gaps;
  return {{.from = times.from, .until = times.until, .opened_at = facts.now}};
}

bool FailedRuns::IsSuspect(const RerunQuery& query) const {
  const std::lock_guard lock(mutex_);
  return has_unexplained_ && !findings_.contains(KeyOf(query));
}

void FailedRuns::Note(const RerunQuery& query, Finding finding) {
  const std::lock_guard lock(mutex_);
  findings_[KeyOf(query)] = finding;
}

}  // namespace almanac::supervisor::gaps
