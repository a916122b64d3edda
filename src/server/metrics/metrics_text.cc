// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/metrics/metrics_text.h"

#include <algorithm>
#include <limits>
#include <sstream>
#include <string_view>
#include <utility>
#include <vector>

#include <prometheus/metric_family.h>
#include <prometheus/text_serializer.h>

#include "base/log_queue.h"
#include "base/text/valid_utf8.h"
#include "model/events/event.h"
#include "model/restores.h"
#include "model/shard_jobs.h"
#include "server/census/census.h"
#include "server/census/lost_shards.h"
#include "server/membership/cluster_members.h"
#include "server/placement/capacity.h"
#include "server/shards/job_driver.h"
#include "server/shards/verify/verifier.h"
#include "server/watch/deltas.h"

namespace almanac::server {
namespace {

using Labels = std::vector<prometheus::ClientMetric::Label>;
using prometheus::MetricType;

double Seconds(Duration duration) { return std::chrono::duration<double>(duration).count(); }

double Number(std::uint64_t value) { return static_cast<double>(value); }

std::uint64_t Lag(LogIndex ahead, LogIndex behind) {
  return ahead.value() - std::min(ahead.value(), behind.value());
}

/// Prometheus rejects a whole scrape for one invalid byte. Escapes keep different values apart.
Labels WithValidText(Labels labels) {
  for (auto& label : labels) {
    if (ValidUtf8Bytes(label.value) < label.value.size())
      label.value = model::EventText(label.value);
  }
  return labels;
}

/// Families in the order in which they are begun; a value belongs to the one begun last.
class Families {
 public:
  void Begin(std::string_view name, std::string_view help, MetricType type) {
    prometheus::MetricFamily& family = families_.emplace_back();
    family.name = "almanac_" + std::string(name);
    family.help = help;
    family.type = type;
  }
  void Value(double value, Labels labels = {}) {
    prometheus::MetricFamily& family = families_.back();
    prometheus::ClientMetric& metric = family.metric.emplace_back();
    metric.label = WithValidText(std::move(labels));
    (family.type == MetricType::Counter ? metric.counter.value : metric.gauge.value) = value;
  }
  void Values(const DurationHistogram& histogram, Labels labels = {}) {
    prometheus::ClientMetric& metric = families_.back().metric.emplace_back();
    metric.label = WithValidText(std::move(labels));
    std::uint64_t seen = 0;
    const auto counts = histogram.counts();
    for (std::size_t i = 0; i < counts.size(); ++i) {
      seen += counts[i];
      const double bound = i < DurationHistogram::kBounds.size()
                               ? Seconds(DurationHistogram::kBounds[i])
                               : std::numeric_limits<double>::infinity();
      metric.histogram.bucket.push_back({seen, bound});
    }
    metric.histogram.sample_count = seen;
    metric.histogram.sample_sum = Seconds(histogram.sum());
  }
  void Counter(std::string_view name, std::string_view help, std::uint64_t value) {
    Begin(name, help, MetricType::Counter);
    Value(Number(value));
  }
  void Gauge(std::string_view name, std::string_view help, double value) {
    Begin(name, help, MetricType::Gauge);
    Value(value);
  }
  void Histogram(std::string_view name, std::string_view help, const DurationHistogram& values) {
    Begin(name, help, MetricType::Histogram);
    Values(values);
  }
  [[nodiscard]] std::string Text() const {
    std::ostringstream out;
    prometheus::TextSerializer().Serialize(out, families_);
    return out.str();
  }

