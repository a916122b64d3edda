// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/losses/catch_up_watch.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "base/numbers.h"
#include "base/planted.h"
#include "model/conditions/evidence.h"
#include "model/conditions/gaps.h"
#include "model/conditions/observations.h"
#include "model/lookups.h"
#include "supervisor/census/job_history.h"

namespace almanac::supervisor {
namespace {

/// A longer list of owed shards is committed again only when it has halved.
constexpr std::size_t kExactDebtShardsMax = 16;

/// Returns the queue if it may hold points, otherwise null.
const datanode::Deliveries* FindNonEmptyQueue(const NodeActivity& sender, NodeId target,
                                              ShardId shard) {
  const std::pair key(target, shard);
  const bool may_hold = sender.untried.contains(key) || sender.pending.contains(key);
  return may_hold ? &sender.statistics.handoff.queues.at(key) : nullptr;
}

bool OwnsKeptShard(const model::Cluster& cluster, ShardId id, NodeId node) {
  const model::ShardView shard = model::FindShard(cluster, id);
  return shard && IsKept(*shard.database, *shard.group) && shard.owners->Contains(node);
}

void AddShardsBehindFromFaults(const CensusReport& report, DataNodeReport& node) {
  std::set<ShardId> shards;
  if (const WriteFault* fault = node.write_fault()) {
    shards.insert(fault->shards.begin(), fault->shards.end());
  }
  for (const DataNodeReport& sender : report.nodes) {
    if (!sender.activity || !sender.activity->stalled.contains(node.node.id)) continue;
    for (const auto& [target, shard] : sender.activity->pending) {
      if (target == node.node.id) shards.insert(shard);
    }
  }
  node.behind.insert(shards.begin(), shards.end());
  if (node.backlog) node.backlog->merge(shards);
}

bool CannotBeRead(const DataNodeReport& node) {
  return node.state == DataNodeState::kDown || node.is_hung || !node.activity_problem.empty();
}

/// A node whose statistics no leader has ever got counts as hiding them, as behind a firewall.
bool HidesQueues(const model::Cluster& cluster, const DataNodeReport& node) {
  const model::NodeDisk* disk = model::DisksOf(cluster).Find(node.node.id);
  return node.hides_statistics ||
         (CannotBeRead(node) && !node.activity && (disk == nullptr || disk->started == 0));
}

/// Negative if the clock of the leader that recorded the return was ahead.
Duration TimeSinceReturn(const model::Absence& record, WallTime now) {
  return Duration(ClampedSum(now.unix_nanos, -record.returned_at));
}

/// The part of kCatchUpMax that had passed when the node left. A sender that was away throughout
/// the absence has queued nothing in it, so its debt is left from an earlier one.
Duration TimeAlreadyWaited(const model::Absence& record, const model::Absence& sender) {
  const bool has_stayed_away =
      sender.is_away() || (!record.is_away() && sender.returned_at > record.returned_at);
  if (!has_stayed_away || PLANTED(EachRestartWaitsAnew)) return {};
  return std::clamp<Duration>(Duration(ClampedSum(record.left_at, -sender.left_at)), {},
                              kCatchUpMax);
}

}  // namespace

bool IsHeldForCatchUp(const model::Absence& record, const model::Observations& noted,
                      WallTime now) {
  return std::ranges::any_of(record.debts, [&](const model::Debt& debt) {
    const Duration age =
        record.is_away() ? Duration() : std::chrono::abs(TimeSinceReturn(record, now));
    return age < kCatchUpMax - TimeAlreadyWaited(record, noted.AbsenceOf(debt.sender));
  });
}

bool Covers(const model::Debt& debt, ShardId shard) {
  return debt.shards.empty() || std::ranges::binary_search(debt.shards, shard);
}

bool IsOwed(const model::Absence& record, ShardId shard) {
  return std::ranges::any_of(record.debts,
                             [&](const model::Debt& debt) { return Covers(debt, shard); });
}

std::vector<model::Absence> WithoutDebts(const model::Cluster& cluster) {
  std::vector<model::Absence> closed;
  for (const model::Absence& record : model::ObservationsOf(cluster).absences) {
    if (!record.debts.empty()) closed.push_back({record.node});
  }
  return closed;
}

/// Brings the account of one node up to date with one report.
class CatchUpWatch::Review {
 public:
  Review(CensusReport& report, DataNodeReport& node, const SeenAbsence& seen, Account& account)
      : report_(report),
        cluster_(*report.cluster),
        node_(node),
        id_(node.node.id),
        seen_(seen),
        account_(account),
        record_(account.record),
        committed_(model::ObservationsOf(cluster_).AbsenceOf(id_)) {}

