// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// GET and POST /recompute: the gaps in the results of continuous queries.
#include <algorithm>
#include <boost/json.hpp>
#include <iterator>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/go/go_time.h"
#include "model/events/event_history.h"
#include "server/api/on_worker.h"
#include "server/api/routes.h"
#include "server/api/shards/job_parameters.h"
#include "store/execute_and_wait.h"
#include "supervisor/gaps/environment.h"
#include "supervisor/gaps/results/result_gaps.h"

namespace almanac::server::routes {

namespace {

namespace gaps = supervisor::gaps;

/// Orders are refused while this many gaps are recorded.
constexpr std::size_t kOrderedGapsMax = 50'000;

boost::json::array FollowersJson(const gaps::QueryCatalog& queries,
                                 const std::set<const gaps::RerunQuery*>& sources) {
  std::set<const gaps::RerunQuery*> followers;
  for (const gaps::RerunQuery* source : sources) followers.merge(queries.FollowersOf(*source));
  boost::json::array out;
  for (const gaps::RerunQuery* each : followers) {
    out.push_back(boost::json::object{{"database", each->database}, {"query", each->name}});
  }
  return out;
}

std::string GapsJson(const gaps::ResultFacts& facts, const std::vector<model::ResultGap>& listed) {
  boost::json::array out;
  std::set<const gaps::RerunQuery*> runnable;
  for (const model::ResultGap& gap : listed) {
    const gaps::RerunQuery* query = facts.queries.Find(gap.database, gap.query);
    if (query == nullptr) continue;
    if (gaps::IsRunnable(gap)) runnable.insert(query);
    const gaps::Range rest = gaps::RestOf(gap);
    const bool is_left_out = gap.stage == model::ResultGapStage::kLeftOut;
    out.push_back(
        boost::json::object{{"database", gap.database},
                            {"query", gap.query},
                            {"start", FormatGoTime(WallTime{rest.from})},
                            {"end", FormatGoTime(WallTime{rest.until})},
                            {"state", is_left_out                                    ? "left-out"
                                      : gap.stage == model::ResultGapStage::kBlocked ? "blocked"
                                                                                     : "pending"},
                            {"runs", query->schedule.CountWindows(rest)},
                            {"reason", gap.why},
                            {"needs-force", gap.needs_force},
                            {"order", gap.order}});
  }
  // A gap that has left the list was recomputed, unless one of these events names it.
  boost::json::array ends;
  for (const char* action : {"continuous-query.accept", "continuous-query.left-out",
                             "continuous-query.drop", "database.drop"}) {
    for (const model::Event* event :
         model::EventsOf(facts.cluster.private_state())
             .Select({.since = facts.now - gaps::kMinute, .action = action})) {
      ends.push_back(boost::json::object{{"id", event->id},
                                         {"action", event->action},
                                         {"database", event->database},
                                         {"object", event->object}});
    }
  }
  return boost::json::serialize(
      boost::json::object{{"gaps", std::move(out)},
                          {"followers", FollowersJson(facts.queries, runnable)},
                          {"events", std::move(ends)}});
}

void AnswerRecompute(const CallPtr& call, const gaps::RecomputeRequest& request, bool accepts,
                     bool is_dry_run) {
  const ApiContext& context = call->context();
  const auto cluster = context.store.view()->cluster;
  const gaps::QueryCatalog queries(*cluster);
  const gaps::ResultFacts facts{*cluster, queries, context.clock.WallNow().unix_nanos};
  model::NoteGaps changes;
  const auto planned = accepts ? gaps::PlanAcceptance(facts, request, &changes)
                               : gaps::PlanRecompute(facts, request);
  if (!planned) return call->Fail(404, planned.error().message);
  const std::vector<model::ResultGap>& recorded = model::GapsOf(*cluster).results;
  if (!accepts && !std::ranges::contains(recorded, request.order, &model::ResultGap::order)) {
    std::ranges::copy_if(*planned, std::back_inserter(changes.results), gaps::IsRunnable);
    if (recorded.size() + changes.results.size() > kOrderedGapsMax) {
      return call->Fail(409, "too many gaps are recorded; wait for them, or select fewer queries");
    }
  }
  if (!is_dry_run && !changes.empty()) {
    for (const model::NoteGaps& entry : gaps::InEntries(std::move(changes))) {
      const auto done = store::ExecuteAndWait(context.store, context.clock, entry, call->origin());
      if (!done) return FailJobRequest(call, done.error());
      if (!done->outcome.ok()) return call->Fail(409, done->outcome.error);
    }
  }
  call->Json(GapsJson(facts, *planned));
}

}  // namespace

void ShowGaps(const CallPtr& call) {
  if (!JobParameters(call).Accept()) return;
  OnBulkWorker(call, [call] {
    const auto cluster = call->context().store.view()->cluster;
    const gaps::QueryCatalog queries(*cluster);
    call->Json(GapsJson({*cluster, queries, call->context().clock.WallNow().unix_nanos},
                        model::GapsOf(*cluster).results));
  });
}

void Recompute(const CallPtr& call) {
  JobParameters parameters(call);
  gaps::RecomputeRequest request{call->Parameter("db"), call->Parameter("query")};
  const gaps::UnixNanos now = call->context().clock.WallNow().unix_nanos;
  const auto read_time = [&](std::string_view name) {
    const auto time = parameters.Has(name)
                          ? ParseGoTime(call->Parameter(name)).value_or(std::nullopt)
                          : WallTime{now};
    if (!time)
      parameters.Reject("'" + std::string(name) + "' must be a time such as 2027-01-05T10:00:00Z");
    return std::clamp<gaps::UnixNanos>(time.value_or(WallTime()).unix_nanos, 0, now);
  };
  if (parameters.Has("start")) request.range = {read_time("start"), read_time("end")};
  if (request.range ? request.range->empty() : parameters.Has("end")) {
    parameters.Reject("the start must be in the past, and before the end");
  }
  request.is_forced = parameters.Flag("force");
  request.order =
      parameters.Has("order") ? parameters.Number("order") : call->context().random.Next() / 2 + 1;
  if (request.order == 0) parameters.Reject("'order' must not be 0");
  const bool accepts = parameters.Flag("accept");
  if (accepts && request.is_forced) parameters.Reject("give only one of 'accept' and 'force'");
  const bool is_dry_run = parameters.Flag("dry-run");
  if (!parameters.Accept()) return;
  OnDataWorker(call, [call, request, accepts, is_dry_run] {
    AnswerRecompute(call, request, accepts, is_dry_run);
  });
}

}  // namespace almanac::server::routes
