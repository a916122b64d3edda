// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/events/record.h"

#include <memory>
#include <string>
#include <utility>
#include <variant>

#include "model/events/describe.h"
#include "model/events/event_history.h"
#include "model/jobs/barrier_database.h"

namespace almanac::model {

void EventScope::Add(std::string_view action, std::string_view database, std::string_view object,
                     std::string_view detail) {
  if (IsBarrierDatabase(database)) return;
  if (++counts_[action] > kEventsPerActionMax) return;
  Event& event = events_.emplace_back();
  event.action = action;
  event.database = EventText(database);
  event.object = EventText(object);
  event.detail = EventText(detail);
}

std::vector<Event> EventScope::TakeEvents() {
  for (const auto& [action, count] : counts_) {
    if (count <= kEventsPerActionMax) continue;
    Event& event = events_.emplace_back();
    event.action = action;
    event.detail = "and " + std::to_string(count - kEventsPerActionMax) + " more";
  }
  return std::move(events_);
}

bool CanCauseEvents(const Command& command) {
  return std::visit([]<typename T>(const T&) { return DescribedCommand<T>; }, command);
}

void RecordEvents(const Cluster& before, Draft& after, const Command& command,
                  const EntryContext& entry) {
  if (before.feature_level() < FeatureLevel::kEvents || !CanCauseEvents(command)) return;
  EventScope scope(before, after, entry.wall_now.unix_nanos);
  std::visit(
      [&]<typename T>([[maybe_unused]] const T& each) {
        if constexpr (DescribedCommand<T>) Describe(scope, each);
      },
      command);
  std::vector<Event> events = scope.TakeEvents();
  if (events.empty()) return;
  Origin origin = entry.origin.value_or(Origin{OriginKind::kUnknown, "", ""});
  origin.name = EventText(origin.name);
  origin.address = EventText(origin.address);
  auto history = std::make_shared<EventHistory>(EventsOf(after.internal));
  for (Event& event : events) {
    event.id = history->last_id() + 1;
    event.time = entry.wall_now.unix_nanos;
    event.index = after.state.index;
    event.origin = origin;
    history->Append(std::move(event));
  }
  after.internal.events = std::move(history);
}

}  // namespace almanac::model
