// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/metrics/metrics_text.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "base/log_queue.h"
#include "model/backups/restores.h"
#include "model/jobs/shard_jobs.h"
#include "server/membership/cluster_members.h"
#include "server/metrics/cluster_metrics.h"
#include "server/metrics/families.h"
#include "server/watch/deltas.h"
#include "supervisor/census/census.h"
#include "supervisor/census/shard_notes.h"
#include "supervisor/jobs/driver/job_driver.h"
#include "supervisor/verify/verifier.h"

namespace almanac::server {
namespace {

using metrics::Families;
using metrics::Labels;
using metrics::Number;
using metrics::Seconds;
using prometheus::MetricType;

std::uint64_t Lag(LogIndex ahead, LogIndex behind) {
  return ahead.value() - std::min(ahead.value(), behind.value());
}

void AddProcess(const MetricsSources& from, Families& to) {
  to.Begin("build_info", "Always 1; the label holds the version.", MetricType::Gauge);
  to.Value(1, {{"version", from.version}});
  to.Gauge("start_time_seconds", "Start time of the process, in Unix seconds.",
           static_cast<double>(from.started.unix_nanos) / 1e9);
  to.Counter("log_lines_dropped_total", "Log lines dropped because stderr was full or failed.",
             log::DroppedLines());
  if (const auto expiry = from.certificate_expiry()) {
    to.Gauge("certificate_expiry_time_seconds",
             "Earliest expiry in the loaded certificate chain, in Unix seconds.",
             static_cast<double>(expiry->time_since_epoch().count()));
  }
}

void AddRole(const consensus::Leadership& leadership, Families& to) {
  static constexpr std::string_view kRoles[] = {"follower", "pre-candidate", "candidate", "leader"};
  to.Begin("raft_role", "1 for this server's current Raft role.", MetricType::Gauge);
  for (std::size_t i = 0; i < std::size(kRoles); ++i) {
    to.Value(static_cast<std::size_t>(leadership.role) == i ? 1 : 0,
             {{"role", std::string(kRoles[i])}});
  }
  to.Gauge("raft_has_leader", "1 if a leader is known.", leadership.leader == RaftId() ? 0 : 1);
  to.Gauge("raft_term", "The current term.", Number(leadership.term.value()));
}

void AddPeers(const consensus::MemberStatus& status, const model::Cluster& cluster, Families& to) {
  const auto labels = [&](RaftId id) {
    Labels out = {{"raft_id", std::to_string(id.value())}};
    for (const model::Member& member : MembersOf(cluster)) {
      if (member.raft_id == id) out.push_back({"address", member.http_address});
    }
    if (out.size() == 1) out.push_back({"address", ""});
    return out;
  };
  to.Begin("raft_peer_lag_entries", "Entries that a peer lacks; on the leader only.",
           MetricType::Gauge);
  for (const auto& peer : status.peers) {
    if (peer.id != status.self)
      to.Value(Number(Lag(status.last_index, peer.matched)), labels(peer.id));
  }
  to.Begin("raft_peer_active",
           "1 if a peer responded within an election timeout; on the leader only.",
           MetricType::Gauge);
  for (const auto& peer : status.peers) {
    if (peer.id != status.self) to.Value(peer.is_active ? 1 : 0, labels(peer.id));
  }
}

void AddRaft(const MetricsSources& from, const store::View& view, Families& to) {
  const auto consensus = from.store.consensus();
  const consensus::MemberStatus status =
      consensus != nullptr ? consensus->status() : consensus::MemberStatus{};
  AddRole(status.leadership, to);
  to.Gauge("raft_commit_index", "The last committed log entry.", Number(status.commit.value()));
  to.Gauge("raft_applied_index", "The last log entry that readers see.",
           Number(view.applied.value()));
  to.Gauge("raft_last_index", "The last log entry.", Number(status.last_index.value()));
  to.Gauge("raft_first_index", "The first log entry that is kept.",
           Number(status.first_index.value()));
  to.Gauge("raft_log_bytes", "Bytes of log since the last compaction.", Number(status.log_bytes));
  to.Gauge("raft_disk_stalled", "1 while the disk is full or hangs.",
           status.is_disk_stalled || status.lacks_room_for_snapshot ? 1 : 0);
  to.Gauge("raft_voters", "Members that vote.", Number(status.configuration.voters.size()));
  to.Gauge("raft_learners", "Members that catch up before they vote.",
           Number(status.configuration.learners.size()));
  AddPeers(status, *view.cluster, to);
}

void AddDisk(const consensus::Measurements& from, Families& to) {
  to.Histogram("log_sync_seconds", "Duration of durable writes to the Raft log.", from.log_sync);
  to.Counter("log_sync_failures_total", "Durable writes to the Raft log that failed.",
             from.log_sync_failures.value());
  to.Begin("snapshots_total", "Snapshots, by operation.", MetricType::Counter);
  to.Value(Number(from.snapshots_taken.value()), {{"event", "taken"}});
  to.Value(Number(from.snapshots_failed.value()), {{"event", "failed"}});
  to.Value(Number(from.snapshots_sent.value()), {{"event", "sent"}});
  to.Value(Number(from.snapshots_unsent.value()), {{"event", "send_failed"}});
  to.Value(Number(from.snapshots_received.value()), {{"event", "received"}});
  to.Gauge("snapshot_bytes", "Size of the newest snapshot.", Number(from.snapshot_bytes.value()));
}

void AddProposals(const store::Measurements& from, Families& to) {
  to.Begin("proposals_total", "Commands proposed to this server, by outcome.", MetricType::Counter);
  to.Value(Number(from.proposals_applied.value()), {{"outcome", "applied"}});
  to.Value(Number(from.proposals_rejected.value()), {{"outcome", "rejected"}});
  to.Value(Number(from.proposals_not_leader.value()), {{"outcome", "not_leader"}});
  to.Value(Number(from.proposals_unavailable.value()), {{"outcome", "unavailable"}});
  to.Value(Number(from.proposals_unknown.value()), {{"outcome", "unknown"}});
  to.Histogram("proposal_seconds", "Time from proposing a command to its outcome.", from.proposal);
  to.Histogram("apply_seconds", "Time to apply a batch of committed entries.", from.apply);
  to.Counter("entries_applied_total", "Log entries applied.", from.entries_applied.value());
}

void AddState(const MetricsSources& from, const store::View& view, Families& to) {
  const model::Cluster& cluster = *view.cluster;
  const auto& leases = cluster.private_state().leases->leases;
  const std::int64_t now = from.store.ClusterTimeNow();
  const auto held = std::ranges::count_if(
      leases, [&](const model::Lease& lease) { return model::IsHeld(lease, now); });
  to.Gauge("index", "Index of the metadata.", Number(cluster.index().value()));
  to.Gauge("meta_nodes", "Number of meta nodes.", Number(MetaNodesOf(cluster).size()));
  to.Gauge("data_nodes", "Number of data nodes.",
           Number(cluster.public_state().data_nodes->nodes.size()));
  to.Gauge("databases", "Number of databases.", Number(cluster.public_state().databases.size()));
  to.Gauge(
      "last_complete_backup_timestamp_seconds",
      "End of the last backup of all points without doubts, in Unix seconds; 0 before the first.",
      static_cast<double>(
          model::RestoresOf(cluster).LastCompleteBackupAt(from.now().unix_nanos, now)) /
          1e9);
  const auto under_way = std::ranges::count_if(RemovalsOf(cluster), IsUnderWay);
  to.Gauge("removals", "Meta node removals in progress.", static_cast<double>(under_way));
  to.Gauge("leases_held", "Leases that have not expired.", static_cast<double>(held));
  to.Gauge("leases_known", "Leases, held or expired.", Number(leases.size()));
  to.Gauge("client_sessions", "Client sessions kept for exactly-once commands.",
           Number(cluster.private_state().sessions.size()));
  to.Gauge("client_outcomes", "Command outcomes kept in client sessions.",
           Number(cluster.private_state().sessions.outcome_count()));
  to.Gauge("waiters", "Long polls that wait for a change.", Number(from.hub.waiters()));
  to.Gauge("announcements", "Nodes that sent an announcement within announcement-expiration.",
           Number(from.announcements.All().size()));
}

void AddDeltas(const DeltaCounters& deltas, Families& to) {
  to.Counter("deltas_total", "Deltas sent to clients.", deltas.sent.value());
  to.Counter("delta_bytes_total", "Bytes in the deltas sent to clients.", deltas.bytes.value());
  to.Begin("delta_fallbacks_total", "Full snapshots sent to clients that asked for a delta.",
           MetricType::Counter);
  to.Value(Number(deltas.unknown_base.value()), {{"reason", "unknown_base"}});
  to.Value(Number(deltas.too_large.value()), {{"reason", "too_large"}});
  to.Value(Number(deltas.rejected.value()), {{"reason", "rejected"}});
}

void AddJobs(const model::ShardJobs& jobs, const supervisor::JobDriver& driver, WallTime now,
             Families& to) {
  using enum model::JobState;
  to.Begin("jobs", "Shard jobs, active or in the history, by state.", MetricType::Gauge);
  for (const auto state : {kRunning, kPaused, kCancelling, kDone, kFailed, kCancelled}) {
    const auto count = std::ranges::count(jobs.jobs, state, [](auto& job) { return job->state; });
    to.Value(static_cast<double>(count), {{"state", std::string(model::Name(state))}});
  }
  std::int64_t oldest = now.unix_nanos;
  for (const auto& job : jobs.jobs) {
    if (job->state == kRunning || job->state == kCancelling) {
      const WallTime read_at = driver.Transfers(job->id).advanced_at;
      oldest = std::min(oldest, std::max(job->advanced_at, read_at.unix_nanos));
    }
  }
  to.Gauge("job_stalled_seconds",
           "The longest time since a running job took a step or read new bytes.",
           Seconds(Duration(now.unix_nanos - oldest)));
}

void AddJobWork(supervisor::JobMeasurements work, Families& to) {
  to.Counter("job_read_bytes_total", "Shard files that jobs have read.", work.bytes_read);
  to.Counter("job_uploaded_bytes_total", "Shard files that jobs have sent.", work.bytes_uploaded);
  to.Counter("job_written_values_total", "Values that merges have written.", work.values_written);
  const auto by_step = [&](std::string_view name, std::string_view help, const auto& value_of) {
    using enum model::TaskStep;
    to.Begin(name, help, MetricType::Counter);
    for (const auto step :
         {kClear, kCopy, kAdmit, kCatchUp, kMerge, kRetire, kDelete, kDiscard, kWithdraw}) {
      to.Value(value_of(work.steps[step]), {{"step", std::string(model::Name(step))}});
    }
  };
  by_step("job_steps_total", "Steps that tasks have completed.",
          [](const supervisor::JobMeasurements::Step& step) { return Number(step.completed); });
  by_step("job_step_seconds_total", "Duration of the completed steps, waits included.",
          [](const supervisor::JobMeasurements::Step& step) { return Seconds(step.time); });
  by_step("job_retries_total", "Attempts after which a task had to wait and retry.",
          [](const supervisor::JobMeasurements::Step& step) { return Number(step.retries); });
}

void AddRequests(const MetricsSources& from, Families& to) {
  AddDeltas(from.hub.deltas().counters(), to);
  to.Gauge("http_connections", "Open connections to the API.", Number(from.open_connections()));
  to.Begin("http_requests_total", "HTTP responses, by route and status.", MetricType::Counter);
  for (const RouteCounters& route : from.requests.routes()) {
    for (std::size_t i = 0; i < RouteCounters::kStatuses.size(); ++i) {
      if (route.answers(i) == 0) continue;
      const int status = RouteCounters::kStatuses[i];
      to.Value(Number(route.answers(i)),
               {{"method", route.method()},
                {"route", route.path()},
                {"status", status == 0 ? "other" : std::to_string(status)}});
    }
  }
  to.Begin("http_request_seconds",
           "Time from a complete request to its response, including the wait of a long poll.",
           MetricType::Histogram);
  for (const RouteCounters& route : from.requests.routes()) {
    if (route.time().sum() == Duration::zero()) continue;
    to.Values(route.time(), {{"method", route.method()}, {"route", route.path()}});
  }
}

void AddVerification(const supervisor::Verifier& verifier, const model::Cluster& cluster,
                     Families& to) {
  to.Counter("verify_read_bytes_total", "Shard files that verification has read.",
             verifier.bytes_read());
  to.Gauge("shards_lost", "Shards whose files are gone from every owner.",
           static_cast<double>(supervisor::LostShards(cluster).size()));
  const std::optional<supervisor::VerificationBacklog> backlog = verifier.backlog();
  if (!backlog) return;
  using Fractional = std::chrono::duration<double>;
  to.Gauge("verify_backlog_shards", "Shards that wait for a comparison.",
           static_cast<double>(backlog->shards));
  to.Gauge("verify_backlog_bytes", "The size of all their copies.",
           static_cast<double>(backlog->bytes));
  if (const std::optional<Duration> left = backlog->time_left) {
    to.Gauge("verify_backlog_seconds", "How long their comparisons will take.",
             Fractional(*left).count());
  }
  to.Gauge("verify_longest_wait_seconds", "The longest wait for a comparison so far.",
           Fractional(backlog->longest_wait).count());
  to.Gauge("shards_at_rest", "Replicated shards that take no writes.",
           static_cast<double>(backlog->at_rest));
  to.Gauge("shards_at_rest_verified", "Those whose replicas are known to be equal.",
           static_cast<double>(backlog->verified_at_rest));
}

}  // namespace

std::string MetricsText(const MetricsSources& sources) {
  const auto view = sources.store.view();
  Families families;
  AddProcess(sources, families);
  AddRaft(sources, *view, families);
  AddDisk(sources.consensus, families);
  AddProposals(sources.store.measurements(), families);
  AddState(sources, *view, families);
  metrics::AddClusterMetrics(GatherCluster(sources.health), families);
  AddVerification(sources.verifier, *view->cluster, families);
  AddJobs(model::JobsOf(*view->cluster), sources.jobs, sources.now(), families);
  AddJobWork(sources.jobs.measurements(), families);
  AddRequests(sources, families);
  return families.Text();
}

}  // namespace almanac::server