  /// `is_new` says that the account has yet to take over the committed record.
  void Run(bool is_new) {
    if (is_new) Adopt();
    FollowPresence(is_new);
    // Settle() changes the debt, which the predicate of erase_if() must not do.
    for (model::Debt& debt : std::exchange(record_.debts, {})) {
      if (!Settle(debt)) record_.debts.push_back(std::move(debt));
    }
    if (IsCommitDue()) report_.absences.push_back(record_);
  }

  /// Call it after Run() for all nodes, because it reads the accounts of the senders.
  void Describe(const std::map<NodeId, Account>& accounts) {
    if (node_.state == DataNodeState::kDown || node_.is_detached) return;
    if (HasReading(node_) || CannotBeRead(node_)) account_.awaits_own_reading = false;
    const bool is_flapping = IsFlapping() && !committed_.debts.empty();
    node_.awaits_queues = account_.awaits_own_reading || is_flapping;
    if (!node_.awaits_queues && !record_.is_away()) node_.backlog = FindBacklog(accounts);
    Duration waited = node_.awaits_queues || record_.debts.empty() ? Duration() : kCatchUpMax;
    for (const model::Debt& debt : record_.debts) {
      node_.awaits_queues = node_.awaits_queues || debt.shards.empty();
      node_.behind.insert(debt.shards.begin(), debt.shards.end());
      waited = std::min(waited, TimeAlreadyWaited(record_, accounts.at(debt.sender).record));
    }
    node_.is_catching_up = node_.awaits_queues || !node_.behind.empty();
    node_.owed_since = (record_.is_away() ? report_.taken_at : account_.held_since) - waited;
    if (is_flapping) node_.owed_since = account_.flaps_since;
  }

 private:
  [[nodiscard]] std::int64_t WallNow() const { return report_.taken_at_wall.unix_nanos; }

  void Adopt() {
    record_ = committed_;
    if (PLANTED(DebtDiesWithLeader)) record_.debts.clear();
    const Duration age = TimeSinceReturn(record_, report_.taken_at_wall);
    account_.returned_at = report_.leads_since;
    account_.held_since = report_.taken_at - std::clamp<Duration>(age, {}, kCatchUpMax);
  }

  void FollowPresence(bool is_new) {
    const std::int64_t started = node_.reading.value ? StartOf(*node_.reading.value) : 0;
    const bool has_left = is_new ? seen_.is_unrecorded : seen_.is_new;
    if (!record_.is_away() && (seen_.is_away || has_left || IsUnseenRestart(started))) Open();
    if (record_.is_away()) {
      NameSenders();
      if (seen_.is_away || !node_.last_contact) {
        account_.returned_at = report_.taken_at;
      } else {
        Return(has_left && !is_new ? node_.presence.returned_at : std::nullopt);
      }
    }
    if (!record_.is_away() && record_.left_at != 0 && started != 0) record_.started = started;
  }

  /// No server may have been running while the node restarted.
  [[nodiscard]] bool IsUnseenRestart(std::int64_t started) const {
    if (started == 0 || record_.started == started) return false;
    // A node that has just joined has no disk marker yet.
    const std::int64_t watched = model::GapsOf(cluster_).TimesOf(id_).started;
    if (!account_.has_seen_return && watched != 0 && watched != started) return true;
    if (IsStartRecorded(cluster_, id_, started)) return false;
    if (account_.has_seen_return) return record_.started != 0 && record_.started != started;
    return HasRecordedStart();
  }

