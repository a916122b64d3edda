// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/census/queue_watch.h"

#include <algorithm>

namespace almanac::supervisor {
namespace {

using datanode::kNextAttemptWithin;
using datanode::kQueueFrameBytes;

/// This allows two retries at a data node's default retry-max-interval.
constexpr std::chrono::seconds kOverdueAfter{20};
/// A queue that delivers nothing for this long is stuck. That is two readings of a suspect node.
constexpr std::chrono::seconds kStuckAfter{8};
/// With a data node's back-off, a queue that has failed this often is older than kOverdueAfter.
constexpr std::uint64_t kFailuresOfAnOldQueue = 5;

/// Whether a restarted sender has not tried the queue, although the target would have responded.
/// The counters include an attempt only once it has ended, and a frozen target delays that end.
bool HasSkippedFirstAttempt(const NodeActivity& sender, const datanode::Deliveries& queue,
                            const DataNodeReport& target) {
  if (!sender.restarted_at || queue.succeeded + queue.failed > 0) return false;
  if (target.state == DataNodeState::kDown || target.is_hung) return false;
  const Instant since =
      std::max(*sender.restarted_at, target.presence.returned_at.value_or(Instant::min()));
  return sender.asked_at - since >= kNextAttemptWithin;
}

}  // namespace

bool IsReadToItsEnd(const datanode::Deliveries& queue) {
  return queue.bytes_read == queue.bytes_written ||
         queue.bytes_read + kQueueFrameBytes * (queue.succeeded + 1) == queue.disk_bytes;
}

bool QueueWatch::Queue::Update(const datanode::Deliveries& listed, bool is_lossy, Instant now) {
  const bool has_succeeded = listed.succeeded > deliveries.succeeded;
  const bool has_failed = listed.failed > deliveries.failed;
  deliveries = listed;
  if (has_succeeded) {
    delivered_at = now;
  } else if (has_failed) {
    delivered_at.reset();
  }
  // The bytes of a dropped or lost write count as written.
  const bool is_explained = listed.dropped > 0 || (is_lossy && IsReadToItsEnd(listed));
  const bool is_holding = (listed.bytes_written > listed.bytes_read && !is_explained) ||
                          (!delivered_at && listed.failed > 0);
  const bool is_drained = (listed.bytes_read > 0 && IsReadToItsEnd(listed)) ||
                          now - delivered_at.value_or(now) >= kNextAttemptWithin;
  if (has_succeeded || !is_holding) motionless_since.reset();
  if (is_holding) {
    pending_since = pending_since.value_or(now);
  } else if (is_drained) {
    pending_since.reset();
    is_stalled = is_stuck = false;
  }
  return is_holding;
}

void QueueWatch::Observe(const CensusReport& report, NodeActivity* activity,
                         const std::set<std::pair<NodeId, ShardId>>& lossy) {
  const Instant now = activity->asked_at;
  const auto earlier = std::exchange(queues_, {});
  const bool is_first = !std::exchange(has_observed_, true);
  for (const auto& [key, listed] : activity->statistics.handoff.queues) {
    const DataNodeReport* target = report.Find(key.first);
    if (target == nullptr) continue;
    Queue& queue = queues_[key];
    if (const auto known = earlier.find(key); known != earlier.end()) queue = known->second;
    if (!listed.Continues(queue.deliveries)) queue = {};
    // A new leader infers a queue's age from its failures, so that an existing warning continues.
    if (is_first && listed.succeeded == 0 && listed.failed >= kFailuresOfAnOldQueue) {
      queue.pending_since = now - kOverdueAfter;
    }
    const bool is_holding = queue.Update(listed, lossy.contains(key), now);
    // The size of a queue includes delivered points, and a node never tries a queue without others.
    if (!queue.first_seen) queue.first_seen = is_first ? activity->restarted_at.value_or(now) : now;
    if (listed.succeeded + listed.failed == 0 && listed.disk_bytes > kQueueFrameBytes &&
        now - std::max(*queue.first_seen, target->presence.returned_at.value_or(Instant::min())) <
            kNextAttemptWithin) {
      activity->untried.insert(key);
    }
    // The counters do not show the backlog of a queue that was opened with points, or has dropped
    // some, so it counts as holding points for as long as it delivers.
    if ((listed.bytes_read > listed.bytes_written || listed.dropped > 0) &&
        !IsReadToItsEnd(listed) && queue.delivered_at &&
        now - *queue.delivered_at < kNextAttemptWithin) {
      activity->untried.insert(key);
    }
    // The node may have delivered the queue just before its restart, and then never tries it again.
    // A stalled queue needs more proof than that, because its first attempt may hang.
    if (!is_holding && !queue.is_stalled && HasSkippedFirstAttempt(*activity, listed, *target)) {
      queue.pending_since.reset();
    }
    if (!queue.pending_since) continue;
    activity->pending.insert(key);
    if (target->state == DataNodeState::kDown) {
      queue.motionless_since.reset();
      continue;
    }
    if (is_holding && !queue.motionless_since) queue.motionless_since = now;
    queue.is_stuck = queue.is_stuck || now - queue.motionless_since.value_or(now) >= kStuckAfter;
    if (queue.is_stuck) activity->stuck.insert(key);
    const Instant since =
        std::max(*queue.pending_since, target->presence.returned_at.value_or(Instant::min()));
    queue.is_stalled = queue.is_stalled || (is_holding && now - since >= kOverdueAfter);
    if (queue.is_stalled) ++activity->stalled[key.first];
    activity->is_suspect = true;
  }
}

void QueueWatch::NoteRestart() {
  for (auto& [key, queue] : queues_) {
    queue.deliveries = {};
    queue.delivered_at.reset();
    queue.first_seen.reset();
  }
}

}  // namespace almanac::supervisor
