// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The simulated log: order, durability, crashes.
//
// Layer: testing/sim.
#include "testing/sim/sim_log.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace almanac::testing::sim {
namespace {

using consensus::raft::EntryView;
using consensus::raft::HardState;
using consensus::raft::LogWrite;
using consensus::raft::StoredEntry;

std::uint64_t SizeOf(const StoredEntry& entry) {
  constexpr std::uint64_t kRecordOverhead = 32;
  return kRecordOverhead + entry.data.size() + entry.context.size();
}

StoredEntry Own(const EntryView& view) {
  return {view.index, view.term, view.type, std::string(view.data), std::string(view.context)};
}

}  // namespace

consensus::raft::RecoveredLog SimDisk::Recover() const {
  consensus::raft::RecoveredLog recovered{hard_state, {}};
  const LogIndex snapshot = newest_snapshot();
  const auto covered = entries.find(snapshot);
  const bool is_contradicted =
      covered != entries.end() && covered->second.term != snapshots.at(snapshot).meta.term;
  if (is_contradicted) return recovered;
  for (const auto& [index, entry] : entries) {
    if (index > snapshot) recovered.entries.push_back(entry);
  }
  return recovered;
}

SimLog::SimLog(SimDisk& disk, SimWorld& world, LogObserver& observer)
    : disk_(disk),
      world_(world),
      observer_(observer),
      entries_(disk.entries),
      start_(std::max(disk.log_start, disk.newest_snapshot())),
      committed_(start_) {
  for (const auto& [index, entry] : entries_) bytes_ += SizeOf(entry);
}

void SimLog::Place(const StoredEntry& entry) {
  observer_.OnEntryWritten(entry);
  const LogIndex last = entries_.empty() ? start_ : std::max(start_, entries_.rbegin()->first);
  if (entry.index > last.Next()) {
    observer_.OnLogViolation("a gap before entry " + std::to_string(entry.index.value()));
  }
  if (entry.index <= committed_) {
    observer_.OnLogViolation("entry " + std::to_string(entry.index.value()) +
                             " written again after it was committed");
  }
  while (!entries_.empty() && entries_.rbegin()->first >= entry.index) {
    bytes_ -= SizeOf(entries_.rbegin()->second);
    entries_.erase(std::prev(entries_.end()));
  }
  bytes_ += SizeOf(entry);
  entries_.emplace(entry.index, entry);
}

void SimLog::CheckCommitted(const HardState& hard_state) {
  for (LogIndex i = committed_.Next(); i <= hard_state.commit; i = i.Next()) {
    if (const auto it = entries_.find(i); it != entries_.end()) {
      observer_.OnEntryCommitted(it->second);
    } else if (i > start_) {
      observer_.OnLogViolation("committed entry " + std::to_string(i.value()) + " is not here");
    }
  }
  committed_ = std::max(committed_, hard_state.commit);
}

void SimLog::Write(const LogWrite& write, std::function<void(Status)> done) {
  if (disk_.faults.is_full) {
    ++world_.coverage()["full disk"];
    return done(Fail(ErrorCode::kExhausted, "no space left on the simulated device"));
  }
  Operation operation;
  for (const EntryView& view : write.entries) {
    operation.entries.push_back(Own(view));
    Place(operation.entries.back());
  }
  operation.hard_state = write.hard_state;
  if (write.hard_state) CheckCommitted(*write.hard_state);
  if (!write.must_sync) {
    unsynced_.push_back(std::move(operation));
    done({});
    return;
  }
  operation.done = std::move(done);
  Start(std::move(operation));
}

void SimLog::Reset(LogIndex index, Term /*term*/, const HardState& hard_state,
                   std::function<void(Status)> done) {
  if (disk_.faults.is_full) {
    done(Fail(ErrorCode::kExhausted, "no space left on the simulated device"));
    return;
  }
  entries_.clear();
  bytes_ = 0;
  start_ = index;
  committed_ = std::max(committed_, index);
  Operation operation;
  operation.reset = index;
  operation.hard_state = hard_state;
  operation.done = std::move(done);
  Start(std::move(operation));
}

void SimLog::Start(Operation operation) {
  unsynced_.push_back(std::move(operation));
  const std::uint64_t upto = finished_ + unsynced_.size();
  if (disk_.faults.is_inline && !disk_.faults.is_stuck) {
    FinishFirst(upto);
    return;
  }
  const auto width =
      static_cast<std::uint64_t>((disk_.faults.write_max - disk_.faults.write_min).count()) + 1;
  const Duration delay =
      disk_.faults.write_min + Duration(static_cast<std::int64_t>(world_.random().Below(width)));
  world_.queue().After(delay, [this, upto, alive = std::weak_ptr<bool>(alive_)] {
    if (!alive.expired()) FinishFirst(upto);
  });
}

void SimLog::FinishFirst(std::uint64_t count) {
  if (disk_.faults.is_stuck) {
    ++world_.coverage()["hung write"];
    has_hung_ = true;
    return;
  }
  while (finished_ < count) {
    Operation operation = std::move(unsynced_.front());
    unsynced_.pop_front();
    ++finished_;
    MakeDurable(operation);
    const std::weak_ptr<bool> alive = alive_;
    if (operation.done) operation.done({});
    if (alive.expired()) return;  // The completion crashed the member.
  }
}

void SimLog::Unstick() {
  disk_.faults.is_stuck = false;
  if (!std::exchange(has_hung_, false)) return;
  world_.queue().After(Duration(0), [this, upto = finished_ + unsynced_.size(),
                                     alive = std::weak_ptr<bool>(alive_)] {
    if (!alive.expired()) FinishFirst(upto);
  });
}

void SimLog::MakeDurable(const Operation& operation) {
  if (operation.reset) {
    disk_.entries.clear();
    disk_.log_start = *operation.reset;
  }
  for (const StoredEntry& entry : operation.entries) {
    disk_.entries.erase(disk_.entries.lower_bound(entry.index), disk_.entries.end());
    disk_.entries.emplace(entry.index, entry);
  }
  if (operation.hard_state) disk_.hard_state = *operation.hard_state;
}

void SimLog::Compact(LogIndex index) {
  const auto drop = [index](std::map<LogIndex, StoredEntry>& entries) {
    entries.erase(entries.begin(), entries.upper_bound(index));
  };
  for (auto it = entries_.begin(); it != entries_.end() && it->first <= index; ++it) {
    bytes_ -= SizeOf(it->second);
  }
  drop(entries_);
  drop(disk_.entries);
  start_ = std::max(start_, index);
  disk_.log_start = std::max(disk_.log_start, index);
}

void SimLog::Crash() {
  alive_.reset();
  if (!disk_.faults.keeps_unsynced_at_crash) return;
  for (std::uint64_t kept = world_.random().Below(unsynced_.size() + 1); kept > 0; --kept) {
    MakeDurable(unsynced_.front());
    unsynced_.pop_front();
  }
  if (unsynced_.empty()) return;
  ++world_.coverage()["lost write"];
  if (world_.random().Chance(0.5)) TearNext(unsynced_.front());
}

// Entries are written before the hard state, one after the other; a reset is atomic.
void SimLog::TearNext(Operation operation) {
  if (operation.reset) return;
  operation.hard_state.reset();
  operation.entries.resize(world_.random().Below(operation.entries.size() + 1));
  if (!operation.entries.empty()) ++world_.coverage()["torn write"];
  MakeDurable(operation);
}

}  // namespace almanac::testing::sim
