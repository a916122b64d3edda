// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "consensus/raft/apply_queue.h"

#include <utility>

#include "base/check.h"

namespace almanac::consensus::raft {
namespace {

/// Bounds the memory of a batch, and lets a member that catches up show progress.
constexpr std::size_t kBatchEntriesMax = 4096;

bool IsForStateMachine(const EntryView& entry) {
  return entry.type == EntryType::kNormal && !entry.data.empty();
}

}  // namespace

void ApplyQueue::Add(std::span<const EntryView> committed, const std::shared_ptr<void>& owner) {
  for (const EntryView& entry : committed) waiting_.push_back({entry, owner});
}

void ApplyQueue::AddSnapshot(std::unique_ptr<SnapshotReader> snapshot) {
  waiting_.clear();
  snapshot_ = std::move(snapshot);
}

bool ApplyQueue::Step() {
  if (running_ != nullptr) {
    const std::optional<Status> computed = running_->computed;
    if (!computed) return false;
    Finish(*std::exchange(running_, nullptr), *computed);
  } else if (snapshot_ != nullptr) {
    StartRestore();
  } else if (waiting_.empty()) {
    return false;
  } else if (IsForStateMachine(waiting_.front().entry)) {
    StartBatch();
  } else {
    const Waiting next = std::move(waiting_.front());
    waiting_.pop_front();
    events_.on_raft_entry(next.entry);
  }
  return true;
}

void ApplyQueue::StartBatch() {
  Change change;
  for (; !waiting_.empty() && change.batch.size() < kBatchEntriesMax; waiting_.pop_front()) {
    Waiting& next = waiting_.front();
    if (!IsForStateMachine(next.entry)) break;
    const EntryView& entry = next.entry;
    const bool is_replayed = entry.index <= recovered_.index && entry.term <= recovered_.term;
    change.batch.push_back({entry.index, entry.term, entry.data, is_replayed});
    if (change.owners.empty() || change.owners.back() != next.owner) {
      change.owners.push_back(std::move(next.owner));
    }
  }
  // Moving the change leaves the vector's elements where they are.
  change.deferred = state_machine_.DeferBatch(change.batch);
  if (change.deferred) return Defer(std::move(change));
  events_.on_batch(change.batch, [&] { state_machine_.OnCommitted(change.batch); });
}

void ApplyQueue::StartRestore() {
  Change change;
  change.snapshot = std::move(snapshot_);
  const ByteSource source = [reader = change.snapshot.get()] { return reader->Next(); };
  const SnapshotMeta meta = change.snapshot->meta();
  change.deferred = state_machine_.DeferRestore(meta.index, meta.term, source);
  if (change.deferred) return Defer(std::move(change));
  events_.on_restored(meta, state_machine_.RestoreSnapshot(meta.index, meta.term, source));
}

void ApplyQueue::Defer(Change change) {
  running_ = std::make_shared<Change>(std::move(change));
  const auto compute = [held = running_]() -> Status {
    return held->deferred ? held->deferred->compute() : Status();
  };
  const bool is_taken =
      background_.Run(compute, [this, alive = std::weak_ptr<bool>(alive_)](Status status) {
        if (alive.expired()) return;
        running_->computed = std::move(status);
        events_.on_computed();
      });
  // If no worker takes it, compute it here: a stalled loop is better than never applying it.
  if (!is_taken) running_->computed = compute();
}

void ApplyQueue::Finish(const Change& change, const Status& computed) {
  if (!change.deferred) PANIC("a change was computed without having been deferred");
  if (change.snapshot == nullptr) {
    CHECK(computed.has_value(), "the state machine failed to apply committed entries");
    return events_.on_batch(change.batch, change.deferred->commit);
  }
  if (computed) change.deferred->commit();
  events_.on_restored(change.snapshot->meta(), computed);
}

}  // namespace almanac::consensus::raft
