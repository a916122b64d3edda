// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gaps/fills/copy_gaps.h"

#include <algorithm>
#include <array>
#include <functional>
#include <ranges>
#include <vector>

#include "base/numbers.h"
#include "model/conditions/doubts.h"
#include "model/conditions/observations.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "supervisor/losses/copy_review.h"
#include "supervisor/losses/shard_review.h"

namespace almanac::supervisor::gaps {

namespace {

using model::CopyGap;
using model::CopyGapStage;

/// A sign of missed writes is found at the next reading of the statistics.
constexpr UnixNanos kSignDelay = Duration(kActivityInterval).count() + 15 * kSecond;
/// The same across an election, and for a sign that takes several readings.
constexpr UnixNanos kSignDelayMax = 4 * Duration(kActivityInterval).count();

/// The newest committed doubt that equal replicas would close.
std::optional<model::Doubt> NewestDoubt(const model::Cluster& cluster, ShardId shard, NodeId node) {
  std::optional<model::Doubt> newest;
  for (const model::Doubt& doubt :
       model::StateOfCopy(model::ObservationsOf(cluster).copies, shard, node).doubts) {
    if (IsClosedByEquality(doubt.cause) && (!newest || doubt.opened_in > newest->opened_in))
      newest = doubt;
  }
  return newest;
}

UnixNanos BeganToMiss(const model::Cluster& cluster, const CensusReport& report,
                      const QueueSightings& queues, const model::CopyState& copy,
                      UnixNanos seen_at) {
  const UnixNanos term =
      report.taken_at_wall.unix_nanos - Duration(report.taken_at - report.leads_since).count();
  UnixNanos began = seen_at - (seen_at < term + kSignDelay ? kSignDelayMax : kSignDelay);
  const model::NodeTimes times = model::GapsOf(cluster).TimesOf(copy.node);
  if (times.owed_since != 0 &&
      (times.settled_at == 0 || times.settled_at > seen_at - kSignDelayMax)) {
    began = std::min(began, times.owed_since);
  }
  if (const auto queue = queues.find({copy.node, copy.shard}); queue != queues.end()) {
    began = std::min(began, queue->second.from - kSignDelay);
  }
  const DataNodeReport* node = report.Find(copy.node);
  if (const WriteFault* fault = node == nullptr ? nullptr : node->write_fault()) {
    began = std::min(began, fault->span == Duration()
                                ? StartOf(node->activity->statistics)
                                : node->activity->workload.time.unix_nanos - fault->span.count());
  }
  return began;
}

bool StillApplies(const model::Cluster& cluster, const CopyGap& gap) {
  const model::ShardView shard = model::FindShard(cluster, gap.shard);
  if (!shard || !shard.is_live || !shard.owners->Contains(gap.source) ||
      !shard.owners->Contains(gap.target)) {
    return false;
  }
  return gap.is_last_minute() || NewestDoubt(cluster, gap.shard, gap.target) ||
         TakesAnyAge(cluster, gap);
}

/// A node acknowledges a write as soon as one owner has stored it, so either side can lack it.
std::array<CopyGap, 2> LastMinutesOf(const UnplannedStop& stop, ShardId shard, NodeId other) {
  const UnixNanos since = stop.time.from - kMinute;
  CopyGap unsent{shard, stop.node, other, stop.time.until, since};
  unsent.present_since = stop.present_since;
  return {unsent, GapOfRange(shard, other, stop.node, since, stop.time.until)};
}

/// Adds the gap in place of the earlier ones of its kind that have yet to write.
void AddMerged(const model::Gaps& record, CopyGap gap, model::NoteGaps* changes) {
  for (CopyGap earlier : std::ranges::equal_range(record.copies, gap.shard, {}, &CopyGap::shard)) {
    if (earlier.source != gap.source || earlier.target != gap.target || !earlier.is_last_minute() ||
        earlier.has_target_stopped != gap.has_target_stopped || earlier.until >= gap.until ||
        earlier.stage != CopyGapStage::kOpen) {
      continue;
    }
    gap.since = std::min(gap.since, earlier.since);
    gap.present_since = std::min(gap.present_since, earlier.present_since);
    earlier.stage = CopyGapStage::kClosed;
    changes->copies.push_back(earlier);
  }
  changes->copies.insert(changes->copies.begin(), gap);
}

/// Empty while an earlier fill of the copy has not ended, because that may take only a range.
std::vector<CopyGap> GapsOfFinding(const model::Cluster& cluster, const model::NoteGaps& changes,
                                   ShardId id, NodeId target, UnixNanos now) {
  std::vector<CopyGap> gaps;
  const model::ShardView shard = model::FindShard(cluster, id);
  if (!shard || std::ranges::contains(changes.copies, id, &CopyGap::shard)) return gaps;
  for (const model::ShardOwner& owner : *shard.owners) {
    CopyGap gap{id, owner.node_id, target, 0, now};
    if (gap.source == target || !TakesAnyAge(cluster, gap) || !StillApplies(cluster, gap)) continue;
    if (const CopyGap* known = model::GapsOf(cluster).Find(gap)) {
      if (known->stage != CopyGapStage::kFilled) return {};
      gap.doubt = known->doubt;
    }
    gaps.push_back(gap);
  }
  return gaps;
}

}  // namespace

void UpdateSightings(const CensusReport& report, QueueSightings* sightings) {
  const UnixNanos now = report.taken_at_wall.unix_nanos;
  for (const DataNodeReport& node : report.nodes) {
    if (!node.activity) continue;
    for (const auto& queue : node.activity->pending)
      sightings->try_emplace(queue, Range{now}).first->second.until = now;
  }
  std::erase_if(*sightings,
                [now](const auto& each) { return each.second.until < now - kSignDelayMax; });
}

void ReviewCopyGaps(const model::Cluster& cluster, const CensusReport& report,
                    const QueueSightings& queues, model::NoteGaps* changes) {
  const model::Gaps& record = model::GapsOf(cluster);
  const UnixNanos now = report.taken_at_wall.unix_nanos;
  for (const CopyGap& gap : record.copies) {
    if (!StillApplies(cluster, gap))
      EndFill(cluster, gap, CopyGapStage::kClosed, std::nullopt, now, changes);
  }
  if (!report.review) return;
  for (const model::CopyState& copy : report.review->doubted) {
    const std::optional<model::Doubt> doubt = NewestDoubt(cluster, copy.shard, copy.node);
    const model::ShardView shard = model::FindShard(cluster, copy.shard);
    if (!doubt || !shard || !shard.is_live || !shard.owners->Contains(copy.node) ||
        !IsAbsenceNoted(cluster, copy.node)) {
      continue;
    }
    const UnixNanos began = BeganToMiss(cluster, report, queues, copy, doubt->seen_at);
    if (shard.group->end_time <= began - kMinute || shard.group->start_time > now) continue;
    bool is_new = false;
    for (const model::ShardOwner& owner : *shard.owners) {
      CopyGap gap{copy.shard, owner.node_id, copy.node, 0, began - kMinute, doubt->opened_in};
      const CopyGap* known = record.Find(gap);
      if (gap.source == gap.target || (known != nullptr && known->doubt >= gap.doubt)) continue;
      if (known != nullptr && known->stage != CopyGapStage::kFilled) {
        gap.since = std::min(gap.since, known->since);
        gap.stage = known->stage;
      }
      changes->copies.push_back(gap);
      is_new = true;
    }
    // A run may have read the copy before the doubt, and `heal` may fill it before a fill does.
    if (is_new && !record.queries.empty()) {
      changes->results.push_back(
          {.database = shard.database->name, .from = began, .until = now, .opened_at = now});
    }
  }
}

// The newest points are in a policy's last group. After the restart, writes may have begun another.
void AddLastMinutes(const model::Cluster& cluster, const CensusReport& report,
                    const UnplannedStop& stop, model::NoteGaps* changes) {
  std::map<const model::RetentionPolicy*, std::map<UnixNanos, std::vector<ShardId>, std::greater<>>>
      groups;
  for (const ListedCopy& copy : report.Find(stop.node)->listing->copies) {
    const model::ShardView shard = model::FindShard(cluster, copy.shard);
    if (shard && IsKept(*shard.database, *shard.group) &&
        shard.group->start_time <= stop.time.until && copy.has_points() &&
        (copy.is_hot || copy.modified_at >= stop.time.from - kMinute)) {
      groups[shard.policy][shard.group->start_time].push_back(copy.shard);
    }
  }
  for (const auto& [policy, by_start] : groups) {
    for (const ShardId id :
         by_start | std::views::take(2) | std::views::values | std::views::join) {
      const model::ShardView shard = model::FindShard(cluster, id);
      for (const model::ShardOwner& owner : *shard.owners) {
        if (owner.node_id == stop.node) continue;
        for (const CopyGap& gap : LastMinutesOf(stop, id, owner.node_id)) {
          if (StillApplies(cluster, gap)) AddMerged(model::GapsOf(cluster), gap, changes);
        }
      }
    }
  }
}

void AddFindings(const model::Cluster& cluster, UnixNanos now, FilledFindings* filled,
                 model::NoteGaps* changes) {
  const FilledFindings earlier = std::exchange(*filled, {});
  model::ObservationsOf(cluster).verdicts.ForEach([&](ShardId id, const model::ShardVerdict& of) {
    for (const model::IncompleteCopy& copy : of.incomplete) {
      const std::pair key(id, copy.node);
      if (!earlier.contains(key) || earlier.at(key) != of.compared_at) {
        const std::vector<CopyGap> gaps = GapsOfFinding(cluster, *changes, id, copy.node, now);
        if (gaps.empty()) continue;
        changes->copies.append_range(gaps);
      }
      filled->emplace(key, of.compared_at);
    }
  });
}

bool TakesAnyAge(const model::Cluster& cluster, const CopyGap& gap) {
  const model::Observations& observed = model::ObservationsOf(cluster);
  const model::ShardVerdict* verdict = observed.verdicts.Find(gap.shard);
  const model::ShardView shard = model::FindShard(cluster, gap.shard);
  // A copy that has lost files needs an operator, who may be able to put them back.
  const auto concerns_files = [](const model::Doubt& doubt) {
    return doubt.cause >= model::DoubtCause::kVanished;
  };
  return !gap.is_last_minute() && verdict != nullptr && shard &&
         std::ranges::contains(verdict->incomplete, gap.target, &model::IncompleteCopy::node) &&
         model::GapsOf(cluster).HasOnlyRecordedDeletes(shard.database->name, gap.shard) &&
         std::ranges::none_of(model::StateOfCopy(observed.copies, gap.shard, gap.target).doubts,
                              concerns_files);
}

std::optional<model::NoteCopies> DoubtTarget(const model::Cluster& cluster, const CopyGap& gap,
                                             UnixNanos now) {
  if (NewestDoubt(cluster, gap.shard, gap.target)) return std::nullopt;
  const model::Doubt doubt{.cause = model::DoubtCause::kMissedWrites,
                           .seen_at = now,
                           .last_job = model::JobsOf(cluster).last_id};
  const LogIndex reset_in =
      model::StateOfCopy(model::ObservationsOf(cluster).copies, gap.shard, gap.target).reset_in;
  return model::NoteCopies{.changes = {{gap.shard, gap.target, reset_in, std::nullopt, {doubt}}}};
}

UnixNanos KnownSince(const model::Cluster& cluster, const CopyGap& gap) {
  if (gap.is_last_minute()) return gap.until;
  const std::optional<model::Doubt> doubt = NewestDoubt(cluster, gap.shard, gap.target);
  const model::ShardVerdict* verdict = model::ObservationsOf(cluster).verdicts.Find(gap.shard);
  return doubt ? doubt->seen_at : verdict != nullptr ? verdict->compared_at : gap.since;
}

UnixNanos LastUnrecordedDelete(const model::Cluster& cluster, ShardId shard) {
  const model::Gaps& record = model::GapsOf(cluster);
  const std::string& database = model::FindShard(cluster, shard).database->name;
  return record.HasOnlyRecordedDeletes(database, shard) ? 0 : record.UndeletedSince(database);
}

UnixNanos EarliestFilled(const model::Cluster& cluster, const CopyGap& gap) {
  const model::Gaps& record = model::GapsOf(cluster);
  UnixNanos last = LastUnrecordedDelete(cluster, gap.shard);
  for (const model::Separation& each : record.TimesOf(gap.source).separations) {
    if (each.other == gap.target && !gap.has_source_stopped()) last = std::max(last, each.time);
  }
  return ClampedSum(std::max(last, gap.present_since), 1);
}

std::string WhyNotFill(const fitness::Judge& judge, const CopyGap& gap) {
  const model::Cluster& cluster = judge.cluster();
  const fitness::JudgedShard shard = judge.OfShard(gap.shard);
  for (const auto& [id, purpose] : {std::pair(gap.source, fitness::Purpose::kFillSource),
                                    std::pair(gap.target, fitness::Purpose::kFillTarget)}) {
    const fitness::JudgedCopy* copy = shard.Find(id);
    if (copy == nullptr) return "the owners have changed";
    if (std::string why = WhyUnfit(copy->conditions, purpose, copy->address(), gap.shard);
        !why.empty())
      return why;
    const model::CopyState state = StateOfCopy(judge.census(), cluster, gap.shard, id);
    if (FindDoubt(state, model::DoubtCause::kUnopened) != nullptr ||
        HasStartedWithoutFiles(judge.census(), gap.shard, id) ||
        (FindRejection(state) != nullptr && copy->conditions.Has(fitness::Condition::kMissing))) {
      return copy->address() + " has not opened its copy";
    }
    if (!copy->node->reading.value || !IsAbsenceNoted(cluster, id) ||
        std::ranges::contains(judge.census().absences, id, &model::Absence::node)) {
      return "the leader has yet to check " + copy->address();
    }
  }
  return model::BusyShards(model::JobsOf(cluster)).contains(gap.shard) ? "a job works on the shard"
                                                                       : "";
}

void EndFill(const model::Cluster& cluster, CopyGap gap, CopyGapStage stage,
             std::optional<Range> written, UnixNanos now, model::NoteGaps* changes) {
  const model::ShardView shard = model::FindShard(cluster, gap.shard);
  if (!written && shard && gap.stage == CopyGapStage::kWriting) {
    written = {gap.since,
               std::min(gap.is_last_minute() ? gap.until + 1 : now, shard.group->end_time)};
  }
  if (written && !written->empty() && shard && !model::GapsOf(cluster).queries.empty()) {
    changes->results.push_back({0, shard.database->name, "", written->from, written->until,
                                model::ResultGapStage::kPoints, now});
  }
  gap.stage =
      stage == CopyGapStage::kFilled && gap.is_last_minute() ? CopyGapStage::kClosed : stage;
  changes->copies.push_back(gap);
}

}  // namespace almanac::supervisor::gaps
