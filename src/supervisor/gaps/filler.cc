// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gaps/filler.h"

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/log.h"
#include "base/text/quantities.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "supervisor/gaps/copy_gaps.h"
#include "supervisor/gaps/repair_claim.h"
#include "supervisor/jobs/removal_window.h"

namespace almanac::supervisor::gaps {

namespace {

using model::CopyGap;
using model::CopyGapStage;

/// The pause after a failed fill doubles up to the second value, because each attempt flushes.
constexpr std::chrono::seconds kFillPauseMin{2};
constexpr std::chrono::minutes kFillPauseMax{10};
/// A new leader needs this long to judge the nodes. Until then, a fill counts as about to resume.
constexpr std::chrono::seconds kResumeWithin{30};

struct FillPauses {
  struct Pause {
    Duration length{};
    Instant until{};
  };
  std::map<decltype(KeyOf(CopyGap())), Pause> by_gap;
};

class Fill {
 public:
  Fill(const GapEnvironment& env, store::LeaderTerm& term, const fitness::Judge& judge,
       const CopyGap& gap)
      : env_(env),
        term_(term),
        judge_(judge),
        gap_(gap),
        shard_(model::FindShard(judge.cluster(), gap.shard)),
        claim_(env, term, judge.cluster(), {{shard_.database->name}, gap.shard, true}) {}

  [[nodiscard]] bool may_begin() const { return claim_.WhyStop().empty(); }

  /// Returns whether the gap is done with.
  bool Run() {
    const UnixNanos earliest = EarliestFilled(judge_.cluster(), gap_);
    copies::FillRange range{
        TakesAnyAge(judge_.cluster(), gap_) ? model::kMinTime : std::max(gap_.since, earliest),
        gap_.is_last_minute() ? gap_.until : env_.now()};
    has_left_out_ = LastUnrecordedDelete(judge_.cluster(), gap_.shard) >= gap_.since;
    if (gap_.has_source_stopped()) range.earliest = earliest;
    range.announce = std::bind_front(&Fill::Announce, this);
    range.takes = std::bind_front(&Fill::Takes, this);
    const copies::Pair pair{IdentityWithOwners(judge_.cluster(), gap_.shard),
                            NodeOf(gap_.source).node.tcp_address,
                            NodeOf(gap_.target).node.tcp_address};
    copies::Progress progress;
    progress.why_not_write = [this] { return WhyStop(); };
    const copies::MergeReport report =
        range.since > range.until
            ? copies::MergeReport{copies::Outcome::kDone}
            : env_.copies.Merge(pair, {.fill = range}, progress, claim_.stop());
    using enum copies::Outcome;
    // What a refusal leaves is for the comparison to report.
    const bool is_done =
        report.outcome == kDone || report.outcome == kRefused || report.outcome == kSourceUnlisted;
    if (report.outcome != kDone && report.outcome != kStopped) {
      log::Info(
          "A fill has ended early",
          {{"shard", gap_.shard.value()}, {"node", pair.destination}, {"reason", report.reason}});
    }
    if (is_done && (has_left_out_ || report.outcome != kDone) && !Doubt()) return false;
    return Finish(pair, is_done, report.written) && is_done;
  }

 private:
  [[nodiscard]] const DataNodeReport& NodeOf(NodeId id) const { return *judge_.census().Find(id); }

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

  /// Has the target of a last minute compared. Any other gap has a doubt or a finding already.
  [[nodiscard]] bool Doubt() const {
    const auto command = DoubtTarget(*env_.store.cluster(), gap_, env_.now());
    return !gap_.is_last_minute() || !command || env_.store.Execute(*command).has_value();
  }

  // A node can forget a delete, as after an I/O error.
  [[nodiscard]] bool Takes(std::string_view measurement, UnixNanos time) {
    const auto may_have_named = [&](const model::RecordedDelete& each) {
      return each.first <= time && time <= std::min(each.last, each.at) &&
             each.database == shard_.database->name && gap_.shard <= each.last_shard &&
             (each.measurements.empty() || std::ranges::contains(each.measurements, measurement));
    };
    if (std::ranges::none_of(model::GapsOf(judge_.cluster()).deletes, may_have_named)) return true;
    has_left_out_ = true;
    return false;
  }