  [[nodiscard]] bool HasRecordedStart() const {
    const model::NodeDisk* disk = model::DisksOf(cluster_).Find(id_);
    return disk != nullptr && disk->started != 0;
  }

  void Open() {
    const bool flaps =
        account_.has_seen_return && report_.taken_at - account_.returned_at < kSteadyAfter;
    account_.flaps = flaps ? account_.flaps + 1 : 0;
    if (!flaps) account_.flaps_since = report_.taken_at;
    // Followers tell two absences apart by this time.
    record_ = {id_, WallNow() + (WallNow() == record_.left_at ? 1 : 0), 0, 0, record_.debts};
    account_.backlogs.clear();
    account_.silent.clear();
  }

  [[nodiscard]] std::int64_t WallTimeOf(Instant time) const {
    return ClampedSum(WallNow(), -Duration(report_.taken_at - time).count());
  }

  /// A sender that was recorded as away before this time has queued nothing in the node's absence.
  /// If this server has not heard the node before the absence, only an earlier leader's record
  /// shows that. The answer of a process whose start ends the absence does not count as heard.
  [[nodiscard]] std::int64_t LastPresence() const {
    const std::int64_t term_began = WallTimeOf(report_.leads_since);
    if (!seen_.present_at) return term_began;
    const ProcessStart& start = node_.presence.start;
    const bool is_new_process = start.after && start.shown != 0 && HasRecordedStart() &&
                                !IsStartRecorded(cluster_, id_, start.shown) &&
                                WallTimeOf(*start.after) < seen_.present_at->unix_nanos;
    return is_new_process ? std::min(term_began, WallTimeOf(*start.after))
                          : seen_.present_at->unix_nanos;
  }

  /// Whether the sender has stayed down since before the absence began.
  [[nodiscard]] bool HasBeenDownThroughout(const DataNodeReport& sender) const {
    const model::Absence its = model::ObservationsOf(cluster_).AbsenceOf(sender.node.id);
    if (sender.state != DataNodeState::kDown && sender.last_contact) return false;
    if (its.is_away()) return its.left_at < LastPresence();
    return sender.down_since && seen_.present_at && WallTimeOf(*sender.down_since) < LastPresence();
  }

  model::Debt& DebtOf(NodeId sender) {
    auto debt = std::ranges::lower_bound(record_.debts, sender, {}, &model::Debt::sender);
    if (debt != record_.debts.end() && debt->sender == sender) return *debt;
    return *record_.debts.insert(debt, {sender, model::DisksAsOf(cluster_)});
  }

  void NameSenders() {
    for (const DataNodeReport& sender : report_.nodes) {
      if (sender.node.id != id_ && !HasBeenDownThroughout(sender)) {
        DebtOf(sender.node.id).shards.clear();
      }
    }
  }

  void Return(std::optional<Instant> seen_at) {
    record_.returned_at = WallNow();
    account_.returned_at = std::max(account_.returned_at, seen_at.value_or(report_.taken_at));
    account_.held_since = account_.returned_at;
    account_.has_seen_return = account_.awaits_own_reading = true;
  }

  [[nodiscard]] bool HasReading(const DataNodeReport& node) const {
    return node.activity && node.activity->asked_at >= account_.returned_at;
  }

  /// A sender on a disk that is not recorded yet may show no queue because it has lost them.
  [[nodiscard]] bool ShowsItsQueues(const DataNodeReport& sender) const {
    return HasReading(sender) && !sender.is_starting && !HasUnrecordedDisk(cluster_, sender);
  }

