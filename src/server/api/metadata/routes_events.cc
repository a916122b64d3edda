// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// GET /events: one page of the history of changes.
#include <algorithm>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include <boost/json.hpp>

#include "base/go/go_duration.h"
#include "base/go/go_time.h"
#include "base/numbers.h"
#include "model/events/event_history.h"
#include "server/api/caught_up.h"
#include "server/api/on_worker.h"
#include "server/api/routes.h"

namespace almanac::server::routes {
namespace {

constexpr std::size_t kEventsPerPage = 100;
/// Such a page takes about 200 KB, and 4 MB at most.
constexpr std::size_t kEventsPerPageMax = 1000;
/// Longer pages are encoded on a worker. Clients that follow get short ones, and skip its queue.
constexpr std::size_t kEventsOnLoopMax = 16;
constexpr std::chrono::seconds kEventWaitMax{60};
constexpr std::chrono::milliseconds kEventCheckInterval{100};

struct EventQuery {
  model::EventFilter filter;
  Duration wait{};
  std::optional<std::uint64_t> before{};
};

/// A time, or a duration before `now`.
Result<std::int64_t> ParseSince(const std::string& text, WallTime now) {
  if (const auto age = ParseGoDuration(text); age && age->count() >= 0) {
    return ClampedSum(now.unix_nanos, -age->count());
  }
  if (const auto time = ParseGoTime(text)) return time->value_or(WallTime{}).unix_nanos;
  return Fail(ErrorCode::kInvalid,
              "since must be a duration such as 24h, or a time such as 2026-01-02T15:04:05Z");
}

Result<EventQuery> ParseEventQuery(Call& call) {
  const http::Form& form = call.form();
  EventQuery query;
  const auto after = ParseUnsigned(form.Get("after").value_or("0"));
  if (!after) return Fail(ErrorCode::kInvalid, "after must be the id of an event, or 0");
  query.filter.after = *after;
  if (const auto text = form.Get("before")) {
    query.before = ParseUnsigned(*text);
    if (!query.before) return Fail(ErrorCode::kInvalid, "before must be the id of an event");
  }
  query.filter.limit = kEventsPerPage;
  if (const auto text = form.Get("limit")) {
    const auto limit = ParseUnsigned(*text);
    if (!limit || *limit == 0 || *limit > kEventsPerPageMax) {
      return Fail(ErrorCode::kInvalid,
                  "limit must be a number from 1 to " + std::to_string(kEventsPerPageMax));
    }
    query.filter.limit = *limit;
  }
  if (const std::string text = call.Parameter("since"); !text.empty()) {
    const auto since = ParseSince(text, call.context().clock.WallNow());
    if (!since) return std::unexpected(since.error());
    query.filter.since = *since;
  }
  const auto wait = ParseGoDuration(form.Get("wait").value_or("0s"));
  if (!wait || wait->count() < 0 || *wait > kEventWaitMax) {
    return Fail(ErrorCode::kInvalid,
                "wait must be a duration from 0s to " + FormatGoDuration(kEventWaitMax));
  }
  query.wait = *wait;
  query.filter.database = model::EventText(call.Parameter("database"));
  query.filter.action = model::EventText(call.Parameter("action"));
  return query;
}

boost::json::object EventJson(const model::Event& event) {
  return {{"id", event.id},
          {"time", FormatGoTime(WallTime{event.time})},
          {"index", event.index.value()},
          {"action", event.action},
          {"database", event.database},
          {"object", event.object},
          {"detail", event.detail},
          {"principal", model::PrincipalText(event.origin)},
          {"address", event.origin.address}};
}

void ReplyWithEvents(const CallPtr& call, std::span<const model::Event* const> found,
                     std::uint64_t next, bool more) {
  boost::json::array events;
  for (const model::Event* event : found) events.push_back(EventJson(*event));
  call->Json(boost::json::serialize(
      boost::json::object{{"events", std::move(events)}, {"next", next}, {"more", more}}));
}

/// Responds with the newest matches whose ids are below `before`. Runs on a worker.
void AnswerEventsBefore(const CallPtr& call, model::EventFilter filter, std::uint64_t before) {
  const auto view = call->context().store.view();
  const model::EventHistory& history = model::EventsOf(view->cluster->private_state());
  const std::size_t limit = std::exchange(filter.limit, model::kEventsMax);
  auto found = history.Select(filter);
  std::erase_if(found, [&](const model::Event* event) { return event->id >= before; });
  ReplyWithEvents(call, std::span(found).last(std::min(limit, found.size())), history.last_id(),
                  found.size() > limit);
}

/// Responds when an event matches or the deadline has passed. Runs on the call's loop.
void AnswerEvents(const CallPtr& call, model::EventFilter filter, Deadline deadline) {
  const ApiContext& context = call->context();
  const auto view = context.store.view();
  const model::EventHistory& history = model::EventsOf(view->cluster->private_state());
  const auto found = history.Select(filter);
  const bool is_full = found.size() == filter.limit;
  // A server that is behind must not send the caller back to events that it has seen.
  filter.after = is_full ? found.back()->id : std::max(filter.after, history.last_id());
  if (found.empty() && context.clock.Now() < deadline && !context.member.is_stopping()) {
    call->exchange().loop().PostAfter(
        kEventCheckInterval, [call, filter, deadline] { AnswerEvents(call, filter, deadline); });
    return;
  }
  // `view` keeps the events alive.
  auto reply = [call, view, found, next = filter.after, more = filter.after < history.last_id()] {
    ReplyWithEvents(call, found, next, more);
  };
  if (found.size() <= kEventsOnLoopMax) return reply();
  OnBulkWorker(call, std::move(reply));
}

}  // namespace

void GetEvents(const CallPtr& call) {
  auto query = ParseEventQuery(*call);
  if (!query) return call->Fail(query.error());
  const Deadline deadline = call->context().clock.Now() + query->wait;
  AnswerCaughtUp(call, [call, filter = std::move(query->filter), before = query->before, deadline] {
    if (!before) return AnswerEvents(call, filter, deadline);
    OnBulkWorker(call, [call, filter, id = *before] { AnswerEventsBefore(call, filter, id); });
  });
}

}  // namespace almanac::server::routes
