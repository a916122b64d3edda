// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// How the driver lets tasks take turns: on data nodes, at merging, and before a database joins.
#include <algorithm>
#include <utility>

#include "supervisor/jobs/driver/job_driver.h"

namespace almanac::supervisor {
namespace {

/// The longest time from the start of a busy copy's last tail to the join of its database.
constexpr std::chrono::milliseconds kReadyAgeMax{2500};
/// The same for an idle copy, which a backfill can reach while it waits.
constexpr std::chrono::seconds kIdleAgeMax{5};
/// Each refresh costs a log entry and a stream for every idle copy.
constexpr unsigned kIdleRefreshesMax = 4;

}  // namespace

// Listings need the turn too, because they block during an upload.
JobDriver::Turns JobDriver::TurnsOf(const ShardOperation& operation) {
  using enum ShardOperation::Kind;
  if (operation.kind == kList && operation.is_provisional) return {};  // See PostponedLook().
  if (operation.kind == kUpload) return {operation.target};
  if (operation.kind == kList || operation.kind == kProbe || operation.kind == kRemove ||
      operation.kind == kIndexesAfterDeletion) {
    return {operation.node};
  }
  if (operation.kind != kTurn) return {};
  Turns turns{operation.node};
  if (operation.target != NodeId()) turns.insert(operation.target);
  if (operation.takes_merge_turn) turns.insert(kMergeTurn);
  return turns;
}

bool JobDriver::AreFree(const Turns& turns) const {
  return std::ranges::none_of(turns, [this](NodeId turn) { return turns_.contains(turn); });
}

bool JobDriver::TakeTurns(ActiveTask& active, Turns turns) {
  if (std::ranges::includes(active.turns, turns)) return true;
  ReleaseTurns(active);
  if (AreFree(turns)) {
    turns_.insert(turns.begin(), turns.end());
    active.turns = std::move(turns);
    active.awaited_turns.clear();
    return true;
  }
  if (active.awaited_turns != turns) active.awaited_since = env_.clock.Now();
  active.awaited_turns = std::move(turns);
  return false;
}

void JobDriver::ReleaseTurns(ActiveTask& active) {
  for (const NodeId turn : std::exchange(active.turns, {})) turns_.erase(turn);
}

// The tails of many idle copies take longer than kIdleAgeMax themselves. So they are repeated only
// if that time has also passed since the last of them.
bool JobDriver::AwaitsRefresh(const TaskInCluster& at) {
  std::vector<ActiveTask*> busy;
  std::vector<ActiveTask*> aged;
  bool is_stale = false;
  bool has_fresh_idle = false;
  const auto end = term_->tasks.lower_bound({at.job.id.Next(), 0});
  for (auto entry = term_->tasks.lower_bound({at.job.id, 0}); entry != end; ++entry) {
    const model::ShardTask& task = *at.job.tasks.at(entry->first.second);
    if (task.move != at.task().move || task.wait != model::TaskWait::kReady || !IsAtGate(task)) {
      continue;
    }
    ActiveTask& active = *entry->second;
    if (active.is_working || active.memory.must_refresh) return true;
    if (task.is_behind) continue;
    const Duration age = env_.clock.Now() - active.merged_at;
    if (active.memory.is_busy) {
      busy.push_back(&active);
      is_stale = is_stale || age > kReadyAgeMax;
    } else if (age <= kIdleAgeMax) {
      has_fresh_idle = true;
    } else if (active.memory.is_merged && active.memory.refreshes < kIdleRefreshesMax) {
      aged.push_back(&active);
    }
  }
  for (ActiveTask* active : aged) {
    active->memory.must_refresh = !has_fresh_idle || active->memory.refreshes == 0;
    is_stale = is_stale || active->memory.must_refresh;
  }
  for (ActiveTask* active : busy) active->memory.must_refresh = is_stale;
  return is_stale;
}

}  // namespace almanac::supervisor
