// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "store/event_log.h"

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/log.h"
#include "model/apply/apply.h"
#include "model/events/event_history.h"

namespace almanac::store {
namespace {

/// One batch of `count` new users, of which the first `replayed` are replayed.
void ExpectEachNewUserIsLogged(std::size_t count, std::size_t replayed) {
  const auto before = model::BootstrapCluster({1}, "m:8091", "m:8089", model::kSupportedLevel);
  std::vector<std::shared_ptr<const model::Cluster>> states;
  std::vector<consensus::CommittedEntry> batch;
  for (std::size_t i = 0; i < count; ++i) {
    const model::CreateUser command{std::to_string(i), "", false};
    states.push_back(model::Apply(i == 0 ? before : states.back(), command, {}).next);
    batch.push_back({LogIndex(i + 1), Term(1), "", i < replayed});
  }
  std::vector<std::string> lines;
  log::SetSink([&](log::Level, std::string_view line) { lines.emplace_back(line); },
               log::Level::kInfo);
  LogNewEvents(*before, batch, states);
  log::SetSink(nullptr, log::Level::kInfo);
  ASSERT_EQ(lines.size(), count - replayed);
  for (std::size_t i = 0; i < lines.size(); ++i) {
    ASSERT_TRUE(lines[i].starts_with("Event id=" + std::to_string(replayed + i + 1) + " "));
  }
}

TEST(EventLog, HasALineForEachEventOfABatch) { ExpectEachNewUserIsLogged(5, 0); }

TEST(EventLog, LeavesOutReplayedEntries) { ExpectEachNewUserIsLogged(5, 2); }

TEST(EventLog, IncludesEventsThatTheSameBatchDropped) {
  ExpectEachNewUserIsLogged(model::kEventsMax + 3, 0);
}

}  // namespace
}  // namespace almanac::store
