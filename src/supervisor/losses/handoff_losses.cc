// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/losses/handoff_losses.h"

#include <algorithm>

#include "base/numbers.h"
#include "base/planted.h"
#include "model/conditions/observations.h"

namespace almanac::supervisor {
namespace {

using datanode::Deliveries;

/// A target that has taken a queue responds to a ping, and shows its statistics, within this time.
constexpr std::chrono::seconds kArrivalPatience{10};
/// Keeps a time from a wrong clock from overflowing.
constexpr Duration kAbsenceAgeMax = std::chrono::years(10);

/// Keeps the sums of a node's counters from overflowing.
std::int64_t Signed(std::uint64_t counter) {
  return static_cast<std::int64_t>(std::min(counter, std::uint64_t{1} << 60));
}

/// The bytes that `earlier` counts as written, less those that `later` has read or has on disk.
std::int64_t Excess(const Deliveries& earlier, const Deliveries& later) {
  return Signed(earlier.bytes_written) - Signed(later.bytes_read) - Signed(later.disk_bytes);
}

/// What the counted writes take on disk, each with its length.
std::int64_t FramedBytes(const Deliveries& queue) {
  return Signed(queue.bytes_written) +
         Signed(std::min(queue.writes, std::uint64_t{1} << 56) * datanode::kQueueFrameBytes);
}

/// The framed bytes that `earlier` counts, less those that `later` has on disk.
std::int64_t Unstored(const Deliveries& earlier, const Deliveries& later) {
  return FramedBytes(earlier) - Signed(later.disk_bytes);
}

/// The node deletes delivered writes only with their segment, and never a queue's last segment.
bool MayHaveDeletedSegment(const Deliveries& earlier, const Deliveries& later) {
  constexpr std::int64_t kSegmentBytes = 10 << 20;
  return later.succeeded > earlier.succeeded &&
         (later.disk_bytes < earlier.disk_bytes ||
          Signed(earlier.disk_bytes) + FramedBytes(later) >= kSegmentBytes);
}

/// A purge closes the files of a delivered queue, and only then stops listing it.
bool IsBeingPurged(const Deliveries& queue) {
  return queue.disk_bytes == 0 && queue.bytes_read >= queue.bytes_written;
}

std::uint64_t WritesOfListedQueues(const NodeActivity& sender) {
  std::uint64_t writes = 0;
  for (const auto& [key, queue] : sender.statistics.handoff.queues) writes += queue.writes;
  return writes;
}

bool HasPurgedAnyQueue(const NodeActivity& sender) {
  return sender.statistics.handoff_writes > WritesOfListedQueues(sender);
}

std::uint64_t Surplus(std::uint64_t of, std::uint64_t over) { return of - std::min(of, over); }

/// Also finds a queue that the probe has omitted because it is empty.
std::optional<Deliveries> FindQueue(const NodeActivity& sender, const QueueKey& key) {
  const datanode::NodeStatistics& shown = sender.statistics;
  if (shown.handoff.queues.contains(key)) return shown.handoff.queues.at(key);
  if (shown.empty_queues.contains(key)) return Deliveries{.disk_bytes = shown.empty_queues.at(key)};
  return std::nullopt;
}

/// Whether the queue is listed, and is not one that a write has created after a failed delivery.
bool HasSurvived(const NodeActivity& sender, const QueueKey& key) {
  const std::optional<Deliveries> queue = FindQueue(sender, key);
  return queue && (queue->succeeded > 0 || !HasPurgedAnyQueue(sender));
}

void AddLoss(const QueueKey& key, MissedWrites* missed) {
  missed->Add({key.second, key.first, model::DoubtCause::kDroppedHandoff});
}

}  // namespace

bool QueueAccount::Update(const Deliveries& listed, Instant now) {
  const Deliveries earlier = std::exchange(last_, listed);
  const bool has_succeeded = listed.succeeded > earlier.succeeded;
  const bool has_failed = listed.failed > earlier.failed;
  if (MayHaveDeletedSegment(earlier, listed) || IsBeingPurged(listed)) unstored_.reset();
  const std::int64_t excess = Excess(earlier, listed);
  const std::int64_t unstored = Unstored(earlier, listed);
  const bool has_dropped = listed.dropped > earlier.dropped;
  const bool has_lost = has_dropped || excess > excess_ || unstored > unstored_.value_or(unstored);
  excess_ = std::max(excess_, excess);
  // The bytes of a dropped write count as written, and must not be reported a second time.
  if (has_dropped) {
    excess_ = std::max(excess_, Signed(listed.bytes_written) - Signed(listed.bytes_read));
    unstored_.reset();
  }
  if (unstored_) {
    unstored_ = std::min(std::max(*unstored_, unstored), Unstored(listed, listed));
  } else if (has_failed && !has_succeeded) {
    unstored_ = Unstored(listed, listed);
  }
  if (listed.bytes_written <= listed.bytes_read) {
    idle_since_.reset();
  } else if (has_succeeded || has_failed || !idle_since_) {
    idle_since_ = now;
  }
  has_stopped_trying_ = now - idle_since_.value_or(now) >= datanode::kNextAttemptWithin;
  has_lost_ = has_lost_ || has_lost;
  return has_lost;
}

bool QueueAccount::HasUnexplainedBacklog() const {
  return Excess(last_, last_) > excess_ || (has_stopped_trying_ && !has_lost_);
}

HandoffLosses::HandoffLosses(const model::Cluster& cluster, bool is_periodic)
    : is_periodic_(is_periodic) {
  if (!is_periodic) return;
  for (const model::Absence& record : model::ObservationsOf(cluster).absences) {
    for (const model::Debt& debt : record.debts) {
      if (debt.shards.empty() && !record.is_away()) {
        senders_[debt.sender].unread_debts[record.node] = record.left_at;
      }
      for (const ShardId shard : debt.shards) {
        senders_[debt.sender].inherited.emplace(record.node, shard);
      }
    }
  }
}

void HandoffLosses::NoteDepartures(const CensusReport& report) {
  for (const DataNodeReport& node : report.nodes) {
    const auto [entry, is_new] = targets_.try_emplace(node.node.id);
    Target& target = entry->second;
    const bool is_away =
        node.state == DataNodeState::kDown || node.is_hung || node.presence.has_left;
    const bool has_returned = !is_new && node.presence.returned_at != target.returned_at;
    if (!target.is_away && (is_away || has_returned)) target.left_at = report.taken_at;
    target.is_away = is_away;
    target.returned_at = node.presence.returned_at;
  }
}

bool HandoffLosses::HasLeftInTerm(NodeId node) const {
  const auto target = targets_.find(node);
  return target != targets_.end() && target->second.left_at.has_value();
}

bool HandoffLosses::HasLostAtItsEnd(const QueueKey& key, const QueueAccount& account,
                                    const NodeActivity& before, const NodeActivity& now,
                                    bool has_restarted) {
  if (PLANTED(VanishedQueueWasDelivered)) return false;
  const Deliveries& last = account.last();
  if (has_restarted) {
    // A node purges nothing for a while after its start, and only a delivery shrinks a queue.
    const std::optional<Deliveries> queue = FindQueue(now, key);
    return !queue || (queue->succeeded == 0 && queue->disk_bytes < last.disk_bytes) ||
           (!account.has_lost() && Excess(last, *queue) > Signed(last.bytes_read));
  }
  const Target& target = targets_[key.first];
  if (account.HasUnexplainedBacklog() || target.left_at > before.asked_at) return true;
  // The target has run since it was last seen away. Either it is back, even if no ping has shown
  // that yet, or it has run only between two pings, and may have got only a part of the queue.
  if (target.is_away || target.returned_at > before.asked_at) {
    // A new queue that has failed was opened before the return, so the old one ended before that
    // too.
    if (const auto next = FindQueue(now, key); next && next->failed > 0) return true;
    arrivals_.push_back({key, Surplus(last.points_written, last.points_read), now.asked_at});
  }
  return false;
}

// A queue that the node has purged takes its count of writes with it. While the targets stay away,
// no queue is delivered or purged, so each new write must show in a queue.
void HandoffLosses::FindUnqueuedWrites(const CensusReport& report, const NodeActivity& before,
                                       const NodeActivity& now, Sender* sender,
                                       MissedWrites* missed) const {
  const auto has_changed = [&](const auto& entry) {
    return std::max(entry.second.left_at, entry.second.returned_at) > before.asked_at;
  };
  const auto is_down = [](const DataNodeReport& node) {
    return node.state == DataNodeState::kDown;
  };
  if (std::ranges::any_of(targets_, has_changed) || std::ranges::none_of(report.nodes, is_down)) {
    sender->unlisted_writes.reset();
    return;
  }
  const std::uint64_t least = Surplus(before.statistics.handoff_writes, WritesOfListedQueues(now));
  const std::uint64_t most = Surplus(now.statistics.handoff_writes, WritesOfListedQueues(before));
  // Without a queue, the earlier reading is exact by itself.
  const std::uint64_t known =
      sender->unlisted_writes.value_or(std::min(most, before.statistics.handoff_writes));
  sender->unlisted_writes = std::max(least, std::min(known, most));
  if (least <= known) return;
  for (const DataNodeReport& node : report.nodes) {
    if (is_down(node))
      missed->AddGap(report, node.node.id, node.down_since.value_or(before.asked_at),
                     model::DoubtCause::kDroppedHandoff);
  }
}

void HandoffLosses::ReviewInherited(const CensusReport& report, NodeId sender,
                                    const NodeActivity& now, bool has_restarted,
                                    MissedWrites* missed) {
  Sender& own = senders_[sender];
  // At the first reading, `has_restarted` can refer to a start that an earlier leader has seen.
  const bool has_restarted_lately = has_restarted && HasLeftInTerm(sender);
  for (const QueueKey& key : std::exchange(own.inherited, {})) {
    if ((has_restarted_lately || HasLeftInTerm(key.first)) && !HasSurvived(now, key)) {
      AddLoss(key, missed);
    }
  }
  for (const auto& [target, left_at] : std::exchange(own.unread_debts, {})) {
    if (!HasLeftInTerm(target) || !HasPurgedAnyQueue(now)) continue;
    const Duration age(ClampedSum(report.taken_at_wall.unix_nanos, -left_at));
    missed->AddGap(report, target, report.taken_at - std::clamp<Duration>(age, {}, kAbsenceAgeMax),
                   model::DoubtCause::kDroppedHandoff);
  }
}

std::set<QueueKey> HandoffLosses::Observe(const CensusReport& report, NodeId sender,
                                          const NodeActivity* before, const NodeActivity& now,
                                          bool has_restarted, MissedWrites* missed) {
  NoteDepartures(report);
  Sender& own = senders_[sender];
  const datanode::QueueList& listed = now.statistics.handoff.queues;
  ReviewInherited(report, sender, now, has_restarted, missed);
  const auto ended = std::erase_if(own.queues, [&](const auto& entry) {
    const auto& [key, account] = entry;
    if (!has_restarted && listed.contains(key) && listed.at(key).Continues(account.last())) {
      return false;
    }
    if (is_periodic_ && before != nullptr &&
        (before->pending.contains(key) || before->untried.contains(key)) &&
        HasLostAtItsEnd(key, account, *before, now, has_restarted)) {
      AddLoss(key, missed);
    }
    return true;
  });
  if (is_periodic_ && before != nullptr && !has_restarted && ended == 0) {
    FindUnqueuedWrites(report, *before, now, &own, missed);
  } else {
    own.unlisted_writes.reset();
  }
  std::set<QueueKey> lossy;
  for (const auto& [key, queue] : listed) {
    QueueAccount& account = own.queues[key];
    if (account.Update(queue, now.asked_at)) AddLoss(key, missed);
    // A sender that cuts off a few bytes hides them among those that it has delivered.
    const model::CopyState copy =
        model::StateOfCopy(model::ObservationsOf(*report.cluster).copies, key.second, key.first);
    if (queue.bytes_written > queue.bytes_read && IsReadToItsEnd(queue) &&
        FindDoubt(copy, model::DoubtCause::kDroppedHandoff) != nullptr) {
      account.NoteReportedLoss();
    }
    if (account.has_lost()) lossy.insert(key);
  }
  return lossy;
}

bool HandoffLosses::Settle(const Arrival& arrival, CensusReport* report, MissedWrites* missed) {
  const auto [id, shard] = arrival.queue;
  const auto target =
      std::ranges::find(report->nodes, id, [](const auto& each) { return each.node.id; });
  if (target == report->nodes.end()) return true;
  // The queue went to an earlier process, so the present one has its points from elsewhere.
  if (arrival.points > 0 && target->presence.HasEndedSince(arrival.ended_at)) {
    AddLoss(arrival.queue, missed);
    return true;
  }
  const bool is_back = !targets_[id].is_away;
  if (is_back && (target->hides_statistics || arrival.points == 0)) return true;
  const NodeActivity* reading = target->activity.get();
  const bool is_read =
      is_back && reading != nullptr && reading->asked_at >= target->presence.returned_at;
  const datanode::ShardCounters* copy = is_read ? reading->statistics.Find(shard) : nullptr;
  if (copy != nullptr && copy->points >= arrival.points) return true;
  if ((is_read && reading->asked_at > arrival.ended_at) ||
      report->taken_at >= arrival.ended_at + kArrivalPatience) {
    AddLoss(arrival.queue, missed);
    return true;
  }
  if (is_back) target->behind.insert(shard);
  return false;
}

void HandoffLosses::Review(CensusReport* report, MissedWrites* missed) {
  NoteDepartures(*report);
  std::erase_if(arrivals_, [&](const Arrival& each) { return Settle(each, report, missed); });
  const auto is_removed = [&](const auto& entry) { return report->Find(entry.first) == nullptr; };
  std::erase_if(senders_, is_removed);
  std::erase_if(targets_, is_removed);
}

}  // namespace almanac::supervisor
