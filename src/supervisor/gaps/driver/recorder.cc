// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gaps/driver/recorder.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "model/conditions/maintenance.h"
#include "model/lease.h"
#include "supervisor/gaps/fills/copy_gaps.h"
#include "supervisor/gaps/fills/rejections.h"
#include "supervisor/gaps/results/result_bars.h"
#include "supervisor/gaps/results/run_watch.h"
#include "supervisor/gaps/results/sources.h"
#include "supervisor/gateways/delete_desk.h"

namespace almanac::supervisor::gaps {

namespace {

/// A copy can lack points for this long before the leader knows it.
constexpr UnixNanos kExposureDelay = Duration(kActivityInterval).count() + 15 * kSecond;
/// A recorded exposure lasts this long, so that it needs few entries, and outlasts an election.
constexpr UnixNanos kExposureAhead = 15 * kSecond;

const model::Lease* QuerierLease(const model::Cluster& cluster) {
  return model::FindLease(*cluster.private_state().leases, model::kContinuousQuerier);
}

/// A new leader does not know how far a handover had come.
bool MayBeHandingOver(const fitness::Judge& judge, const model::Lease& lease) {
  const auto is_recent = [&](const model::QueryRunner& runner) {
    return runner.granted_until > judge.now().unix_nanos - kExposureAhead;
  };
  return std::ranges::count_if(lease.runners, is_recent) > 1 &&
         std::ranges::any_of(lease.runners, [&](const model::QueryRunner& runner) {
           return is_recent(runner) &&
                  judge.OfNode(runner.node)
                      .HasAny({fitness::Condition::kMaintenance, fitness::Condition::kDraining});
         });
}

}  // namespace

struct Recorder::TermState {
  Digest databases{};  ///< Those whose queries are recorded.
  QueueSightings queues{};
  FilledFindings findings{};
  RejectionWatch rejections{};
  /// No run that began before this time has failed without a record.
  std::map<NodeId, UnixNanos> runs_known_until{};
  std::map<std::string, UnixNanos> exposed_until{};
  NodeId runner{};  ///< It may have run since the last check of what it reads.
  std::shared_ptr<const CensusReport>
      checked{};  ///< The report of that check, if it found nothing.
  NodeId checked_runner{};
  bool has_begun = false;
};

void Recorder::AddQueries(const model::Cluster& cluster, TermState& state,
                          model::NoteGaps* changes) const {
  const Digest digest = cluster.public_state().databases.digest();
  if (std::exchange(state.databases, digest) == digest) return;
  const model::Gaps& record = model::GapsOf(cluster);
  std::set<const model::KnownQuery*> present;
  cluster.public_state().databases.ForEach([&](const model::Database& database) {
    database.continuous_queries.ForEach([&](const model::ContinuousQuery& query) {
      const model::KnownQuery now{database.name, query.name, model::StateDigest(query).value,
                                  env_.now()};
      const model::KnownQuery* known = record.Find(now);
      present.insert(known);
      if (known == nullptr || known->text != now.text) changes->queries.push_back(now);
    });
  });
  for (const model::KnownQuery& known : record.queries) {
    if (!present.contains(&known)) changes->queries.push_back({known.database, known.name});
  }
}

// The statistics name neither the query nor the time of a failed run.
void Recorder::AddFailedRuns(const model::Cluster& cluster, const CensusReport& report,
                             FailedRuns& failed, TermState& state, model::NoteGaps* changes) {
  const model::Lease* lease = QuerierLease(cluster);
  for (const DataNodeReport& node : report.nodes) {
    const NodeId id = node.node.id;
    model::NodeTimes times = model::GapsOf(cluster).TimesOf(id);
    if (!node.reading.value || StartOf(*node.reading.value) != times.started ||
        std::ranges::contains(changes->nodes, id, &model::NodeTimes::node)) {
      continue;
    }
    const UnixNanos read_at = node.reading.asked.unix_nanos;
    UnixNanos& known_until =
        state.runs_known_until.try_emplace(id, read_at - 3 * kExposureDelay).first->second;
    if (node.reading.value->failed_runs > times.failed_runs) {
      const auto gaps =
          failed.GapsFor({cluster, catalog_.Of(cluster), env_.now()},
                         {std::max(known_until, times.started), node.reading.received.unix_nanos},
                         node.reading.value->failed_runs - times.failed_runs);
      if (!gaps) continue;
      changes->results.append_range(*gaps);
      times.failed_runs = node.reading.value->failed_runs;
      changes->nodes.push_back(std::move(times));
      known_until = read_at - kExposureDelay;
    }
    // After a pause, a run computes everything since the one before.
    const model::QueryRunner* runner = lease == nullptr ? nullptr : lease->FindRunner(id);
    const bool holds = runner != nullptr && lease->owner == id;
    known_until = std::max(known_until, holds ? std::min(read_at, runner->last_run) : read_at);
  }
}

void Recorder::AddExposure(const model::Cluster& cluster, const CensusReport& report,
                           const std::set<NodeId>& shaken, TermState& state,
                           model::NoteGaps* changes) {
  const model::Lease* lease = QuerierLease(cluster);
  if (lease == nullptr || model::GapsOf(cluster).queries.empty()) return;
  const UnixNanos now = env_.now();
  const fitness::Judge judge(fitness::Evidence{report, cluster, {now}});
  if (!state.has_begun && MayBeHandingOver(judge, *lease)) {
    changes->results.push_back({.from = now - kExposureAhead, .until = now, .opened_at = now});
  }
  const NodeId runner = shaken.empty() ? state.runner : lease->owner;
  const bool is_checked =
      state.checked.get() == &report && state.checked_runner == runner && shaken.empty();
  if (runner == NodeId() || is_checked) return;
  const std::set<std::string> exposed = FindExposed(judge, catalog_.Of(cluster), runner, shaken);
  state.checked = exposed.empty() ? env_.report() : nullptr;
  if (state.checked.get() != &report) state.checked.reset();
  state.checked_runner = runner;
  std::erase_if(state.exposed_until,
                [now](const auto& each) { return each.second < now - kExposureDelay; });
  for (const std::string& database : exposed) {
    UnixNanos& until = state.exposed_until[database];
    if (now < until) continue;
    const UnixNanos from = std::max(until, now - kExposureDelay);
    until = now + kExposureAhead;
    changes->results.push_back(
        {.database = database, .from = from, .until = until, .opened_at = now});
  }
}

void Recorder::Update(store::LeaderTerm* term) {
  const auto last = env_.report();
  std::erase_if(heard_, [&](const auto& each) { return last->Find(each.first) == nullptr; });
  for (const DataNodeReport& node : last->nodes) heard_[node.node.id].Update(node);
  if (term == nullptr) return;
  const auto cluster = env_.store.cluster();
  const auto report = env_.ReportOf(*term);
  if (!report || report->nodes.empty()) return;
  const auto desk = term->Keep<DeleteDesk>();
  const auto kept = term->Keep<TermState>();
  if (const NodeId runner = term->Keep<RunWatch>()->TakeRunner(); runner != NodeId())
    kept->runner = runner;
  UpdateSightings(*report, &kept->queues);
  // What a failed commit would have recorded is found again.
  TermState state = *kept;
  const DeleteDesk::Unordered unordered = desk->unordered();
  NodeReview review = ReviewNodes(*cluster, *report, heard_, env_.clock);
  model::NoteGaps& changes = review.changes;
  for (const auto& [database, time] : unordered) {
    // The first entry for every database says that the record has begun.
    if (!database.empty() || model::GapsOf(*cluster).DeletedAt("") != 0)
      changes.deletions.push_back({database, time});
  }
  if (env_.fills && WhyDeletesAreUnseen(*cluster).empty()) {
    for (const UnplannedStop& stop : review.stops)
      AddLastMinutes(*cluster, *report, stop, &changes);
    state.rejections.AddGaps(*cluster, *report, env_.now(), &changes);
  }
  ReviewCopyGaps(*cluster, *report, state.queues, &changes);
  if (env_.fills && report->shards->incomplete > 0) {
    AddFindings(*cluster, env_.now(), &state.findings, &changes);
  } else {
    state.findings.clear();
  }
  AddQueries(*cluster, state, &changes);
  AddFailedRuns(*cluster, *report, *term->Keep<FailedRuns>(), state, &changes);
  AddExposure(*cluster, *report, review.shaken, state, &changes);
  if (!env_.Commit(std::move(changes))) return;
  desk->NoteRecorded(unordered);
  state.runner = {};
  state.has_begun = true;
  *kept = std::move(state);
}

}  // namespace almanac::supervisor::gaps
