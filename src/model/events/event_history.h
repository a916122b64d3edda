// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The bounded history of events in the replicated state (decision 0038).
//
// Layer: model. A value whose copies share their events. Thread-compatible.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <string>
#include <vector>

#include "base/digest.h"
#include "model/events/event.h"

namespace almanac::model {

/// About 3 MB with ordinary names, and 17 MB at most.
inline constexpr std::size_t kEventsMax = 10'000;
/// Dropped events are freed together once there are this many. Freeing one copies a path of the
/// tree, which would cost more than the rest of a command.
inline constexpr std::size_t kDroppedEventsMax = 64;

struct EventFilter {
  std::uint64_t after = 0;  ///< Only higher ids.
  std::int64_t since = std::numeric_limits<std::int64_t>::min();
  std::string database = {};  ///< As EventText() gives it; empty: any.
  std::string action = {};    ///< "database.drop", or "database" for all of its actions.
  std::size_t limit = kEventsMax;
};

class EventHistory {
 public:
  /// `event.id` must exceed last_id(). A full history drops the oldest event of the action that has
  /// the most, so a flood of one action leaves every other action an equal share.
  void Append(Event event);

  /// The oldest `filter.limit` matches, by id. The pointers live as long as this history.
  [[nodiscard]] std::vector<const Event*> Select(const EventFilter& filter) const;

  [[nodiscard]] std::uint64_t last_id() const { return last_id_; }
  [[nodiscard]] std::size_t size() const { return size_; }
  /// The events in memory: size(), and fewer than kDroppedEventsMax dropped ones.
  [[nodiscard]] std::size_t held() const;
  /// Does not depend on which dropped events are still in memory.
  [[nodiscard]] Digest digest() const;

 private:
  struct Sequence;
  /// The events of one action.
  struct Lane {
    std::shared_ptr<const Sequence> held;
    std::size_t size = 0;  ///< The last `size` of `held` belong to the history; never 0.
  };
  void DropOne();
  void FreeDropped();

  std::vector<Lane> lanes_;  ///< By action.
  std::uint64_t last_id_ = 0;
  std::size_t size_ = 0;
  std::size_t dropped_ = 0;  ///< Since the last FreeDropped().
};

struct PrivateState;
/// The history of `state`, which is empty before the first event.
[[nodiscard]] const EventHistory& EventsOf(const PrivateState& state);

}  // namespace almanac::model
