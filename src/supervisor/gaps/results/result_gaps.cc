// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gaps/results/result_gaps.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "base/numbers.h"

namespace almanac::supervisor::gaps {

namespace {

using model::ResultGap;
using Stage = model::ResultGapStage;

/// A run begins a moment after it is due, and its results may be on their way to a replica.
constexpr UnixNanos kRunSlack = 5 * kSecond;
/// Of one query's gaps that are left out, and of its others. More are joined with what lies
/// between.
constexpr std::size_t kGapsPerQueryMax = 8;

ResultGap PartOf(ResultGap gap, Range range) {
  gap.id = 0;
  gap.from = range.from;
  gap.until = range.until;
  if (gap.next < range.from) gap.next = 0;
  return gap;
}

ResultGap LeftOut(const ResultGap& gap, const Bar& bar) {
  ResultGap part = PartOf(gap, bar.results);
  part.stage = Stage::kLeftOut;
  part.next = 0;
  part.why = bar.why;
  part.needs_force = bar.kind == Bar::Kind::kDeleted || bar.kind == Bar::Kind::kEarly;
  return part;
}

ResultGap Closed(ResultGap gap) {
  gap.stage = Stage::kClosed;
  return gap;
}

/// The whole intervals whose results read a point of those times.
Range ResultsOfPoints(const RerunQuery& query, Range points, UnixNanos end) {
  const UnixNanos until = std::min(ClampedSum(points.until, query.reach.look_back), end);
  if (points.from >= until) return {};
  return {query.schedule.Floor(std::max<UnixNanos>(points.from, 0)),
          std::min(query.schedule.Ceil(until), end)};
}

/// A range that the holder will still compute is no gap.
Range ResultsOf(const ResultGap& gap, const RerunQuery& query, UnixNanos now) {
  const Schedule& schedule = query.schedule;
  if (gap.stage == Stage::kPoints) {
    return ResultsOfPoints(query, {gap.from, gap.until}, schedule.NextRunFrom(now));
  }
  return {schedule.NextRunFrom(std::max<UnixNanos>(gap.from - kRunSlack, 0)),
          schedule.NextRunFrom(gap.until + kRunSlack)};
}

/// Replaces the gap's part in `range` by nothing.
void Subtract(const ResultGap& gap, Range range, model::NoteGaps* changes) {
  const DividedGap divided = Divide(RestOf(gap), {{.results = range}});
  if (divided.barred.empty()) return;
  changes->results.push_back(Closed(gap));
  for (const Range rest : divided.open) changes->results.push_back(PartOf(gap, rest));
}

void JoinNeighbors(std::vector<ResultGap>& gaps) {
  const auto kind = [](const ResultGap& gap) {
    return IsRunnable(gap) ? std::tuple(true, gap.order, gap.is_forced)
                           : std::tuple(false, std::uint64_t{0}, false);
  };
  std::ranges::sort(gaps, {},
                    [&](const ResultGap& gap) { return std::tuple(kind(gap), gap.from, ~gap.id); });
  std::map<decltype(kind(gaps.front())), std::size_t> counts;
  for (const ResultGap& gap : gaps) ++counts[kind(gap)];
  std::vector<ResultGap> joined;
  for (ResultGap& gap : gaps) {
    ResultGap* last = joined.empty() || kind(joined.back()) != kind(gap) ? nullptr : &joined.back();
    const bool is_crowded = gap.order == 0 && counts[kind(gap)] > kGapsPerQueryMax;
    // The windows that have run were cut to the earlier end.
    if (last == nullptr || last->next != 0 || gap.next != 0 ||
        (!is_crowded && (gap.from > last->until || (!IsRunnable(gap) && gap.why != last->why)))) {
      joined.push_back(std::move(gap));
      continue;
    }
    --counts[kind(gap)];
    ResultGap both = last->id != 0 ? *last : gap;
    both.from = last->from;
    both.until = std::max(last->until, gap.until);
    both.opened_at = std::min(last->opened_at, gap.opened_at);
    // What an order has just left out keeps that order, so that its operator learns of it.
    if (const ResultGap& added = gap.id == 0 ? gap : *last; added.id == 0 && added.order != 0)
      both.order = added.order;
    both.needs_force = last->needs_force || gap.needs_force;
    *last = std::move(both);
  }
  gaps = std::move(joined);
}

/// Returns what is to remain of one query's gaps.
std::vector<ResultGap> ReviewQuery(const ResultFacts& facts, const RerunQuery& query,
                                   const std::vector<ResultGap>& gaps, model::NoteGaps* changes) {
  std::vector<ResultGap> kept;
  for (const ResultGap& gap : gaps) {
    const DividedGap divided = Divide(RestOf(gap), FindBars(facts.cluster, query, gap, facts.now));
    const auto matters = [](const Bar& bar) { return bar.kind > Bar::Kind::kEarly; };
    if (divided.barred.empty() || gap.stage == Stage::kLeftOut) {
      if (!divided.open.empty() || std::ranges::any_of(divided.barred, matters))
        kept.push_back(gap);
      continue;
    }
    for (const Range piece : divided.open) kept.push_back(PartOf(gap, piece));
    for (const Bar& bar : divided.barred) {
      if (matters(bar)) kept.push_back(LeftOut(gap, bar));
      // An operator who waits for an order learns from the event that a source has gone meanwhile.
      if (!matters(bar) && (gap.order == 0 || bar.kind != Bar::Kind::kExpired)) continue;
      changes->events.push_back({model::GapEventKind::kLeftOut, gap.database, gap.query,
                                 Describe(bar.results) + ": " + bar.why});
    }
  }
  JoinNeighbors(kept);
  return kept;
}

bool Selects(const RecomputeRequest& request, const std::string& database,
             const std::string& query) {
  return (request.database.empty() || request.database == database) &&
         (request.query.empty() || request.query == query);
}

Status CheckSelection(const ResultFacts& facts, const RecomputeRequest& request) {
  const auto is_selected = [&](const RerunQuery& it) {
    return Selects(request, it.database, it.name);
  };
  if (std::ranges::any_of(facts.queries.all(), is_selected)) return {};
  return Fail(ErrorCode::kNotFound,
              "there is no continuous query" + (request.query.empty() ? "" : " " + request.query) +
                  (request.database.empty() ? "" : " on database " + request.database) +
                  "; SHOW CONTINUOUS QUERIES lists them");
}

}  // namespace

model::NoteGaps ReviewResults(const ResultFacts& facts) {
  model::NoteGaps changes;
  std::map<const RerunQuery*, std::vector<ResultGap>> by_query;
  std::map<std::uint64_t, const ResultGap*> unkept;
  for (const ResultGap& gap : model::GapsOf(facts.cluster).results) {
    if (gap.stage == Stage::kRuns && facts.now < ClampedSum(gap.until, kRunSlack)) continue;
    unkept[gap.id] = &gap;
    if (gap.stage >= Stage::kPending) {
      if (const RerunQuery* query = facts.queries.Find(gap.database, gap.query))
        by_query[query].push_back(gap);
      continue;
    }
    for (const RerunQuery& query : facts.queries.all()) {
      const auto is_in = [&](const influxql::Measurement& it) {
        return it.database == gap.database;
      };
      if (!gap.database.empty() && std::ranges::none_of(query.sources, is_in) &&
          (gap.stage == Stage::kPoints || std::ranges::none_of(query.targets, is_in))) {
        continue;
      }
      const Range range = ResultsOf(gap, query, facts.now);
      if (range.empty()) continue;
      by_query[&query].push_back(
          {0, query.database, query.name, range.from, range.until, Stage::kPending, gap.opened_at});
    }
  }
  for (const auto& [query, gaps] : by_query) {
    for (ResultGap& gap : ReviewQuery(facts, *query, gaps, &changes)) {
      const auto stored = unkept.extract(gap.id);
      if (!stored || *stored.mapped() != gap) changes.results.push_back(std::move(gap));
    }
  }
  for (const auto& [id, gap] : unkept) changes.results.push_back(Closed(*gap));
  return changes;
}

model::NoteGaps AfterWindows(const ResultFacts& facts, const RerunQuery& query, ResultGap gap,
                             UnixNanos next) {
  model::NoteGaps changes;
  const Range done{RestOf(gap).from, std::min(next, gap.until)};
  for (const RerunQuery* reader : facts.queries.ReadersOf(query)) {
    const Range range = ResultsOfPoints(*reader, done, reader->schedule.NextRunFrom(facts.now));
    if (done.empty() || range.empty()) continue;
    changes.results.push_back({0, reader->database, reader->name, range.from, range.until,
                               Stage::kPending, gap.is_forced ? gap.opened_at : facts.now, 0,
                               gap.order, gap.is_forced});
  }
  // A gap that is pending by itself may be for points that have arrived since these windows ran.
  for (const ResultGap& other : model::GapsOf(facts.cluster).results) {
    if (other.id != gap.id && other.stage > Stage::kPending && other.database == gap.database &&
        other.query == gap.query) {
      Subtract(other, done, &changes);
    }
  }
  gap.stage = next < gap.until ? Stage::kPending : Stage::kClosed;
  gap.next = next;
  gap.why.clear();
  gap.needs_force = false;
  if (gap.stage == Stage::kClosed) {
    changes.events.push_back({model::GapEventKind::kRecomputed, gap.database, gap.query,
                              Describe({gap.from, gap.until})});
  }
  changes.results.push_back(std::move(gap));
  return changes;
}

std::set<std::uint64_t> FindFollowers(const ResultFacts& facts) {
  const std::vector<ResultGap>& all = model::GapsOf(facts.cluster).results;
  std::multimap<const RerunQuery*, Range> awaited;
  for (const ResultGap& gap : all) {
    const RerunQuery* query = facts.queries.Find(gap.database, gap.query);
    if (gap.stage != Stage::kPending || query == nullptr) continue;
    for (const RerunQuery* reader : facts.queries.ReadersOf(*query))
      awaited.emplace(reader, RestOf(gap));
  }
  std::set<std::uint64_t> followers;
  for (const ResultGap& gap : all) {
    auto [each, end] = awaited.equal_range(facts.queries.Find(gap.database, gap.query));
    for (; each != end; ++each) {
      if (each->second.from < gap.until && gap.from < each->second.until) followers.insert(gap.id);
    }
  }
  return followers;
}

bool NeedsOperator(const ResultGap& gap, UnixNanos now) {
  return gap.stage > Stage::kPending ||
         (gap.stage == Stage::kPending && !gap.why.empty() && now - gap.opened_at >= kGapPatience);
}

Result<std::vector<ResultGap>> PlanRecompute(const ResultFacts& facts,
                                             const RecomputeRequest& request) {
  if (Status valid = CheckSelection(facts, request); !valid) return std::unexpected(valid.error());
  const std::string unseen = request.is_forced ? "" : WhyDeletesAreUnseen(facts.cluster);
  std::vector<ResultGap> planned;
  const auto plan = [&](const RerunQuery& query, Range range) {
    const ResultGap whole{0, query.database, query.name,       0, 0, Stage::kPending, facts.now,
                          0, request.order,  request.is_forced};
    std::vector<Bar> bars = FindBars(facts.cluster, query, whole, facts.now);
    if (!unseen.empty()) bars.push_back({Bar::Kind::kDeleted, range, unseen});
    const DividedGap divided = Divide(range, bars);
    std::vector<ResultGap> parts;
    parts.reserve(divided.open.size() + divided.barred.size());
    for (const Range piece : divided.open) parts.push_back(PartOf(whole, piece));
    for (const Bar& bar : divided.barred) {
      if (bar.kind != Bar::Kind::kEmpty) parts.push_back(LeftOut(whole, bar));
    }
    JoinNeighbors(parts);
    std::ranges::sort(parts, {}, &ResultGap::from);
    planned.append_range(parts);
  };
  if (const std::optional<Range> range = request.range) {
    for (const RerunQuery& query : facts.queries.all()) {
      if (!Selects(request, query.database, query.name)) continue;
      plan(query, ResultsOfPoints(query, *range, query.schedule.Floor(facts.now)));
    }
    return planned;
  }
  for (const ResultGap& gap : model::GapsOf(facts.cluster).results) {
    const RerunQuery* query = facts.queries.Find(gap.database, gap.query);
    if (query == nullptr || !Selects(request, gap.database, gap.query)) continue;
    if (gap.is_forced && IsRunnable(gap) && !request.is_forced) {
      // It is running, and a second order must not force more than the first one has.
      planned.push_back(PartOf(gap, RestOf(gap)));
      planned.back().stage = Stage::kPending;
      planned.back().order = request.order;
    } else {
      plan(*query, RestOf(gap));
    }
  }
  return planned;
}

Result<std::vector<ResultGap>> PlanAcceptance(const ResultFacts& facts,
                                              const RecomputeRequest& request,
                                              model::NoteGaps* changes) {
  if (Status valid = CheckSelection(facts, request); !valid) return std::unexpected(valid.error());
  std::vector<ResultGap> accepted;
  for (const ResultGap& gap : model::GapsOf(facts.cluster).results) {
    const RerunQuery* query = facts.queries.Find(gap.database, gap.query);
    if (query == nullptr || !Selects(request, gap.database, gap.query)) continue;
    Range range = RestOf(gap);
    if (const std::optional<Range> asked = request.range) {
      range = {std::max(range.from, query->schedule.Floor(asked->from)),
               std::min(range.until, query->schedule.Ceil(asked->until))};
    }
    if (range.empty()) continue;
    Subtract(gap, range, changes);
    accepted.push_back(PartOf(gap, range));
    changes->events.push_back(
        {model::GapEventKind::kAccepted, gap.database, gap.query, Describe(range)});
  }
  return accepted;
}

}  // namespace almanac::supervisor::gaps
