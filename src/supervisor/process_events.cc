// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/process_events.h"

#include <algorithm>
#include <utility>

#include "base/numbers.h"
#include "model/conditions/observations.h"
#include "model/events/event_history.h"
#include "model/lease.h"
#include "model/queries/query_reach.h"

namespace almanac::supervisor {
namespace {

/// Whether the node has an event of that action which is at most `age` old.
bool HasNodeEvent(const model::Cluster& cluster, const CensusReport& report,
                  const DataNodeReport& node, const char* action, Duration age) {
  const std::int64_t now = report.taken_at_wall.unix_nanos;
  const auto events = model::EventsOf(cluster.private_state())
                          .Select({.since = ClampedSum(now, -age.count()), .action = action});
  const std::string object = model::EventText(node.node.tcp_address);
  // The event of a leader whose clock was far ahead must not hold back later ones.
  return std::ranges::any_of(events, [&](const model::Event* event) {
    return event->object == object && event->time < now + kBetweenGapEvents.count();
  });
}

/// Each server counts a restart by itself, so an earlier leader may have reported this one.
bool IsRestartReported(const model::Cluster& cluster, const CensusReport& report,
                       const DataNodeReport& node, const model::NotedProcess& noted) {
  const ProcessStart& start = node.presence.start;
  if (start.shown != 0 && noted.started != 0) return start.shown == noted.started;
  return start.after && *start.after < report.leads_since &&
         HasNodeEvent(cluster, report, node, "data-node.restart", report.taken_at - *start.after);
}

/// The time of the oldest result of a run that begins at `time` or later.
std::int64_t FirstResultOfRunAt(const model::Cluster& cluster, std::int64_t time) {
  std::int64_t first = time;
  for (const model::QueryReach& query : model::ReachesOfQueries(cluster.public_state())) {
    const std::int64_t previous_run =
        ClampedSum(time, -std::max(query.interval, query.resample_every));
    first = std::min(first, query.FirstResultAfter(std::max<std::int64_t>(previous_run, 0)));
  }
  return std::max<std::int64_t>(first - first % 1'000'000'000, 1);
}

}  // namespace

void ProcessEvents::Followed::CountFailures(const model::Cluster& cluster,
                                            const NodeActivity& activity,
                                            const model::NotedProcess& noted) {
  const std::int64_t started = StartOf(activity.statistics);
  if (activity.statistics.failed_runs > (started == noted.started ? noted.failed_runs : 0)) {
    owes_gap = true;
    reported_until = reported_until.value_or(started);
  }
  if (owes_gap) return;
  // A slow run can begin long before the reading, and fail after it.
  const model::Lease* lease =
      model::FindLease(*cluster.private_state().leases, model::kContinuousQuerier);
  const model::QueryRunner* runner = lease == nullptr ? nullptr : lease->FindRunner(noted.node);
  const std::int64_t read_at = activity.workload.time.unix_nanos;
  reported_until = runner == nullptr ? read_at : std::min(read_at, runner->last_run);
}

std::vector<model::NoteProcess> ProcessEvents::Plan(const model::Cluster& cluster,
                                                    const CensusReport& report) {
  std::vector<model::NoteProcess> commands;
  std::erase_if(nodes_, [&](const auto& entry) { return report.Find(entry.first) == nullptr; });
  const std::vector<model::NotedProcess>& processes = model::ObservationsOf(cluster).processes;
  for (const DataNodeReport& node : report.nodes) {
    const NodeId id = node.node.id;
    Followed& followed = nodes_[id];
    const std::uint64_t restarts = node.presence.restarts;
    // While a node is down, its presence does not tell when its last process started.
    const bool is_new =
        node.state != DataNodeState::kDown && std::exchange(followed.restarts, restarts) < restarts;
    const auto found = std::ranges::find(processes, id, &model::NotedProcess::node);
    const model::NotedProcess noted = found == processes.end() ? model::NotedProcess{id} : *found;
    if (is_new && !IsRestartReported(cluster, report, node, noted)) followed.owes_restart = true;

    model::NoteProcess command{{id, node.presence.start.shown}, followed.owes_restart};
    if (command.process.started == noted.started) command.process = noted;
    // The last statistics may be those of an earlier process.
    if (node.activity && StartOf(node.activity->statistics) == command.process.started) {
      followed.CountFailures(cluster, *node.activity, noted);
      if (followed.owes_gap &&
          !HasNodeEvent(cluster, report, node, "continuous-query.gap", kBetweenGapEvents)) {
        command.process.failed_runs = node.activity->statistics.failed_runs;
        command.gap_since = FirstResultOfRunAt(cluster, followed.reported_until.value_or(0));
      }
    }
    if (command.has_restarted || command.gap_since != 0) commands.push_back(command);
  }
  return commands;
}

void ProcessEvents::Confirm(const model::NoteProcess& command) {
  Followed& followed = nodes_[command.process.node];
  if (command.has_restarted) followed.owes_restart = false;
  if (command.gap_since != 0) followed.owes_gap = false;
}

}  // namespace almanac::supervisor
