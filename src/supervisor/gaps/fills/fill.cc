// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gaps/fills/fill.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "base/log.h"
#include "base/text/quantities.h"
#include "model/conditions/observations.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "supervisor/gaps/fills/copy_gaps.h"
#include "supervisor/gaps/repair_claim.h"
#include "supervisor/jobs/removal_window.h"

namespace almanac::supervisor::gaps {

namespace {

using model::CopyGap;
using model::CopyGapStage;

bool IsInStatement(const model::RecordedDelete& statement, std::string_view measurement,
                   UnixNanos time) {
  return statement.first <= time && time <= statement.last &&
         (statement.measurements.empty() ||
          std::ranges::contains(statement.measurements, measurement));
}

class Fill {
 public:
  /// `order` is null for a recorded gap.
  Fill(const GapEnvironment& env, store::LeaderTerm& term, const fitness::Judge& judge,
       const CopyGap& gap, const FillOrder* order)
      : env_(env),
        term_(term),
        judge_(judge),
        gap_(gap),
        order_(order),
        shard_(model::FindShard(judge.cluster(), gap.shard)),
        claim_(env, term, judge.cluster(), {{shard_.database->name}, gap.shard, true}) {}

  FillEnd Run() {
    if (!claim_.WhyStop().empty()) return FillEnd::kWaits;
    const copies::Pair pair{IdentityWithOwners(judge_.cluster(), gap_.shard),
                            NodeOf(gap_.source).node.tcp_address,
                            NodeOf(gap_.target).node.tcp_address};
    const copies::MergeReport report =
        Merge(pair, order_ != nullptr ? OrderedRange() : RangeOfGap());
    using enum copies::Outcome;
    const bool is_whole =
        report.outcome == kDone || (order_ != nullptr && report.outcome == kSourceUnlisted);
    // What a refusal leaves is for the comparison to report.
    const bool is_done =
        is_whole || report.outcome == kRefused || report.outcome == kSourceUnlisted;
    if (!is_whole && report.outcome != kStopped) {
      log::Info(
          "A fill has ended early",
          {{"shard", gap_.shard.value()}, {"node", pair.destination}, {"reason", report.reason}});
    }
    if (is_done && (has_left_out_ || !is_whole) && !Doubt()) return FillEnd::kFailed;
    if (!Finish(pair, is_done, report.written)) return FillEnd::kFailed;
    return is_done ? FillEnd::kDone : claim_.WhyStop().empty() ? FillEnd::kFailed : FillEnd::kWaits;
  }

 private:
  [[nodiscard]] const DataNodeReport& NodeOf(NodeId id) const { return *judge_.census().Find(id); }

  copies::FillRange RangeOfGap() {
    const UnixNanos earliest = EarliestFilled(judge_.cluster(), gap_);
    copies::FillRange range{
        TakesAnyAge(judge_.cluster(), gap_) ? model::kMinTime : std::max(gap_.since, earliest),
        gap_.is_last_minute() ? gap_.until : env_.now()};
    has_left_out_ = LastUnrecordedDelete(judge_.cluster(), gap_.shard) >= gap_.since;
    if (gap_.has_source_stopped()) range.earliest = earliest;
    range.takes = [this](std::string_view measurement, UnixNanos time) {
      return TakesUnless(MayBeDeleted(measurement, time));
    };
    return range;
  }

  // A statement's fill cannot tell what its statement has removed from the target from what an
  // earlier delete has, which the source has forgotten. Only a comparison shows the second case.
  copies::FillRange OrderedRange() {
    copies::FillRange range{.since = order_->first, .until = order_->last};
    range.replaces = order_->replaces;
    if (order_->statement == nullptr) return range;
    const model::ShardVerdict* verdict =
        model::ObservationsOf(judge_.cluster()).verdicts.Find(gap_.shard);
    const UnixNanos unseen = LastUnrecordedDelete(judge_.cluster(), gap_.shard);
    const bool is_exact =
        unseen == 0 || (verdict != nullptr && verdict->is_clean() && verdict->compared_at > unseen);
    const bool has_differed = verdict != nullptr && !verdict->incomplete.empty();
    range.takes = [=, this](std::string_view measurement, UnixNanos time) {
      return IsInStatement(*order_->statement, measurement, time) &&
             TakesUnless((!is_exact && time <= unseen) ||
                         (has_differed && MayBeDeleted(measurement, time)));
    };
    return range;
  }

  // A node can forget a delete, as after an I/O error.
  [[nodiscard]] bool MayBeDeleted(std::string_view measurement, UnixNanos time) const {
    const model::RecordedDelete* own = order_ != nullptr ? order_->statement : nullptr;
    return std::ranges::any_of(model::GapsOf(judge_.cluster()).deletes, [&](const auto& each) {
      return (own == nullptr || each.id != own->id) && each.database == shard_.database->name &&
             gap_.shard <= each.last_shard && time <= each.at &&
             IsInStatement(each, measurement, time);
    });
  }

  bool TakesUnless(bool is_barred) {
    has_left_out_ = has_left_out_ || is_barred;
    return !is_barred;
  }

  copies::MergeReport Merge(const copies::Pair& pair, copies::FillRange range) {
    if (range.since > range.until) return {copies::Outcome::kDone};
    range.announce = std::bind_front(&Fill::Announce, this);
    copies::Progress progress;
    progress.why_not_write = [this] { return WhyStop(); };
    const auto meters = term_.Keep<FillMeters>();
    const FillMeters::Key key(gap_.shard, gap_.source, gap_.target);
    meters->Set(key, &progress);
    copies::MergeReport report = env_.copies.Merge(pair, {.fill = range}, progress, claim_.stop());
    meters->Set(key, nullptr);
    bytes_read_ = progress.bytes_read;
    return report;
  }

