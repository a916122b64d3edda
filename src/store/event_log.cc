// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "store/event_log.h"

#include "base/log.h"
#include "base/log_queue.h"
#include "model/events/event_history.h"

namespace almanac::store {
namespace {

void LogEventsBetween(const model::Cluster& before, const model::Cluster& after) {
  if (before.private_state().events == after.private_state().events) return;
  const model::EventFilter filter{.after = model::EventsOf(before.private_state()).last_id()};
  for (const model::Event* event : model::EventsOf(after.private_state()).Select(filter)) {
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
  if (!log::Enabled(log::Level::kInfo)) return;
  const log::LineBatch lines;
  for (std::size_t i = 0; i < batch.size(); ++i) {
    if (!batch[i].is_replayed) LogEventsBetween(i == 0 ? before : *states[i - 1], *states[i]);
  }
}

}  // namespace almanac::store