  std::string Announce(UnixNanos first, UnixNanos last) {
    if (std::string why = WhyStop(); !why.empty()) return why;
    written_ = {std::min(written_.from, first), std::max(written_.until, last + 1)};
    const auto cluster = env_.store.cluster();
    const CopyGap* stored = model::GapsOf(*cluster).Find(gap_);
    if (stored == nullptr) return "its doubt has been closed";
    CopyGap writing = *stored;
    writing.stage = CopyGapStage::kWriting;
    writing.since = std::min(writing.since, first);
    if (writing != *stored && !env_.Commit({.copies = {writing}})) return "it cannot be recorded";
    return WhyStop();
  }

  bool Finish(const copies::Pair& pair, bool is_done, std::uint64_t values) {
    const auto cluster = env_.store.cluster();
    const CopyGap* stored = model::GapsOf(*cluster).Find(gap_);
    const CopyGap gap = stored != nullptr ? *stored : gap_;
    const bool is_renewed = gap.doubt != gap_.doubt;
    const CopyGapStage stage = stored == nullptr        ? CopyGapStage::kClosed
                               : is_done && !is_renewed ? CopyGapStage::kFilled
                                                        : CopyGapStage::kOpen;
    if (gap.stage == stage && written_.empty()) return true;
    model::NoteGaps changes;
    const bool is_resumed = gap_.stage == CopyGapStage::kWriting;
    EndFill(*cluster, gap, stage, is_resumed ? std::nullopt : std::optional(written_), env_.now(),
            &changes);
    if (values > 0) {
      changes.events.push_back({model::GapEventKind::kFilled, pair.shard.database,
                                std::to_string(gap_.shard.value()),
                                "copied " + FormatCount(values, "value") + " from " + pair.source +
                                    " to " + pair.destination + ", " + Describe(written_)});
    }
    return !term_.stop().stop_requested() && env_.Commit(std::move(changes));
  }

  const GapEnvironment& env_;
  store::LeaderTerm& term_;
  const fitness::Judge& judge_;
  const CopyGap gap_;
  const model::ShardView shard_;
  const RepairClaim claim_;
  Range written_{model::kMaxTime, model::kMinTime};
  bool has_left_out_ = false;  ///< A delete has barred points that the target may lack.
};

}  // namespace

void FillGaps(const GapEnvironment& env, store::LeaderTerm& term) {
  const auto first = env.store.cluster();
  const auto pauses = term.Keep<FillPauses>();
  std::vector<CopyGap> open = model::GapsOf(*first).copies;
  std::erase_if(open, [](const CopyGap& gap) { return gap.stage == CopyGapStage::kFilled; });
  std::ranges::stable_sort(open, {}, &CopyGap::is_last_minute);
  if (open.empty()) pauses->by_gap.clear();
  std::shared_ptr<const model::Cluster> cluster;
  std::shared_ptr<const CensusReport> report;
  std::optional<fitness::Judge> judge;
  for (const CopyGap& each : open) {
    if (!judge) {
      report = env.ReportOf(term);
      cluster = env.store.cluster();
      if (!report || term.stop().stop_requested()) return;
      judge.emplace(fitness::Evidence{*report, *cluster, env.clock.WallNow()});
    }
    const CopyGap* gap = model::GapsOf(*cluster).Find(each);
    FillPauses::Pause& pause = pauses->by_gap[KeyOf(each)];
    if (gap == nullptr || gap->stage == CopyGapStage::kFilled || env.clock.Now() < pause.until)
      continue;
    if (!env.fills) {
      model::NoteGaps changes;
      EndFill(*cluster, *gap, CopyGapStage::kFilled, std::nullopt, env.now(), &changes);
      if (!env.Commit(std::move(changes))) return;
    } else if (WhyDeletesAreUnseen(*cluster).empty() && WhyNotFill(*judge, *gap).empty()) {
      Fill fill(env, term, *judge, *gap);
      if (!fill.may_begin()) continue;
      const bool is_done = fill.Run();
      pause.length = is_done ? Duration()
                             : std::clamp<Duration>(2 * pause.length, kFillPauseMin, kFillPauseMax);
      pause.until = env.clock.Now() + pause.length;
      judge.reset();
    } else if (gap->stage == CopyGapStage::kWriting &&
               env.clock.Now() > term.began_at() + kResumeWithin) {
      model::NoteGaps changes;
      EndFill(*cluster, *gap, CopyGapStage::kOpen, std::nullopt, env.now(), &changes);
      if (!env.Commit(std::move(changes))) return;
    }
  }
}

}  // namespace almanac::supervisor::gaps