 private:
  std::vector<prometheus::MetricFamily> families_;
};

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
      static_cast<double>(model::RestoresOf(cluster).last_complete_backup) / 1e9);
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

void AddCensus(const CensusReport& report, Families& to) {
  const ShardTally& tally = *report.shards;
  to.Begin("shards", "Shards by health, without _internal.", MetricType::Gauge);
  to.Value(Number(tally.total - tally.under_replicated - tally.unavailable - tally.ownerless),
           {{"health", "healthy"}});
  to.Value(Number(tally.under_replicated), {{"health", "under-replicated"}});
  to.Value(Number(tally.unavailable), {{"health", "unavailable"}});
  to.Value(Number(tally.ownerless), {{"health", "ownerless"}});
  to.Gauge("shards_replicated", "Shards with several owners.", Number(tally.replicated));
  to.Begin("shards_compared", "Replicated shards by the result of verification.",
           MetricType::Gauge);
  to.Value(Number(tally.verified), {{"result", "verified"}});
  to.Value(Number(tally.incomplete), {{"result", "incomplete"}});
  to.Value(Number(tally.conflicting), {{"result", "conflict"}});
  to.Value(Number(tally.incomparable), {{"result", "incomparable"}});
}

/// `value_of` gives nothing for a node whose value is unknown.
template <typename ValueOf>
void AddByNode(const CensusReport& report, std::string_view name, std::string_view help,
               const ValueOf& value_of, Families& to) {
  bool has_begun = false;
  for (const DataNodeReport& node : report.nodes) {
    const std::optional<double> value = value_of(node);
    if (!value) continue;
    if (!std::exchange(has_begun, true)) to.Begin(name, help, MetricType::Gauge);
    to.Value(*value,
             {{"id", std::to_string(node.node.id.value())}, {"address", node.node.tcp_address}});
  }
}

void AddDataNodes(const CensusReport& report, Instant now, Families& to) {
  const auto by_node = [&](std::string_view name, std::string_view help, const auto& value_of) {
    AddByNode(report, name, help, value_of, to);
  };
  by_node("data_node_up", "1 unless the data node is down.", [](const DataNodeReport& each) {
    return each.state == DataNodeState::kDown ? 0.0 : 1.0;
  });
  by_node("data_node_hung", "1 if the data node responds to pings, but its storage hangs.",
          [](const DataNodeReport& each) { return each.is_hung ? 1.0 : 0.0; });
  by_node("data_node_shards", "Shards that the data node owns, without _internal.",
          [](const DataNodeReport& each) { return Number(each.shard_count); });
  by_node("data_node_bytes", "Size of the shards that the data node listed last.",
          [](const DataNodeReport& each) { return Number(each.bytes()); });
  by_node("data_node_capacity_bytes", "The data node's label `capacity`.",
          [&](const DataNodeReport& each) {
            const auto capacity = placement::CapacityOf(*report.cluster, each.node.id);
            return capacity ? std::optional(Number(*capacity)) : std::nullopt;
          });
  by_node("data_node_listing_age_seconds", "Age of the data node's last listing of its shards.",
          [&](const DataNodeReport& each) {
            return each.listing ? std::optional(Seconds(now - each.listing->asked_at))
                                : std::nullopt;
          });
  if (!report.is_current) return;
  by_node("data_node_stray_copies", "Copies on the data node that only an operator can clear.",
          [](const DataNodeReport& each) {
            return static_cast<double>(std::ranges::count_if(each.unowned, &UnownedCopy::is_stray));
          });
}

void AddWorkload(const CensusReport& report, Instant now, Families& to) {
  const auto amount = [&](std::string_view name, std::string_view help, auto member) {
    const auto value_of = [&](const DataNodeReport& each) {
      return each.has_workload() ? std::optional(Number(each.activity->workload.*member))
                                 : std::nullopt;
    };
    AddByNode(report, name, help, value_of, to);
  };
  const auto rate = [&](std::string_view name, std::string_view help, auto member) {
    const auto value_of = [&](const DataNodeReport& each) -> std::optional<double> {
      if (!each.has_workload()) return std::nullopt;
      const std::optional<WorkloadRates>& rates = each.activity->workload.rates;
      return rates ? std::optional((*rates).*member) : std::nullopt;
    };
    AddByNode(report, name, help, value_of, to);
  };
  rate("data_node_points_per_second", "Points that the data node stores, without _internal.",
       &WorkloadRates::points);
  rate("data_node_failed_writes_per_second", "Writes that fail by the data node's fault.",
       &WorkloadRates::failed_writes);
  rate("data_node_queries_per_second", "Queries that the data node finishes.",
       &WorkloadRates::queries);
  rate("data_node_query_seconds", "Mean duration of those queries.", &WorkloadRates::query_seconds);
  amount("data_node_series", "Series on the data node, without _internal.", &Workload::series);
  amount("data_node_handoff_bytes", "Size of the data node's handoff queues that hold points.",
         &Workload::handoff_bytes);
  amount("data_node_handoff_queues", "Number of those queues.", &Workload::handoff_queues);
  const auto age = [&](const DataNodeReport& each) {
    return each.activity ? std::optional(Seconds(now - each.activity->asked_at)) : std::nullopt;
  };
  AddByNode(report, "data_node_statistics_age_seconds", "Age of the data node's last statistics.",
            age, to);
}

/// Bounds the series of each metric by database.
constexpr std::size_t kDatabasesWithMetricsMax = 100;

/// `values` are by database. Only the greatest are reported.
void AddByDatabase(std::string_view name, std::string_view help,
                   std::vector<std::pair<std::uint64_t, std::string_view>> values, Families& to) {
  if (values.empty()) return;
  const std::size_t count = std::min(values.size(), kDatabasesWithMetricsMax);
  std::ranges::partial_sort(values, values.begin() + static_cast<std::ptrdiff_t>(count),
                            std::greater());
  values.resize(count);
  to.Begin(name, help, MetricType::Gauge);
  for (const auto& [value, database] : values)
    to.Value(Number(value), {{"database", std::string(database)}});
}

void AddDatabases(const ClusterFacts& facts, Families& to) {
  const CensusReport& report = *facts.health.census;
  auto counted = facts.watches_activity ? SeriesOfDatabases(report) : std::nullopt;
  std::vector<std::pair<std::uint64_t, std::string_view>> bytes;
  std::vector<std::pair<std::uint64_t, std::string_view>> series;
  for (const DatabaseSize& size : report.shards->databases) {
    const std::string& name = size.total.name;
    if (name == kMonitorDatabaseName) continue;
    bytes.emplace_back(size.total.all_bytes, name);
    if (counted) series.emplace_back((*counted)[name], name);
  }
  AddByDatabase("database_bytes", "Size of all replicas of the 100 largest databases.",
                std::move(bytes), to);
  AddByDatabase("database_series", "Series on the node with the most, for the top 100 databases.",
                std::move(series), to);
}

/// A follower leaves the verdict to its leader.
void AddVerdict(const ClusterFacts& facts, Families& to) {
  const std::optional<consensus::MemberStatus>& raft = facts.health.raft;
  if (!raft || (raft->leadership.leader != RaftId() && raft->leadership.leader != raft->self))
    return;
  const ClusterStatus status = AssessCluster(facts);
  to.Gauge("cluster_verdict", "The verdict of influxd-ctl status: 0 ok, 1 warning, 2 critical.",
           static_cast<double>(status.verdict));
  if (status.reasons.empty()) return;
  std::map<std::string, Severity> by_code;
  for (const HealthReason& reason : status.reasons)
    by_code.emplace(reason.code, SeverityOf(reason));
  to.Begin("cluster_reason", "The reasons for the verdict: 1 warning, 2 critical.",
           MetricType::Gauge);
  for (const auto& [code, severity] : by_code) {
    to.Value(static_cast<double>(severity), {{"code", code}});
  }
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

void AddJobs(const model::ShardJobs& jobs, WallTime now, Families& to) {
  using enum model::JobState;
  to.Begin("jobs", "Shard jobs, active or in the history, by state.", MetricType::Gauge);
  for (const auto state : {kRunning, kPaused, kCancelling, kDone, kFailed, kCancelled}) {
    const auto count = std::ranges::count(jobs.jobs, state, [](auto& job) { return job->state; });
    to.Value(static_cast<double>(count), {{"state", std::string(model::Name(state))}});
  }
  std::int64_t oldest = now.unix_nanos;
  for (const auto& job : jobs.jobs) {
    if (job->state == kRunning || job->state == kCancelling) {
      oldest = std::min(oldest, job->advanced_at);
    }
  }
  to.Gauge("job_stalled_seconds", "The longest time since a running job last took a step.",
           Seconds(Duration(now.unix_nanos - oldest)));
}

void AddJobWork(JobMeasurements work, Families& to) {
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
          [](const JobMeasurements::Step& step) { return Number(step.completed); });
  by_step("job_step_seconds_total", "Duration of the completed steps, waits included.",
          [](const JobMeasurements::Step& step) { return Seconds(step.time); });
  by_step("job_retries_total", "Attempts after which a task had to wait and retry.",
          [](const JobMeasurements::Step& step) { return Number(step.retries); });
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

void AddVerification(const Verifier& verifier, const model::Cluster& cluster, Families& to) {
  to.Counter("verify_read_bytes_total", "Shard files that verification has read.",
             verifier.bytes_read());
  to.Gauge("shards_lost", "Shards whose files are gone from every owner.",
           static_cast<double>(LostShards(cluster).size()));
  const std::optional<VerificationBacklog> backlog = verifier.backlog();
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
  const ClusterFacts facts = GatherCluster(sources.health);
  AddCensus(*facts.health.census, families);
  AddDataNodes(*facts.health.census, facts.instant, families);
  if (facts.watches_activity) AddWorkload(*facts.health.census, facts.instant, families);
  AddDatabases(facts, families);
  AddVerdict(facts, families);
  AddVerification(sources.verifier, *view->cluster, families);
  AddJobs(model::JobsOf(*view->cluster), sources.now(), families);
  AddJobWork(sources.jobs.measurements(), families);
  AddRequests(sources, families);
  return families.Text();
}

}  // namespace almanac::server
