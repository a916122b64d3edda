// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds the hinted handoff that a sender has lost. The node counts only the writes that a queue
// refuses. The other losses follow from successive readings of its statistics:
//
//   the node                                      what the readings show
//   cannot append, because the volume is full     bytes written that are neither read nor on disk
//   cuts off a damaged file, or an old one        the same, or a smaller queue after a restart
//   cannot create a queue on a full volume        writes that no queue has counted
//   purges a queue whose delivery has failed      a queue that held points is gone, and its target
//                                                 has left or its sender has restarted
//   skips a write, and later purges the queue     a queue with a backlog stops trying, and is gone
//
// One reading proves nothing, because a write is counted before it is stored. The end of a queue
// proves nothing either, because the node also purges each queue that it has delivered.
//
// Layer: supervisor/losses. No I/O.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "supervisor/census/census_report.h"
#include "supervisor/census/queue_watch.h"
#include "supervisor/losses/missed_writes.h"

namespace almanac::supervisor {

/// Follows the counters of one queue, for as long as they do not begin anew. Thread-compatible.
class QueueAccount {
 public:
  /// Returns whether the queue has lost a write that no earlier call has reported.
  bool Update(const datanode::Deliveries& listed, Instant now);

  /// Another witness has reported what the queue lacks.
  void NoteReportedLoss() { has_lost_ = true; }

  /// Whether only a later reading of the same queue could have ruled out a loss.
  [[nodiscard]] bool HasUnexplainedBacklog() const;
  [[nodiscard]] bool has_lost() const { return has_lost_; }
  [[nodiscard]] const datanode::Deliveries& last() const { return last_; }

 private:
  datanode::Deliveries last_{};
  bool has_lost_ = false;
  /// By how much the bytes written may exceed those read and on disk, without a further loss.
  std::int64_t excess_ = 0;
  /// The same for the bytes on disk alone, from a failed attempt until the node may have deleted
  /// delivered bytes. It is exact, so it also reveals a small loss. It can be negative.
  std::optional<std::int64_t> unstored_;
  std::optional<Instant> idle_since_;  ///< It has had a backlog, and has tried nothing since then.
  bool has_stopped_trying_ = false;
};

/// For one term of leadership. Thread-compatible.
class HandoffLosses {
 public:
  HandoffLosses() = default;
  /// Takes over the queues that the record of absences names, which an earlier leader has read.
  /// Readings that are not periodic are too far apart to show why a queue has ended.
  HandoffLosses(const model::Cluster& cluster, bool is_periodic);

  /// `before` is the sender's previous activity, or null. Returns its queues that have lost writes.
  std::set<QueueKey> Observe(const CensusReport& report, NodeId sender, const NodeActivity* before,
                             const NodeActivity& now, bool has_restarted, MissedWrites* missed);
  /// Call it for each report, once each node's `activity` is set. A copy is `behind` until its
  /// node's statistics have explained the end of a queue.
  void Review(CensusReport* report, MissedWrites* missed);

 private:
  struct Sender {
    std::map<QueueKey, QueueAccount> queues;
    std::set<QueueKey> inherited;  ///< Until the first reading.
    /// The same for the nodes since whose return no leader has read this sender, with the times at
    /// which they had left. A purge that waits for a delivery blocks the statistics.
    std::map<NodeId, std::int64_t> unread_debts;
    /// At most this many of its handoff writes went to queues that it has purged, or were reported.
    std::optional<std::uint64_t> unlisted_writes;
  };
  struct Target {
    bool is_away = false;
    std::optional<Instant> returned_at{};
    std::optional<Instant> left_at{};
  };
  /// A queue that has ended before any reading that followed its target's return.
  struct Arrival {
    QueueKey queue;
    std::uint64_t points = 0;
    Instant ended_at{};
  };

  void NoteDepartures(const CensusReport& report);
  [[nodiscard]] bool HasLeftInTerm(NodeId node) const;
  /// Returns whether it is decided if the points have arrived.
  [[nodiscard]] bool Settle(const Arrival& arrival, CensusReport* report, MissedWrites* missed);
  /// For a queue that may have held points in `before`, and whose counters have ended since.
  [[nodiscard]] bool HasLostAtItsEnd(const QueueKey& key, const QueueAccount& account,
                                     const NodeActivity& before, const NodeActivity& now,
                                     bool has_restarted);
  void ReviewInherited(const CensusReport& report, NodeId sender, const NodeActivity& now,
                       bool has_restarted, MissedWrites* missed);
  void FindUnqueuedWrites(const CensusReport& report, const NodeActivity& before,
                          const NodeActivity& now, Sender* sender, MissedWrites* missed) const;

  bool is_periodic_ = true;
  std::map<NodeId, Sender> senders_;
  std::map<NodeId, Target> targets_;
  std::vector<Arrival> arrivals_;  ///< They await the statistics of their targets.
};

}  // namespace almanac::supervisor
