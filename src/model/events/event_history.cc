// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/events/event_history.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "model/cluster.h"
#include "model/containers/persistent_sequence.h"
#include "model/containers/ref.h"
#include "model/containers/sequence_digest.h"

namespace almanac::model {

struct EventHistory::Sequence {
  struct Summary {
    SequenceDigest digest;
    std::uint64_t first_id = 0;
    std::uint64_t last_id = 0;
    std::string_view action;  ///< Of the last event.
  };
  struct Traits {
    using Summary = Sequence::Summary;
    static Summary Of(const Ref<Event>& event) {
      return {SequenceDigest(event.digest()), event->id, event->id, event->action};
    }
    static void Extend(Summary& run, const Summary& next) {
      run.digest += next.digest;
      run.last_id = next.last_id;
      run.action = next.action;
    }
  };

  [[nodiscard]] std::string_view action() const { return events.summary().action; }

  /// The id of the oldest of the last `count` events.
  [[nodiscard]] std::uint64_t FirstIdOfLast(std::size_t count) const {
    return events.at(events.size() - count)->id;
  }

  /// The position of the first event with an id above `id`.
  [[nodiscard]] std::size_t PositionAfter(std::uint64_t id) const {
    if (events.summary().last_id <= id) return events.size();
    return events.PartitionPoint([&](const Summary& run) { return run.last_id <= id; },
                                 [&](const Ref<Event>& event) { return event->id <= id; });
  }

  [[nodiscard]] Digest DigestFrom(std::uint64_t first_id) const {
    SequenceDigest digest;
    (void)events.Scan(
        [&](const Summary& run) {
          if (run.first_id < first_id) return run.last_id >= first_id;
          digest += run.digest;
          return false;
        },
        [&](std::size_t, const Ref<Event>& event) {
          if (event->id >= first_id) digest += SequenceDigest(event.digest());
          return false;
        });
    return digest.Finish();
  }

  void EraseBefore(std::uint64_t first_id) {
    using Change = Edit<Ref<Event>>;
    events.Transform([&](const Summary& run) { return run.first_id >= first_id; },
                     [&](const Ref<Event>& event) {
                       return event->id < first_id ? Change::Erase() : Change::Keep();
                     });
  }

  PersistentSequence<Ref<Event>, Traits> events;
};

void EventHistory::Append(Event event) {
  CHECK(event.id > last_id_);
  last_id_ = event.id;
  const std::string_view action = event.action;
  auto lane = std::ranges::lower_bound(lanes_, action, {},
                                       [](const Lane& each) { return each.held->action(); });
  if (lane == lanes_.end() || lane->held->action() != action) {
    lane = lanes_.insert(lane, Lane{std::make_shared<const Sequence>(), 0});
  }
  auto next = std::make_shared<Sequence>(*lane->held);
  next->events.Append(Ref<Event>(std::move(event)));
  lane->held = std::move(next);
  ++lane->size;
  if (++size_ > kEventsMax) DropOne();
}

void EventHistory::DropOne() {
  const auto longest = std::ranges::max_element(lanes_, {}, &Lane::size);
  --size_;
  if (--longest->size == 0) lanes_.erase(longest);
  if (++dropped_ == kDroppedEventsMax) FreeDropped();
}

void EventHistory::FreeDropped() {
  dropped_ = 0;
  for (Lane& lane : lanes_) {
    if (lane.held->events.size() == lane.size) continue;
    auto next = std::make_shared<Sequence>(*lane.held);
    next->EraseBefore(next->FirstIdOfLast(lane.size));
    lane.held = std::move(next);
  }
}

std::vector<const Event*> EventHistory::Select(const EventFilter& filter) const {
  std::vector<const Event*> found;
  for (const Lane& lane : lanes_) {
    const std::string_view action = lane.held->action();
    if (!filter.action.empty() && filter.action != action &&
        filter.action != action.substr(0, action.find('.'))) {
      continue;
    }
    const auto& events = lane.held->events;
    const std::size_t before = found.size();
    for (std::size_t i =
             std::max(events.size() - lane.size, lane.held->PositionAfter(filter.after));
         i < events.size() && found.size() - before < filter.limit; ++i) {
      const Event& event = *events.at(i);
      if (event.time >= filter.since &&
          (filter.database.empty() || event.database == filter.database)) {
        found.push_back(&event);
      }
    }
  }
  std::ranges::sort(found, {}, &Event::id);
  found.resize(std::min(found.size(), filter.limit));
  return found;
}

std::size_t EventHistory::held() const {
  std::size_t count = 0;
  for (const Lane& lane : lanes_) count += lane.held->events.size();
  return count;
}

Digest EventHistory::digest() const {
  DigestBuilder builder;
  for (const Lane& lane : lanes_) {
    builder.Add(lane.held->DigestFrom(lane.held->FirstIdOfLast(lane.size)));
  }
  return builder.Finish();
}

const EventHistory& EventsOf(const PrivateState& state) {
  static const EventHistory empty;
  return state.events != nullptr ? *state.events : empty;
}

}  // namespace almanac::model
