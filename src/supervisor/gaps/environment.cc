// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gaps/environment.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/log.h"

namespace almanac::supervisor::gaps {

std::shared_ptr<const CensusReport> GapEnvironment::ReportOf(const store::LeaderTerm& term) const {
  auto last = report();
  return last->is_current && last->leads_since == term.began_at() ? last : nullptr;
}

std::vector<model::NoteGaps> InEntries(model::NoteGaps changes) {
  constexpr std::size_t kItemsPerEntry = 2000;
  std::vector<model::NoteGaps> entries(1);
  std::size_t count = 0;
  const auto add = [&](auto list) {
    for (auto& item : changes.*list) {
      if (++count % kItemsPerEntry == 0) entries.emplace_back();
      (entries.back().*list).push_back(std::move(item));
    }
  };
  std::ranges::stable_partition(changes.results,
                                [](const model::ResultGap& gap) { return gap.id == 0; });
  add(&model::NoteGaps::deletions);
  add(&model::NoteGaps::queries);
  add(&model::NoteGaps::results);
  add(&model::NoteGaps::copies);
  add(&model::NoteGaps::nodes);
  add(&model::NoteGaps::events);
  return entries;
}

bool GapEnvironment::Commit(model::NoteGaps changes) const {
  if (changes.empty()) return true;
  return std::ranges::all_of(InEntries(std::move(changes)), [this](const model::NoteGaps& entry) {
    const Result<store::Executed> done = store.Execute(entry);
    if (!done && done.error().code != ErrorCode::kNotLeader && store.term()) {
      log::Warn("Cannot record a gap; will retry", {{"error", done.error().message}});
    }
    return done && done->outcome.ok();
  });
}

}  // namespace almanac::supervisor::gaps
