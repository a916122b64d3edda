// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gaps/fills/filler.h"

#include <algorithm>
#include <map>
#include <mutex>
#include <ranges>
#include <utility>
#include <vector>

#include "model/lookups.h"
#include "supervisor/gaps/fills/copy_gaps.h"
#include "supervisor/gaps/fills/fill.h"
#include "supervisor/gaps/fills/handoff_order.h"

namespace almanac::supervisor::gaps {

namespace {

using model::CopyGap;
using model::CopyGapStage;

/// The pause after a failed fill doubles up to the second value, because each attempt flushes.
constexpr std::chrono::seconds kFillPauseMin{2};
constexpr std::chrono::minutes kFillPauseMax{10};
/// A new leader needs this long to judge the nodes. Until then, a fill counts as about to resume.
constexpr std::chrono::seconds kResumeWithin{30};
constexpr std::ptrdiff_t kWholeShardsAtOnce = 2;

struct ShardWork {
  std::vector<model::RecordedDelete> statements{};  ///< They have left the owners unequal.
  std::vector<CopyGap> gaps{};
  std::vector<CopyGap> whole_gaps{};  ///< Their fills take points of any age.
  std::vector<std::shared_ptr<LateCopy>> late_copies{};
};

/// Each term of leadership has its own. Thread-safe.
class FillTurns {
 public:
  /// False if the shard has its turn already, or pauses. A new gap ends a pause. It takes out of
  /// `work` what must wait.
  bool TryBegin(ShardId shard, ShardWork& work, Instant now) {
    const auto keys = work.gaps | std::views::transform([](auto& gap) { return KeyOf(gap); }) |
                      std::ranges::to<std::vector>();
    const std::lock_guard lock(mutex_);
    std::erase_if(pauses_, [&](auto& each) { return now > each.second.until + kFillPauseMax; });
    const auto pause = pauses_.find(shard);
    const auto is_known = [&](auto& key) { return std::ranges::contains(pause->second.gaps, key); };
    if (running_.contains(shard) || (pause != pauses_.end() && now < pause->second.until &&
                                     std::ranges::all_of(keys, is_known))) {
      return false;
    }
    if (std::ranges::count(std::views::values(running_), true) >= kWholeShardsAtOnce)
      work.whole_gaps.clear();
    running_[shard] = !work.whole_gaps.empty();
    return true;
  }

  void End(ShardId shard, const ShardWork& work, FillEnd end, Instant now) {
    const std::lock_guard lock(mutex_);
    running_.erase(shard);
    if (end == FillEnd::kDone) pauses_.erase(shard);
    if (end != FillEnd::kFailed) return;
    Pause& pause = pauses_[shard];
    pause.length = std::clamp<Duration>(2 * pause.length, kFillPauseMin, kFillPauseMax);
    pause.until = now + pause.length;
    pause.gaps.clear();
    for (const CopyGap& gap : work.gaps) pause.gaps.push_back(KeyOf(gap));
  }

  std::mutex statements;  ///< Held while a task changes the list of a statement's shards.

 private:
  struct Pause {
    Duration length{};
    Instant until{};
    std::vector<decltype(KeyOf(CopyGap()))> gaps{};
  };

