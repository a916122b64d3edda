// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/events/event_history.h"

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "model/containers/sequence_digest.h"

namespace almanac::model {
namespace {

/// A flood of one action, then two in turn, then `actions` of them at random.
Event EventNumber(std::uint64_t id, std::uint64_t actions = 40) {
  std::uint64_t action = DigestBuilder().Add(id).Finish().value % actions;
  if (id <= 16'000) action = id <= 11'000 ? 0 : id % 2;
  Event event;
  event.id = id;
  event.action = "kind." + std::to_string(action);
  event.object = "object " + std::to_string(id);
  return event;
}

/// The rule of decision 0038, without any sharing or delay.
class PlainHistory {
 public:
  void Append(const Event& event) {
    lanes_[event.action].emplace_back(event.id, StateDigest(event));
    if (++size_ <= kEventsMax) return;
    const auto longest =
        std::ranges::max_element(lanes_, {}, [](const auto& lane) { return lane.second.size(); });
    longest->second.pop_front();
    if (longest->second.empty()) lanes_.erase(longest);
    --size_;
  }
  [[nodiscard]] Digest digest() const {
    DigestBuilder builder;
    for (const auto& [action, events] : lanes_) {
      SequenceDigest lane;
      for (const auto& event : events) lane += SequenceDigest(event.second);
      builder.Add(lane.Finish());
    }
    return builder.Finish();
  }
  [[nodiscard]] std::vector<std::uint64_t> IdsAfter(std::uint64_t after) const {
    std::vector<std::uint64_t> ids;
    for (const auto& [action, events] : lanes_) {
      for (const auto& event : events) {
        if (event.first > after) ids.push_back(event.first);
      }
    }
    std::ranges::sort(ids);
    return ids;
  }

 private:
  std::map<std::string, std::deque<std::pair<std::uint64_t, Digest>>> lanes_;
  std::size_t size_ = 0;
};

void ExpectEqual(const EventHistory& history, const PlainHistory& plain, std::uint64_t after) {
  std::vector<std::uint64_t> ids;
  for (const Event* event : history.Select({.after = after})) ids.push_back(event->id);
  EXPECT_EQ(ids, plain.IdsAfter(after)) << "at event " << history.last_id();
  EXPECT_EQ(history.digest(), plain.digest()) << "at event " << history.last_id();
}

/// Snapshots store the digest. The constant is from the code of the release that added events.
TEST(EventHistory, HasTheReleasedDigestAfterEveryEvent) {
  EventHistory history;
  DigestBuilder all;
  for (std::uint64_t id = 1; id <= 30'000; ++id) {
    history.Append(EventNumber(id));
    all.Add(history.digest());
  }
  EXPECT_EQ(all.Finish().value, 14572786317983093044ULL);
}

TEST(EventHistory, HidesDroppedEventsAndHoldsFewOfThem) {
  EventHistory history;
  PlainHistory plain;
  for (std::uint64_t id = 1; id <= 30'000; ++id) {
    history.Append(EventNumber(id));
    plain.Append(EventNumber(id));
    ASSERT_LT(history.held(), kEventsMax + kDroppedEventsMax);
    if (id % 211 == 0) ExpectEqual(history, plain, id % 2 == 0 ? 0 : id - id % 97);
  }
}

TEST(EventHistory, DropsAnActionWithItsLastEvent) {
  EventHistory history;
  PlainHistory plain;
  for (std::uint64_t id = 16'001; id <= 16'200 + kEventsMax; ++id) {
    history.Append(EventNumber(id, UINT64_MAX));
    plain.Append(EventNumber(id, UINT64_MAX));
  }
  ExpectEqual(history, plain, 0);
}

TEST(EventHistory, CopiesGoOnIndependently) {
  EventHistory history;
  PlainHistory plain;
  for (std::uint64_t id = 1; id <= 12'345; ++id) {
    history.Append(EventNumber(id));
    plain.Append(EventNumber(id));
  }
  const EventHistory unchanged = history;
  for (const std::uint64_t first : {20'000U, 30'000U}) {
    EventHistory branch = history;
    PlainHistory plain_branch = plain;
    for (std::uint64_t id = first; id < first + 500; ++id) {
      branch.Append(EventNumber(id, 3));
      plain_branch.Append(EventNumber(id, 3));
    }
    ExpectEqual(branch, plain_branch, 0);
  }
  ExpectEqual(unchanged, plain, 0);
}

}  // namespace
}  // namespace almanac::model
