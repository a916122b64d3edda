// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gaps/results/recomputer.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "datanode/throttle.h"
#include "model/lease.h"
#include "supervisor/gaps/repair_claim.h"
#include "supervisor/gaps/results/failed_runs.h"
#include "supervisor/gaps/results/result_gaps.h"
#include "supervisor/gaps/results/sources.h"

namespace almanac::supervisor::gaps {

namespace {

using model::ResultGap;
using Stage = model::ResultGapStage;

constexpr std::chrono::seconds kRecomputeTurn{2};
constexpr std::chrono::seconds kAfterFailedWindow{3};
constexpr std::chrono::seconds kAfterBlockedWindow{30};
/// An owner that dies also fails a statement, so only this many failures in a row need an operator.
constexpr int kFailedWindowsMax = 3;

struct Attempts {
  struct OfGap {
    int failures = 0;
    Instant next_at{};
  };
  std::map<std::uint64_t, OfGap> by_gap;
};

FailedRuns::Finding FindingOf(const Result<datanode::RowTimes>& rows) {
  using enum FailedRuns::Finding;
  if (rows) return kSound;
  if (rows.error().code == ErrorCode::kInvalid) return kUnparsed;
  return rows.error().code == ErrorCode::kRejected ? kFails : kSound;
}

class Turn {
 public:
  Turn(const GapEnvironment& env, store::LeaderTerm& term, const ResultFacts& facts,
       const fitness::Judge& judge, const ResultGap& gap, Attempts::OfGap& attempts)
      : env_(env),
        term_(term),
        facts_(facts),
        judge_(judge),
        gap_(gap),
        attempts_(attempts),
        query_(*facts.queries.Find(gap.database, gap.query)),
        next_(RestOf(gap).from) {}

  model::NoteGaps Run() {
    const std::string unseen = WhyDeletesAreUnseen(facts_.cluster);
    if (!unseen.empty() && !gap_.is_forced)
      return Wait(Stage::kBlocked, unseen, /*needs_force=*/true);
    if (!env_.recomputes && gap_.order == 0) return Wait(Stage::kBlocked, "auto-recompute is off");
    if (!Divide(RestOf(gap_), FindBars(facts_.cluster, query_, gap_, facts_.now)).barred.empty())
      return {};  // The next review divides it.
    const model::Lease* lease =
        FindLease(*facts_.cluster.private_state().leases, model::kContinuousQuerier);
    const auto node = FindFitNode(judge_, query_, {next_, gap_.until},
                                  lease == nullptr ? NodeId() : lease->owner);
    if (!node) return Wait(Stage::kPending, node.error());
    if (unseen.empty()) {
      const DeleteDesk::Work work{query_.Databases()};
      if (std::string why = claim_.emplace(env_, term_, facts_.cluster, work).WhyStop();
          !why.empty())
        return Wait(Stage::kPending, std::move(why));
    }
    return RunWindows(judge_.census().Find(*node)->node);
  }

 private:
  model::NoteGaps Wait(Stage stage, std::string why, bool needs_force = false) const {
    ResultGap waiting = gap_;
    waiting.stage = stage;
    waiting.why = std::move(why);
    waiting.needs_force = needs_force;
    return waiting == gap_ ? model::NoteGaps() : model::NoteGaps{.results = {std::move(waiting)}};
  }

  /// A query takes an owner that has died for one without points.
  [[nodiscard]] bool HasAnyNodeLeft() const {
    return std::ranges::any_of(judge_.census().nodes, [&](const DataNodeReport& node) {
      return node.state != DataNodeState::kDown &&
             env_.absence_since(node) >= Certainty::kSuspected;
    });
  }

  model::NoteGaps RunWindows(const model::Node& node) {
    const UnixNanos first = next_;
    for (const Instant end = env_.clock.Now() + kRecomputeTurn;
         next_ < gap_.until && env_.clock.Now() < end;) {
      if (HasAnyNodeLeft() || (claim_ && !claim_->WhyStop().empty())) break;
      const Schedule::Step step = query_.schedule.StepFrom(next_);
      const Instant began = env_.clock.Now();
      const Status written = RunWindow(node, {next_, std::min(step.window.until, gap_.until)});
      if (!written && next_ == first) return Fail(node, written.error());
      if (!written || HasAnyNodeLeft()) break;
      next_ = step.next;
      // The node spends at most half of its time on what no operator has asked for.
      const Duration pause = gap_.order == 0 ? env_.clock.Now() - began : Duration();
      if (!datanode::PauseUnlessStopped(env_.clock, std::min<Duration>(pause, end - began),
                                        claim_ ? claim_->stop() : term_.stop()))
        break;
      attempts_.next_at = began + 2 * pause;
    }
    if (next_ == first) return {};
    attempts_.failures = 0;
    if (next_ >= gap_.until)
      term_.Keep<FailedRuns>()->Note(query_, FailedRuns::Finding::kSound, env_.now());
    return AfterWindows({facts_.cluster, facts_.queries, env_.now()}, query_, gap_, next_);
  }

