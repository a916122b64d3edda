// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The version of the metadata that this client holds: who may replace it, who reads it, who waits
// for the next.
//
// Layer: client.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <vector>

#include "almanac/error.h"
#include "base/clock.h"
#include "base/os/waiting.h"
#include "model/cluster.h"

namespace almanac::client {

using ClusterPtr = std::shared_ptr<const model::Cluster>;

/// A recovery raises the Index by a million; what the old group commits meanwhile comes off.
inline constexpr std::uint64_t kRecoveryGapMin = 500'000;

/// What became of a version that a server sent.
enum class Installed {
  kNewer,       ///< It is the current one now.
  kReset,       ///< So it is, and it belongs to another history (contracts 3).
  kSame,        ///< The one that is there: confirmed.
  kOlder,       ///< Of the same group and older: dropped.
  kOtherGroup,  ///< Of no group, or of one that ours has not become: dropped.
};

/// Once the client is open, never goes back within a group (contracts 3). Thread-safe; a reader
/// takes a lock only right after a change, and then for as long as a pointer takes to copy
/// (contracts 28).
class SnapshotCell {
 public:
  SnapshotCell();

  /// Offers what a server sent at `now`. Another group's, unless it is known as the successor of
  /// ours (Router::IsSuccessor), counts only once ours has been silent for a while.
  Installed Install(ClusterPtr next, Instant now, bool is_successor);
  /// Compares the result of a consistent read with `before`, the version here when the read began.
  /// A lower Index in the same group proves a rollback: the servers have lost changes. At the same
  /// Index, other contents replace the version.
  void CompareWithLeader(const ClusterPtr& before, const ClusterPtr& leaders);
  /// Fails with the cause from a rollback on, until the servers reach this version's Index again.
  [[nodiscard]] Expected<void> CheckNoRollback() const;
  /// Takes `older` after a rollback, and counts a reset. Only before the client is open.
  void AcceptRollback(ClusterPtr older, Instant now);
  /// What was saved earlier, with the left_groups() of that time. Only while nothing was installed.
  /// Its group gets the same while, from `now`, to be heard.
  void Restore(ClusterPtr saved, Instant now, std::vector<model::GroupId> left_groups = {});
  /// Groups that this client has left, newest last.
  [[nodiscard]] std::vector<model::GroupId> left_groups() const;

  [[nodiscard]] ClusterPtr Load() const;
  /// Rises whenever Load() would give another version.
  [[nodiscard]] std::uint64_t version() const { return version_.load(std::memory_order_acquire); }
  [[nodiscard]] std::uint64_t resets() const { return resets_.load(std::memory_order_relaxed); }

  /// A server said that what is here is current.
  void Confirm(Instant now);
  /// When a server last sent or confirmed what is here; without a value if none has.
  [[nodiscard]] std::optional<Instant> last_contact() const;

  /// Waits until `holds` is true of the current version; null at the deadline, when closed, and
  /// after a stop request or a rollback.
  [[nodiscard]] ClusterPtr Await(const std::function<bool(const model::Cluster&)>& holds,
                                 Deadline deadline, const std::stop_token& stop = {}) const;
  /// Waits for a version other than `seen`; false when closed.
  [[nodiscard]] bool AwaitVersionAfter(std::uint64_t seen) const;

  /// Wakes all who wait, for ever.
  void Close();

 private:
  [[nodiscard]] Installed JudgeLocked(const model::Cluster& next, Instant now,
                                      bool is_successor) const;
  /// The version before.
  [[nodiscard]] ClusterPtr PublishLocked(ClusterPtr next);

  const std::uint64_t id_;  ///< Tells this cell from others, dead ones too, in caches of threads.
  std::atomic<std::uint64_t> version_{1};
  std::atomic<std::uint64_t> resets_{0};
  /// The leader's Index after a rollback; 0: there is none. Written under mutex_.
  std::atomic<std::uint64_t> rolled_back_to_{0};

  mutable std::mutex mutex_;
  mutable Condition changed_;
  ClusterPtr current_;      ///< Never null. Guarded by mutex_, as all below.
  bool has_state_ = false;  ///< current_ came from a server or from disk.
  bool is_closed_ = false;
  std::optional<Instant> last_contact_;
  std::optional<Instant> restored_at_;
  /// A member of one that still runs somewhere must not draw the client back.
  std::vector<model::GroupId> left_groups_;
};

}  // namespace almanac::client
