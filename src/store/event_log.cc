// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "store/event_log.h"

#include <algorithm>
#include <cstdint>
#include <vector>

#include "base/log.h"
#include "base/log_queue.h"
#include "model/events/event_history.h"

namespace almanac::store {
namespace {

const model::EventHistory& HistoryOf(const model::Cluster& cluster) {
  return model::EventsOf(cluster.private_state());
}

std::vector<const model::Event*> EventsBetween(const model::Cluster& before,
                                               const model::Cluster& after) {
  return HistoryOf(after).Select({.after = HistoryOf(before).last_id()});
}

void Log(const std::vector<const model::Event*>& events) {
  for (const model::Event* event : events) {
    log::Info("Event", {{"id", event->id},
                        {"index", event->index.value()},
                        {"action", event->action},
                        {"database", event->database},
                        {"object", event->object},
                        {"detail", event->detail},
                        {"principal", model::PrincipalText(event->origin)},
                        {"address", event->origin.address}});
  }
}

}  // namespace

void LogNewEvents(const model::Cluster& before, std::span<const consensus::CommittedEntry> batch,
                  std::span<const std::shared_ptr<const model::Cluster>> states) {
  const std::uint64_t count = HistoryOf(*states.back()).last_id() - HistoryOf(before).last_id();
  if (count == 0 || !log::Enabled(log::Level::kInfo)) return;
  const log::LineBatch lines;
  // Select the batch's events at once, unless the history has already dropped some of them.
  if (std::ranges::none_of(batch, &consensus::CommittedEntry::is_replayed)) {
    const auto events = EventsBetween(before, *states.back());
    if (events.size() == count) return Log(events);
  }
  for (std::size_t i = 0; i < batch.size(); ++i) {
    if (!batch[i].is_replayed) Log(EventsBetween(i == 0 ? before : *states[i - 1], *states[i]));
  }
}

}  // namespace almanac::store