  /// Narrows the debt, and returns whether nothing is left of it.
  bool Settle(model::Debt& debt) {
    const DataNodeReport* sender = report_.Find(debt.sender);
    const model::NodeDisk* disk = model::DisksOf(cluster_).Find(debt.sender);
    if (sender == nullptr || (disk != nullptr && disk->changed_in > debt.disks_as_of)) {
      for (const ShardId shard : UnequalShards(debt)) report_.missed_writes.push_back({shard, id_});
      debt.disks_as_of = model::DisksAsOf(cluster_);
    }
    if (sender == nullptr || HidesQueues(cluster_, *sender)) return true;
    if (record_.is_away()) return false;
    const bool is_read = ShowsItsQueues(*sender);
    if (is_read) {
      CountDeliveries(*sender->activity, debt);
      if (debt.shards.empty()) return true;
    }
    if (!CannotBeRead(*sender)) return false;
    if (PLANTED(UnreadSenderOwesNothing)) return true;
    debt.shards = UnequalShards(debt);
    if (!debt.shards.empty()) node_.silent_senders.push_back(sender->node.tcp_address);
    return debt.shards.empty();
  }

  void CountDeliveries(const NodeActivity& sender, model::Debt& debt) {
    const auto [entry, is_new] = account_.backlogs.try_emplace(debt.sender);
    HandoffBacklog& backlog = entry->second;
    // A restart of the sender resets its counters, so the goals are computed again. The size of a
    // queue's files is an upper bound for what it has yet to deliver.
    if (is_new || sender.restarted_at > backlog.read_at) {
      backlog = {sender.asked_at};
      for (const auto& [key, queue] : sender.statistics.handoff.queues) {
        if (key.first == id_) backlog.goals[key.second] = queue.bytes_read + queue.disk_bytes;
      }
    }
    std::vector<ShardId> owed;
    for (const auto& [shard, goal] : backlog.goals) {
      const datanode::Deliveries* queue = FindNonEmptyQueue(sender, id_, shard);
      if (queue != nullptr && queue->bytes_read < goal && OwnsKeptShard(cluster_, shard, id_) &&
          Covers(debt, shard)) {
        owed.push_back(shard);
      }
    }
    // A queue is delivered only to its own target, and not to a copy that was filled from that.
    for (const ShardId shard : debt.shards) {
      if (std::ranges::binary_search(owed, shard)) continue;
      for (const NodeId heir : HeirsOf(shard, debt)) report_.missed_writes.push_back({shard, heir});
    }
    debt.shards = std::move(owed);
  }

  /// The shard's other owners that a job has filled since the node left, if the sender was away.
  [[nodiscard]] std::vector<NodeId> HeirsOf(ShardId shard, const model::Debt& debt) const {
    std::vector<NodeId> heirs;
    const model::Absence its = model::ObservationsOf(cluster_).AbsenceOf(debt.sender);
    const bool was_away = its.is_away() || its.returned_at > record_.left_at;
    const model::ShardView view = model::FindShard(cluster_, shard);
    if (!was_away || !view) return heirs;
    if (!filled_) filled_ = CopiesFilledSince(cluster_, record_.left_at);
    for (const model::ShardOwner& owner : *view.owners) {
      if (owner.node_id != id_ && filled_->contains({shard, owner.node_id})) {
        heirs.push_back(owner.node_id);
      }
    }
    return heirs;
  }

  /// The debt's shards for which another owner may have more points than the node.
  [[nodiscard]] std::vector<ShardId> UnequalShards(const model::Debt& debt) const {
    const auto repairs = LastRepairs(cluster_);
    std::vector<ShardId> shards;
    ForEachKeptShard(cluster_, [&](const auto&, const auto&, const model::Shard& shard) {
      if (shard.owners.size() < 2 || !shard.owners.Contains(id_)) return;
      if (!Covers(debt, shard.id)) return;
      const auto repair = repairs.find(shard.id);
      const bool is_repaired =
          repair != repairs.end() && repair->second->started_at > record_.returned_at;
      // Copies that were all filled from this one are equal to it, whatever it lacks.
      if (record_.is_away() || !(is_repaired || AreReplicasEqual(shard)) ||
          HeirsOf(shard.id, debt).size() + 1 == shard.owners.size()) {
        shards.push_back(shard.id);
      }
    });
    std::ranges::sort(shards);
    return shards;
  }