  Status RunWindow(const model::Node& node, Range window) {
    // A statement that starts or ends inside one of the node's intervals would store a part of it.
    if (const std::string statement = query_.BoundsStatement(window); !statement.empty()) {
      const auto bounds = env_.run_statement(node, gap_.database, statement, term_.stop());
      if (!bounds) return std::unexpected(bounds.error());
      if (!bounds->empty() && !(bounds->contains(window.from) && bounds->contains(window.until))) {
        return almanac::Fail(ErrorCode::kCorrupt,
                             "the node and the leader have different rules for its time zone; "
                             "update tzdata on their hosts, and restart them");
      }
    }
    const auto rows =
        env_.run_statement(node, gap_.database, query_.Statement(window), term_.stop());
    if (!rows) {
      if (const auto finding = FindingOf(rows); finding != FailedRuns::Finding::kSound)
        term_.Keep<FailedRuns>()->Note(query_, finding, env_.now());
      return std::unexpected(rows.error());
    }
    if (rows->empty()) return almanac::Fail(ErrorCode::kUnavailable, "it has counted no points");
    return {};
  }

  model::NoteGaps Fail(const model::Node& node, const Error& error) {
    const bool is_blocked =
        ++attempts_.failures >= kFailedWindowsMax || error.code == ErrorCode::kDenied;
    attempts_.next_at = env_.clock.Now() + (is_blocked ? kAfterBlockedWindow : kAfterFailedWindow);
    return Wait(is_blocked ? Stage::kBlocked : gap_.stage,
                "its statement has failed on " + node.tcp_address + ": " + error.message);
  }

  const GapEnvironment& env_;
  store::LeaderTerm& term_;
  const ResultFacts& facts_;
  const fitness::Judge& judge_;
  const ResultGap& gap_;
  Attempts::OfGap& attempts_;
  const RerunQuery& query_;
  UnixNanos next_;
  std::optional<RepairClaim> claim_;
};

/// Has a node plan each suspect. If the leader may, it also repeats the interval that has just run,
/// because some queries fail only when they write.
void SearchFailingQueries(const GapEnvironment& env, store::LeaderTerm& term,
                          const QueryCatalog& queries) {
  const auto failed = term.Keep<FailedRuns>();
  for (const RerunQuery& query : queries.all()) {
    if (!failed->IsSuspect(query)) continue;
    const auto report = env.ReportOf(term);
    const auto cluster = env.store.cluster();
    const model::Lease* lease =
        FindLease(*cluster->private_state().leases, model::kContinuousQuerier);
    const DataNodeReport* holder =
        lease != nullptr && report ? report->Find(lease->owner) : nullptr;
    if (holder == nullptr || holder->state == DataNodeState::kDown) break;
    if (const std::string statement = query.Explanation(); !statement.empty()) {
      const auto rows = env.run_statement(holder->node, query.database, statement, term.stop());
      if (!rows && rows.error().code == ErrorCode::kUnavailable) break;
      if (FindingOf(rows) != FailedRuns::Finding::kSound) {
        failed->Note(query, FindingOf(rows), env.now());
        continue;
      }
    }
    const ResultFacts facts{*cluster, queries, env.now()};
    const UnixNanos end = query.schedule.Floor(facts.now);
    const ResultGap last{0,   query.database,  query.name, query.schedule.Floor(end - 1),
                         end, Stage::kPending, facts.now};
    const fitness::Judge judge(fitness::Evidence{*report, *cluster, {facts.now}});
    Attempts::OfGap attempts;
    static_cast<void>(Turn(env, term, facts, judge, last, attempts).Run());
  }
  failed->EndSearch();
}

}  // namespace

bool RecomputeGaps(const GapEnvironment& env, store::LeaderTerm& term, CatalogCache& catalog) {
  if (term.Keep<FailedRuns>()->is_searching())
    SearchFailingQueries(env, term, catalog.Of(*env.store.cluster()));
  const auto first = env.store.cluster();
  const std::vector<ResultGap>& all = model::GapsOf(*first).results;
  const auto attempts = term.Keep<Attempts>();
  std::erase_if(attempts->by_gap, [&](const auto& each) {
    return !std::ranges::binary_search(all, each.first, {}, &ResultGap::id);
  });
  if (all.empty()) return false;
  const ResultFacts reviewed{*first, catalog.Of(*first), env.now()};
  if (model::NoteGaps changes = ReviewResults(reviewed); !changes.empty())
    return env.Commit(std::move(changes));
  const std::set<std::uint64_t> followers = FindFollowers(reviewed);
  bool has_run = false;
  for (const ResultGap& gap : all) {
    if (!IsRunnable(gap) || followers.contains(gap.id) ||
        env.clock.Now() < attempts->by_gap[gap.id].next_at)
      continue;
    const auto report = env.ReportOf(term);
    const auto cluster = env.store.cluster();
    if (!report || term.stop().stop_requested()) break;
    const ResultFacts facts{*cluster, catalog.Of(*cluster), env.now()};
    const std::vector<ResultGap>& present = model::GapsOf(*cluster).results;
    const auto stored = std::ranges::lower_bound(present, gap.id, {}, &ResultGap::id);
    if (stored == present.end() || *stored != gap ||
        facts.queries.Find(gap.database, gap.query) == nullptr)
      continue;
    const fitness::Judge judge(fitness::Evidence{*report, *cluster, {facts.now}});
    model::NoteGaps changes = Turn(env, term, facts, judge, gap, attempts->by_gap[gap.id]).Run();
    has_run = has_run || !changes.empty();
    if (term.stop().stop_requested() || !env.Commit(std::move(changes))) return false;
  }
  return has_run;
}

}  // namespace almanac::supervisor::gaps