  std::mutex mutex_;
  std::map<ShardId, bool> running_;  ///< Whether the turn reads the whole shard.
  std::map<ShardId, Pause> pauses_;
};

FillEnd FillAfter(const GapEnvironment& env, store::LeaderTerm& term,
                  const model::RecordedDelete& statement, ShardId id) {
  const auto cluster = env.store.cluster();
  const model::ShardView shard = model::FindShard(*cluster, id);
  if (shard && shard.is_live && shard.database->name == statement.database) {
    const std::vector<model::ShardOwner> owners = shard.owners->list();
    for (const auto& [source, target] : std::views::cartesian_product(owners, owners)) {
      if (source.node_id == target.node_id) continue;
      const FillOrder order{
          id, source.node_id, target.node_id, statement.first, statement.last, &statement};
      if (const FillEnd end = RunFill(env, term, order); end != FillEnd::kDone) return end;
    }
  }
  const auto turns = term.Keep<FillTurns>();
  const std::lock_guard lock(turns->statements);
  const auto now = env.store.cluster();
  const std::vector<model::RecordedDelete>& all = model::GapsOf(*now).deletes;
  const auto stored = std::ranges::find(all, statement.id, &model::RecordedDelete::id);
  if (stored == all.end()) return FillEnd::kDone;
  model::DeleteProgress progress{statement.id, model::DeleteStage::kUnequal, stored->shards};
  std::erase(progress.unequal, id);
  return env.store.Execute(model::NoteDeletes{.deletes = {progress}}) ? FillEnd::kDone
                                                                      : FillEnd::kFailed;
}

/// Returns the worst end.
FillEnd DoWork(const GapEnvironment& env, store::LeaderTerm& term, ShardId shard,
               const ShardWork& work) {
  FillEnd end = FillEnd::kDone;
  const auto fill_gaps = [&](const std::vector<CopyGap>& gaps) {
    for (const CopyGap& gap : gaps) end = std::max(end, RunFill(env, term, gap));
  };
  // Deletes and complete answers wait for the ranges, which take seconds.
  fill_gaps(work.gaps);
  for (const model::RecordedDelete& statement : work.statements)
    end = std::max(end, FillAfter(env, term, statement, shard));
  fill_gaps(work.whole_gaps);
  for (const auto& copy : work.late_copies)
    end = std::max(end, term.Keep<HandoffOrder>()->Check(env, term, *copy));
  return end;
}

}  // namespace

void FillGaps(const GapEnvironment& env, store::LeaderTerm& term,
              const std::function<bool(std::function<void()>)>& start) {
  const auto running = term.Keep<FillMeters>()->Read();
  const auto report = env.ReportOf(term);
  const auto cluster = env.store.cluster();
  if (!report) return;
  const fitness::Judge judge(fitness::Evidence{*report, *cluster, env.clock.WallNow()});
  const bool sees_deletes = WhyDeletesAreUnseen(*cluster).empty();
  std::map<ShardId, ShardWork> due;
  model::NoteGaps changes;
  for (const CopyGap& gap : model::GapsOf(*cluster).copies) {
    if (gap.stage == CopyGapStage::kFilled || running.contains({gap.shard, gap.source, gap.target}))
      continue;
    if (!env.fills) {
      EndFill(*cluster, gap, CopyGapStage::kFilled, std::nullopt, env.now(), &changes);
    } else if (sees_deletes && WhyNotFill(judge, gap).empty()) {
      ShardWork& work = due[gap.shard];
      (TakesAnyAge(*cluster, gap) ? work.whole_gaps : work.gaps).push_back(gap);
    } else if (gap.stage == CopyGapStage::kWriting &&
               env.clock.Now() > term.began_at() + kResumeWithin) {
      EndFill(*cluster, gap, CopyGapStage::kOpen, std::nullopt, env.now(), &changes);
    }
  }
  if (!env.Commit(std::move(changes)) || !sees_deletes) return;
  for (const model::RecordedDelete& statement : model::GapsOf(*cluster).deletes) {
    if (statement.stage != model::DeleteStage::kUnequal) continue;
    for (const ShardId shard : statement.shards) due[shard].statements.push_back(statement);
  }
  if (env.fills && env.ask_gateway) {
    for (const auto& copy : term.Keep<HandoffOrder>()->FindDue(env, term, judge))
      due[copy->delivered.shard].late_copies.push_back(copy);
  }
  const auto turns = term.Keep<FillTurns>();
  for (auto& [shard, work] : due) {
    std::ranges::stable_sort(work.gaps, {}, &CopyGap::is_last_minute);
    if (!turns->TryBegin(shard, work, env.clock.Now())) continue;
    const auto task = [&env, &term, turns, shard, work] {
      const FillEnd end = DoWork(env, term, shard, work);
      turns->End(shard, work, end, env.clock.Now());
    };
    if (!start(task)) turns->End(shard, work, FillEnd::kWaits, env.clock.Now());
  }
}

}  // namespace almanac::supervisor::gaps