  [[nodiscard]] bool AreReplicasEqual(const model::Shard& shard) const {
    const model::ShardVerdict* verdict = model::ObservationsOf(cluster_).verdicts.Find(shard.id);
    const bool is_clean = verdict != nullptr && verdict->is_clean();
    if (is_clean && verdict->compared_at > record_.returned_at) return true;
    bool has_points = false;
    for (const model::ShardOwner& owner : shard.owners) {
      const DataNodeReport* node = report_.Find(owner.node_id);
      if (node == nullptr || !node->is_listed() || node->listing->asked_at < account_.returned_at) {
        return false;
      }
      const ListedCopy* copy = node->listing->Find(shard.id);
      has_points = has_points || (copy != nullptr && (copy->has_points() || copy->has_error));
    }
    return !has_points || (is_clean && report_.HashOfListings(shard) == verdict->listings);
  }

  /// Whether the committed record is left as it is, because it also covers the next absence.
  [[nodiscard]] bool IsFlapping() const {
    const auto is_named = [&](const model::Debt& debt) {
      return std::ranges::contains(committed_.debts, debt.sender, &model::Debt::sender);
    };
    return account_.flaps >= kFlapsRecorded && committed_.is_away() &&
           (record_.is_away() || report_.taken_at - account_.returned_at < kSteadyAfter) &&
           std::ranges::all_of(record_.debts, is_named);
  }

  /// A sender stays silent until it has been read, and is never silent afterwards. So neither a
  /// failed reading nor the sender's return moves the clients.
  std::optional<std::set<ShardId>> FindBacklog(const std::map<NodeId, Account>& accounts) {
    if (PLANTED(SilentSenderOwesBacklog)) return std::nullopt;
    std::set<ShardId> shards;
    bool awaits_reading = false;
    for (const model::Debt& debt : record_.debts) {
      const DataNodeReport& sender = *report_.Find(debt.sender);
      if (accounts.at(debt.sender).record.is_away() || CannotBeRead(sender)) {
        account_.silent.insert(debt.sender);
      }
      const bool is_silent = account_.silent.contains(debt.sender) || !sender.last_contact;
      if (is_silent && !account_.backlogs.contains(debt.sender)) continue;
      awaits_reading = awaits_reading || debt.shards.empty();
      shards.insert(debt.shards.begin(), debt.shards.end());
    }
    return awaits_reading ? std::nullopt : std::optional(std::move(shards));
  }

  [[nodiscard]] bool IsCommitDue() const {
    if (record_.left_at == 0 || IsFlapping()) return false;
    model::Absence coarse = record_;
    for (model::Debt& debt : coarse.debts) {
      const auto old = std::ranges::find(committed_.debts, debt.sender, &model::Debt::sender);
      if (old != committed_.debts.end() && debt.shards.size() > kExactDebtShardsMax &&
          2 * debt.shards.size() > old->shards.size() &&
          std::ranges::includes(old->shards, debt.shards)) {
        debt.shards = old->shards;
      }
    }
    return coarse != committed_;
  }

  CensusReport& report_;
  const model::Cluster& cluster_;
  DataNodeReport& node_;
  const NodeId id_;
  const SeenAbsence& seen_;
  Account& account_;
  model::Absence& record_;
  const model::Absence committed_;
  /// Computed on first use, because it needs a pass over the tasks of all jobs.
  mutable std::optional<std::set<std::pair<ShardId, NodeId>>> filled_;
};

void CatchUpWatch::Fill(CensusReport* report, const AbsenceSightings& sightings) {
  std::erase_if(accounts_, [&](const auto& entry) { return report->Find(entry.first) == nullptr; });
  std::vector<Review> reviews;
  reviews.reserve(report->nodes.size());
  for (DataNodeReport& node : report->nodes) {
    const auto [account, is_new] = accounts_.try_emplace(node.node.id);
    reviews.emplace_back(*report, node, sightings.Of(node.node.id), account->second).Run(is_new);
  }
  for (Review& review : reviews) review.Describe(accounts_);
  for (DataNodeReport& node : report->nodes) {
    if (node.state != DataNodeState::kDown) AddShardsBehindFromFaults(*report, node);
  }
}

}  // namespace almanac::supervisor
