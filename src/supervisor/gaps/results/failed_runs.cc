// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gaps/results/failed_runs.h"

#include <algorithm>

namespace almanac::supervisor::gaps {

namespace {

/// By default, a node looks once a second which queries are due.
constexpr UnixNanos kRunDelay = 2 * kSecond;

constexpr UnixNanos kSearchTimeMax = 30 * kSecond;

}  // namespace

std::optional<std::vector<model::ResultGap>> FailedRuns::GapsFor(const ResultFacts& facts,
                                                                 Range times, std::uint64_t count) {
  const Range due{times.from - kRunDelay, times.until};
  const std::vector<model::ResultGap>& recorded = model::GapsOf(facts.cluster).results;
  std::vector<model::ResultGap> gaps;
  std::uint64_t explained = 0;
  const std::lock_guard lock(mutex_);
  if (search_ && !search_->has_ended && facts.now < search_->deadline) return std::nullopt;
  std::erase_if(failing_, [&](const auto& each) { return each.second.until <= due.from; });
  for (auto& [key, failing] : failing_) {
    const RerunQuery* query = facts.queries.Find(std::get<0>(key), std::get<1>(key));
    const bool exists = query != nullptr && KeyOf(*query) == key;
    const bool has_gap = exists && std::ranges::any_of(recorded, [&](const model::ResultGap& gap) {
                           return gap.database == query->database && gap.query == query->name;
                         });
    // Once the gaps of a query have ended, the cause of its failures may have ended too.
    if (!exists || (failing.has_had_gap && !has_gap))
      failing.until = std::min(failing.until, facts.now);
    failing.has_had_gap = failing.has_had_gap || has_gap;
    const Range failed{due.from, std::min(due.until, failing.until)};
    explained += failing.finding == Finding::kUnparsed ? count : failing.schedule.CountRuns(failed);
    const Range results{failing.schedule.NextRunFrom(failed.from),
                        failing.schedule.NextRunFrom(failed.until)};
    if (!exists || results.empty()) continue;
    gaps.push_back({0, query->database, query->name, results.from, results.until,
                    model::ResultGapStage::kPending, facts.now});
  }
  const bool has_searched = search_ && facts.now < search_->deadline + kSearchTimeMax;
  search_.reset();
  if (explained >= count) return gaps;
  if (has_searched)
    return std::vector<model::ResultGap>{
        {.from = times.from, .until = times.until, .opened_at = facts.now}};
  search_ = {due, facts.now + kSearchTimeMax};
  return std::nullopt;
}

bool FailedRuns::is_searching() const {
  const std::lock_guard lock(mutex_);
  return search_ && !search_->has_ended;
}

bool FailedRuns::IsSuspect(const RerunQuery& query) const {
  const std::lock_guard lock(mutex_);
  const auto known = failing_.find(KeyOf(query));
  // A node looks at a query that it cannot parse even when that is not due.
  return search_ && !search_->has_ended &&
         (known == failing_.end() || known->second.until != model::kMaxTime) &&
         (!query.select.refusal.empty() || query.schedule.CountRuns(search_->due) > 0);
}

void FailedRuns::EndSearch() {
  const std::lock_guard lock(mutex_);
  if (search_) search_->has_ended = true;
}

void FailedRuns::Note(const RerunQuery& query, Finding finding, UnixNanos now) {
  const std::lock_guard lock(mutex_);
  if (finding != Finding::kSound) {
    failing_.insert_or_assign(KeyOf(query), Failing{finding, query.schedule});
  } else if (const auto known = failing_.find(KeyOf(query)); known != failing_.end()) {
    known->second.until = std::min(known->second.until, now);
  }
}

}  // namespace almanac::supervisor::gaps