  [[nodiscard]] std::string WhyStop() const {
    for (const NodeId id : {gap_.source, gap_.target}) {
      if (env_.absence_since(NodeOf(id)) >= Certainty::kSuspected)
        return NodeOf(id).node.tcp_address + " has been away";
    }
    const auto cluster = env_.store.cluster();
    const model::ShardView shard = model::FindShard(*cluster, gap_.shard);
    if (!shard || !shard.is_live || *shard.owners != *shard_.owners ||
        model::BusyShards(model::JobsOf(*cluster)).contains(gap_.shard)) {
      return "the shard has changed, or a job works on it";
    }
    return claim_.WhyStop();
  }

  /// Has the target of a range compared. Any other gap has a doubt or a finding already.
  [[nodiscard]] bool Doubt() const {
    const auto command = DoubtTarget(*env_.store.cluster(), gap_, env_.now());
    return !gap_.is_last_minute() || !command || env_.store.Execute(*command).has_value();
  }

  std::string Announce(UnixNanos first, UnixNanos last) {
    if (std::string why = WhyStop(); !why.empty()) return why;
    written_ = {std::min(written_.from, first), std::max(written_.until, last + 1)};
    const auto cluster = env_.store.cluster();
    const CopyGap* stored = model::GapsOf(*cluster).Find(gap_);
    if (stored == nullptr && order_ == nullptr) return "its gap has been closed";
    CopyGap writing = stored != nullptr ? *stored : gap_;
    writing.stage = CopyGapStage::kWriting;
    writing.since = std::min(writing.since, first);
    if ((stored == nullptr || writing != *stored) && !env_.Commit({.copies = {writing}}))
      return "it cannot be recorded";
    return WhyStop();
  }

  bool Finish(const copies::Pair& pair, bool is_done, std::uint64_t values) {
    const auto cluster = env_.store.cluster();
    const CopyGap* stored = model::GapsOf(*cluster).Find(gap_);
    const CopyGap gap = stored != nullptr ? *stored : gap_;
    const bool is_renewed = gap.doubt != gap_.doubt;
    const CopyGapStage stage = stored == nullptr || order_ != nullptr ? CopyGapStage::kClosed
                               : is_done && !is_renewed               ? CopyGapStage::kFilled
                                                                      : CopyGapStage::kOpen;
    if ((stored == nullptr || gap.stage == stage) && written_.empty()) return true;
    model::NoteGaps changes;
    const bool is_resumed = gap_.stage == CopyGapStage::kWriting;
    EndFill(*cluster, gap, stage, is_resumed ? std::nullopt : std::optional(written_), env_.now(),
            &changes);
    if (values > 0) {
      const bool replaces = order_ != nullptr && order_->replaces;
      changes.events.push_back(
          {model::GapEventKind::kFilled, pair.shard.database, std::to_string(gap_.shard.value()),
           "copied " + FormatCount(values, replaces ? "later value" : "value") + " from " +
               pair.source + " to " + pair.destination + ", " + Describe(written_) + "; read " +
               FormatBytes(bytes_read_)});
    }
    return !term_.stop().stop_requested() && env_.Commit(std::move(changes));
  }

  const GapEnvironment& env_;
  store::LeaderTerm& term_;
  const fitness::Judge& judge_;
  const CopyGap gap_;
  const FillOrder* const order_;
  const model::ShardView shard_;
  const RepairClaim claim_;
  Range written_{model::kMaxTime, model::kMinTime};
  std::uint64_t bytes_read_ = 0;
  bool has_left_out_ = false;  ///< A delete has barred points that the target may lack.
};

FillEnd RunIfFit(const GapEnvironment& env, store::LeaderTerm& term, const CopyGap& like,
                 const FillOrder* order) {
  const auto report = env.ReportOf(term);
  const auto cluster = env.store.cluster();
  const CopyGap* gap = order != nullptr ? &like : model::GapsOf(*cluster).Find(like);
  if (gap == nullptr || gap->stage == CopyGapStage::kFilled) return FillEnd::kDone;
  if (!report || term.stop().stop_requested()) return FillEnd::kWaits;
  const fitness::Judge judge(fitness::Evidence{*report, *cluster, env.clock.WallNow()});
  if (!WhyNotFill(judge, *gap).empty()) return FillEnd::kWaits;
  return Fill(env, term, judge, *gap, order).Run();
}

}  // namespace

FillEnd RunFill(const GapEnvironment& env, store::LeaderTerm& term, const CopyGap& like) {
  return RunIfFit(env, term, like, nullptr);
}

// If the leader changes while it writes, the next one ends the gap as any other of a range.
FillEnd RunFill(const GapEnvironment& env, store::LeaderTerm& term, const FillOrder& order) {
  const UnixNanos now = env.now();
  return RunIfFit(env, term, GapOfRange(order.shard, order.source, order.target, now, now), &order);
}

void FillMeters::Set(Key key, const copies::Progress* progress) {
  const std::lock_guard lock(mutex_);
  running_.erase(key);
  if (progress != nullptr) running_.emplace(key, progress);
}

FillMeters::Readings FillMeters::Read() const {
  Readings readings;
  const std::lock_guard lock(mutex_);
  for (const auto& [key, progress] : running_)
    readings[key] = {progress->bytes_read, progress->values_written};
  return readings;
}

}  // namespace almanac::supervisor::gaps
