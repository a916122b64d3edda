// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "client/cache/snapshot_cell.h"

#include "base/planted.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

namespace almanac::client {
namespace {

constexpr std::size_t kLeftGroupsMax = 8;
/// Without an answer from the current group for this long, a group that was left counts again.
/// Longer than a poll that nothing ends: until then silence is no sign.
constexpr std::chrono::seconds kLeftGroupGrace{40};

std::uint64_t NextCellId() {
  static std::atomic<std::uint64_t> next{1};
  return next.fetch_add(1, std::memory_order_relaxed);
}

/// What one thread saw last in a cell. Weak: an idle thread keeps no old version in memory.
struct Seen {
  std::uint64_t cell = 0;
  std::uint64_t version = 0;
  std::weak_ptr<const model::Cluster> cluster;
};

}  // namespace

SnapshotCell::SnapshotCell()
    : id_(NextCellId()),
      current_(
          std::make_shared<const model::Cluster>(model::PublicState{}, model::PrivateState{})) {}

ClusterPtr SnapshotCell::Load() const {
  // Processes have one client or a few; more of them share places and are only slower.
  thread_local std::array<Seen, 4> seen_cells;
  Seen& seen = seen_cells[id_ % seen_cells.size()];
  if (seen.cell == id_ && seen.version == version()) {
    if (ClusterPtr cluster = seen.cluster.lock()) return cluster;
  }
  const std::lock_guard lock(mutex_);
  seen = Seen{id_, version_.load(std::memory_order_relaxed), current_};
  return current_;
}

Installed SnapshotCell::JudgeLocked(const model::Cluster& next, Instant now,
                                    bool is_successor) const {
  if (!has_state_) return Installed::kNewer;
  const model::GroupId nobody{};
  const model::GroupId& ours = current_->group_id();
  const model::GroupId& theirs = next.group_id();
  if (theirs == ours) {
    // What was restored may lack what was hidden from who saved it.
    if (next.index() == current_->index())
      return last_contact_ ? Installed::kSame : Installed::kNewer;
    const bool is_newer = next.index() > current_->index() || PLANTED(CacheGoesBack);
    return is_newer ? Installed::kNewer : Installed::kOlder;
  }
  // A server that has joined nothing yet, or was wiped, knows less than we do.
  if (theirs == nobody) return Installed::kOtherGroup;
  if (ours == nobody && next.index() > current_->index()) return Installed::kNewer;
  const bool was_left =
      std::find(left_groups_.begin(), left_groups_.end(), theirs) != left_groups_.end();
  // A recovery makes the Index higher than any that the group before it can reach: then what was
  // left stays left. Else the present group may be the stranger, at an address that it had for a
  // moment.
  const bool is_behind = next.index().value() + kRecoveryGapMin <= current_->index().value();
  const std::optional<Instant> heard = last_contact_ ? last_contact_ : restored_at_;
  const bool is_present_alive = heard && now - *heard < kLeftGroupGrace;
  if (was_left && (is_behind || is_present_alive)) return Installed::kOtherGroup;
  // All members may be away for a moment, and an address of ours be another cluster's.
  if (!is_successor && is_present_alive) return Installed::kOtherGroup;
  return Installed::kReset;
}

Installed SnapshotCell::Install(ClusterPtr next, Instant now, bool is_successor) {
  Installed installed{};
  ClusterPtr former;  // Freed without the lock: it may be large, and readers wait.
  {
    const std::lock_guard lock(mutex_);
    installed = JudgeLocked(*next, now, is_successor);
    if (installed == Installed::kOlder || installed == Installed::kOtherGroup) return installed;
    last_contact_ = now;
    if (installed == Installed::kSame) return installed;
    if (installed == Installed::kReset) {
      std::erase(left_groups_, next->group_id());
      left_groups_.push_back(current_->group_id());
      if (left_groups_.size() > kLeftGroupsMax) left_groups_.erase(left_groups_.begin());
    }
    if (rolled_back_to_.load() != 0) installed = Installed::kReset;
    if (installed == Installed::kReset) resets_.fetch_add(1, std::memory_order_relaxed);
    former = PublishLocked(std::move(next));
  }
  changed_.NotifyAll();
  return installed;
}

void SnapshotCell::CompareWithLeader(const ClusterPtr& before, const ClusterPtr& leaders) {
  if (leaders->group_id() != before->group_id() || leaders->index() > before->index()) return;
  const bool is_same = leaders->public_digest() == before->public_digest();
  {
    const std::lock_guard lock(mutex_);
    if (current_ != before) return;
    if (leaders->index() < before->index()) {
      rolled_back_to_.store(leaders->index().value());
    } else if (is_same) {
      rolled_back_to_.store(0);
      return;
    } else if (last_contact_) {  // Install() replaces a version from disk.
      resets_.fetch_add(1, std::memory_order_relaxed);
      (void)PublishLocked(leaders);
    }
  }
  changed_.NotifyAll();
}

Expected<void> SnapshotCell::CheckNoRollback() const {
  const std::uint64_t index = rolled_back_to_.load();
  if (index == 0) return {};
  return ClientError{ClientErrorCode::kInternal,
                     "the cluster's metadata went back from index " +
                         std::to_string(Load()->index().value()) + " to " + std::to_string(index) +
                         ", as after a start from a copy of a meta directory; restart this client"};
}

void SnapshotCell::AcceptRollback(ClusterPtr older, Instant now) {
  const std::lock_guard lock(mutex_);
  last_contact_ = now;
  resets_.fetch_add(1, std::memory_order_relaxed);
  (void)PublishLocked(std::move(older));
}

void SnapshotCell::Restore(ClusterPtr saved, Instant now, std::vector<model::GroupId> left_groups) {
  {
    const std::lock_guard lock(mutex_);
    if (has_state_) return;
    left_groups_ = std::move(left_groups);
    restored_at_ = now;
    (void)PublishLocked(std::move(saved));
  }
  changed_.NotifyAll();
}

std::vector<model::GroupId> SnapshotCell::left_groups() const {
  const std::lock_guard lock(mutex_);
  return left_groups_;
}

ClusterPtr SnapshotCell::PublishLocked(ClusterPtr next) {
  ClusterPtr former = std::exchange(current_, std::move(next));
  has_state_ = true;
  version_.fetch_add(1, std::memory_order_release);
  rolled_back_to_.store(0);
  return former;
}

void SnapshotCell::Confirm(Instant now) {
  const std::lock_guard lock(mutex_);
  last_contact_ = now;
}

std::optional<Instant> SnapshotCell::last_contact() const {
  const std::lock_guard lock(mutex_);
  return last_contact_;
}

ClusterPtr SnapshotCell::Await(const std::function<bool(const model::Cluster&)>& holds,
                               Deadline deadline, const std::stop_token& stop) const {
  // The callback takes the lock, so it cannot run between the check and the wait. It is registered
  // and removed without the lock, because registering may run it and removing may wait for it.
  const std::stop_callback wake(stop, [this] {
    const std::lock_guard waking(mutex_);
    changed_.NotifyAll();
  });
  std::unique_lock lock(mutex_);
  const auto has_ended = [&] {
    return is_closed_ || stop.stop_requested() || rolled_back_to_.load() != 0;
  };
  const bool is_there =
      changed_.WaitUntil(lock, deadline, [&] { return has_ended() || holds(*current_); });
  return is_there && !has_ended() ? current_ : nullptr;
}

bool SnapshotCell::AwaitVersionAfter(std::uint64_t seen) const {
  std::unique_lock lock(mutex_);
  changed_.Wait(lock, [&] { return is_closed_ || version() != seen; });
  return !is_closed_;
}

void SnapshotCell::Close() {
  {
    const std::lock_guard lock(mutex_);
    is_closed_ = true;
  }
  changed_.NotifyAll();
}

}  // namespace almanac::client
