// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/maintenance/maintenance_step.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "model/conditions/maintenance.h"
#include "model/jobs/backup_comparison.h"
#include "server/maintenance/querier_wait.h"
#include "server/membership/cluster_members.h"
#include "server/membership/leadership_transfer.h"
#include "store/execute_and_wait.h"
#include "supervisor/census/census.h"
#include "supervisor/fitness/live_readiness.h"
#include "supervisor/fitness/standing.h"

namespace almanac::server {
namespace {

class MaintenanceStep {
 public:
  MaintenanceStep(const MaintenanceEnvironment& env, const MaintenanceRequest& request)
      : env_(env), clock_(env.health.clock), request_(request) {}

  Result<MaintenanceOutcome> Run() && {
    const Status done = store::AwaitBarrier(env_.store, clock_).and_then([this] {
      return request_.action == MaintenanceAction::kEnd ? End() : StartOrConfirm();
    });
    if (!done) return std::unexpected(done.error());
    ReadMetadata();
    if (census_) WarnOfLastingFaults();
    for (const auto& mark : model::MaintenanceOf(*cluster_).marks) {
      if (mark.node == request_.node && IsMarked(mark.node)) outcome_.until = WallTime{mark.until};
    }
    return std::move(outcome_);
  }

 private:
  /// No wait ends these faults, so they are no obstacle.
  void WarnOfLastingFaults() {
    using enum supervisor::fitness::Condition;
    const supervisor::fitness::Judge judge(
        supervisor::fitness::Evidence{*census_, *cluster_, now_});
    const bool is_end = request_.action == MaintenanceAction::kEnd;
    for (const supervisor::DataNodeReport& node : census_->nodes) {
      const std::string why =
          WhyUnfit(judge.OfNode(node.node.id).Among({kDamaged, kWrongClock}),
                   supervisor::fitness::Purpose::kClients, node.node.tcp_address);
      if (why.empty() || is_end != (node.node.id == request_.node)) continue;
      outcome_.warnings.push_back(
          why + (is_end ? "; until then, it gets no clients if other nodes can take them"
                        : "; otherwise it may get clients during this maintenance"));
    }
  }

  Status StartOrConfirm() {
    AwaitQuerier(env_, request_, &outcome_);
    if (Status checked = request_.is_server ? CheckServer() : CheckDataNode(); !checked) {
      return checked;
    }
    const bool is_confirming = request_.action == MaintenanceAction::kConfirm;
    if (is_confirming && !IsMarked(request_.node)) {
      return Fail(ErrorCode::kPrecondition,
                  request_.address + " is not in maintenance: its mark has expired or was removed");
    }
    if (request_.is_dry_run || !outcome_.obstacles.empty()) return {};
    if (is_confirming && !request_.is_server) {
      CancelBackupComparisons();
      RenewMarker();
      WarnOfFullDisk();
    }
    return is_confirming ? MoveLeadership() : Mark();
  }

  /// Such a job is no obstacle, because its backup can save every replica instead. A failure is
  /// ignored: the job has ended meanwhile, or it waits for the node's return.
  void CancelBackupComparisons() {
    for (const model::Ref<model::ShardJob>& job : model::JobsOf(*cluster_).jobs) {
      if (!model::IsBackupComparison(*job) || job->state == model::JobState::kCancelling ||
          !JobNeedsNode(*cluster_, *job, request_.node)) {
        continue;
      }
      static_cast<void>(store::ExecuteAndWait(
          env_.store, clock_, model::SetJobState{job->id, model::JobState::kCancelling},
          request_.origin));
    }
  }

  /// Afterwards, a rollback to any earlier snapshot of the node's disk shows as an old disk.
  void RenewMarker() {
    const supervisor::fitness::Judge judge(
        supervisor::fitness::Evidence{*census_, *cluster_, now_});
    const auto bar =
        FindBarringCondition(judge.OfNode(request_.node), supervisor::fitness::Purpose::kMarker);
    const Status renewed = bar ? Fail(ErrorCode::kUnavailable, Describe(*bar, "it"))
                               : env_.renew_marker(request_.node);
    if (renewed) return;
    outcome_.warnings.push_back("cannot renew the marker on the disk of " + request_.address +
                                ", so a rollback to a snapshot from its present run would go "
                                "unnoticed: " +
                                renewed.error().message);
  }

  /// This is no obstacle: the node needs the restart, and does not show whether it has space again.
  void WarnOfFullDisk() {
    using enum supervisor::fitness::Condition;
    const supervisor::fitness::Judge judge(
        supervisor::fitness::Evidence{*census_, *cluster_, now_});
    if (!judge.OfNode(request_.node).HasAny({kWritesFailing, kFull})) return;
    outcome_.warnings.push_back(
        "if the disk of " + request_.address +
        " is full, free space before you start it again; otherwise its "
        "shards can fail to open, and queries on other nodes miss their points");
  }

  Status End() {
    if (!request_.keeps_mark) return Unmark().and_then([this] { return CheckReturn(); });
    return CheckReturn().and_then([this] { return is_on_its_way_ ? Status() : Unmark(); });
  }

  Status Unmark() {
    ReadMetadata();
    return IsMarked(request_.node) && !request_.is_dry_run ? Propose(0) : Status();
  }

  void CheckServerReturn() {
    ReadVoters();
    const auto voter = std::ranges::find(voters_, request_.node, &VoterFact::node);
    is_on_its_way_ = voter == voters_.end() || !voter->is_current;
    if (is_on_its_way_) return AddNotReady("it is down or behind");
    // Raft can catch up before the announcement arrives. Without the mark, the status would warn.
    is_on_its_way_ =
        request_.keeps_mark && IsMarked(request_.node) &&
        std::ranges::contains(GatherHealth(env_.health).silent_nodes, request_.address);
    if (is_on_its_way_) AddNotReady("the leader has not received its announcement yet");
  }

  Status CheckReturn() {
    ReadMetadata();
    if (request_.is_server) {
      CheckServerReturn();
      return {};
    }
    if (Status read = ReadCensus(supervisor::Urgency::kSparing); !read) return read;
    using enum supervisor::fitness::Condition;
    const supervisor::fitness::Judge judge(
        supervisor::fitness::Evidence{*census_, *cluster_, now_});
    supervisor::fitness::Conditions conditions = judge.OfNode(request_.node);
    if (supervisor::fitness::CountsAsStarting(env_.census, {*census_, *cluster_, now_},
                                              request_.node))
      conditions.Set(kStarting);
    // Failing writes take no node out of service if most nodes have them.
    if (ReadinessOf(judge, request_.node).kind == supervisor::fitness::Readiness::Kind::kOk) {
      conditions.Set(kWritesFailing, false);
    }
    auto bar = FindBarringCondition(conditions, supervisor::fitness::Purpose::kService);
    if (!bar && conditions.Has(kOverdue)) bar = kOverdue;
    // A starting node opens its HTTP port last.
    if (!bar && request_.keeps_mark && IsMarked(request_.node) && conditions.Has(kQueuesUnknown) &&
        census_->Find(request_.node)->activity) {
      bar = kQueuesUnknown;
    }
    if (!bar) return {};
    // Any other condition is a fault that the mark must not hide, and a mark would block a refill.
    is_on_its_way_ =
        supervisor::fitness::Conditions{kDown, kStarting, kCatchingUp, kQueuesUnknown}.Has(*bar);
    AddNotReady(
        Describe(*bar, "it") + (is_on_its_way_ ? "" : "; " + Remedy(*bar, request_.address, {})),
        /*is_permanent=*/bar == kDetached && request_.keeps_mark);
    return {};
  }

  void AddNotReady(const std::string& cause, bool is_permanent = false) {
    Add({{ObstacleKind::kNotReady, request_.address + " is not ready: " + cause, is_permanent}});
  }

  void Add(StopObstacles found) {
    for (StopObstacle& obstacle : found) {
      const bool is_accepted = request_.is_forced && obstacle.is_outage();
      (is_accepted ? outcome_.outages : outcome_.obstacles).push_back(std::move(obstacle));
    }
  }

  /// Reads the statistics first and lists the shards afterwards, so that the listings include what
  /// a drained handoff queue has delivered. The metadata comes last.
  Status ReadCensus(supervisor::Urgency urgency) {
    auto report =
        env_.census.RefreshActivity(began_, urgency).and_then([this](const auto& /*earlier*/) {
          return env_.census.Refresh();
        });
    if (!report) return std::unexpected(report.error());
    census_ = std::move(*report);
    ReadMetadata();
    if (census_->Find(request_.node) != nullptr) return {};
    return Fail(ErrorCode::kUnavailable, request_.address + " has just been added or removed");
  }

  void ReadMetadata() {
    cluster_ = env_.store.view()->cluster;
    now_ = clock_.WallNow();
  }

  [[nodiscard]] bool IsMarked(NodeId node) const {
    return model::IsInMaintenance(*cluster_, node, now_);
  }

  /// A voter counts as current if it responds, and has every entry that was committed before the
  /// request to it.
  void ReadVoters() {
    HealthFacts facts = GatherHealth(env_.health);
    const LogIndex committed = facts.raft ? facts.raft->commit : LogIndex();
    AskMembers(env_.health, &facts);
    const auto replica = env_.store.consensus();
    const consensus::MemberStatus raft = replica ? replica->status() : consensus::MemberStatus();
    for (const model::Member& member : MembersOf(*cluster_)) {
      if (!raft.configuration.HasVoter(member.raft_id)) continue;
      const auto asked = std::ranges::find(facts.members, member.raft_id, &MemberFact::id);
      const auto peer = std::ranges::find(raft.peers, member.raft_id, &consensus::PeerProgress::id);
      const bool is_current =
          member.raft_id == raft.self ||
          (asked != facts.members.end() && asked->is_up.value_or(false) &&
           peer != raft.peers.end() && peer->is_active && peer->matched >= committed);
      const NodeId node = MetaNodeIdOf(*cluster_, member);
      voters_.push_back({node, member.http_address, is_current,
                         IsMarked(node) ? supervisor::fitness::DescribeMaintenance(
                                              *cluster_, node, member.http_address)
                                        : ""});
    }
  }

  /// The client repeats the step while it has obstacles. So only a step that would otherwise
  /// succeed reads the statistics of a node during the pause that follows its last read.
  Status CheckDataNode() {
    if (Status read = ReadCensus(supervisor::Urgency::kSparing); !read) return read;
    const bool has_old_statistics =
        std::ranges::any_of(census_->nodes, [&](const supervisor::DataNodeReport& node) {
          return node.has_workload() && node.activity->asked_at < began_;
        });
    if (has_old_statistics) {
      AddObstaclesAsOf(std::nullopt);
      if (!outcome_.obstacles.empty()) return {};
      outcome_.outages.clear();
      if (Status read = ReadCensus(supervisor::Urgency::kAtOnce); !read) return read;
    }
    AddObstaclesAsOf(began_);
    return {};
  }

  void AddObstaclesAsOf(std::optional<Instant> since) {
    const supervisor::fitness::Judge judge(
        supervisor::fitness::Evidence{*census_, *cluster_, now_, since});
    Add(CheckDataNodeStop(judge, request_.node));
    if (request_.action != MaintenanceAction::kConfirm) return;
    Add(CheckOwnQueues(judge, request_.node));
    outcome_.removable_queues = CountRemovableQueues(*census_->Find(request_.node));
  }

  Status CheckServer() {
    ReadMetadata();
    ReadVoters();
    // Confirm that this server still leads. If it had stepped down, all voters would appear down.
    if (Status leads = store::AwaitBarrier(env_.store, clock_); !leads) return leads;
    Add(CheckServerStop(voters_, request_.node));
    if (env_.health.member.configuration().is_joint() ||
        std::ranges::any_of(RemovalsOf(*cluster_), IsUnderWay)) {
      Add({{ObstacleKind::kJob, "a meta server is being added or removed"}});
    }
    return {};
  }

  Status Propose(std::int64_t until) {
    model::SetMaintenance command{request_.node, until};
    for (const auto& mark : model::MaintenanceOf(*cluster_).marks) {
      if (mark.node != request_.node && IsMarked(mark.node)) command.others.push_back(mark.node);
    }
    return store::ExecuteAndWait(env_.store, clock_, command, request_.origin)
        .transform([](const store::Executed& /*executed*/) {});
  }

  /// The state machine rejects the mark if a node was marked after the check had read the marks.
  Status Mark() {
    Status marked = Propose(clock_.WallNow().unix_nanos + request_.lifetime.count());
    if (marked || marked.error().code != ErrorCode::kRejected) return marked;
    Add({{ObstacleKind::kConcurrent, marked.error().message}});
    return {};
  }

  /// Transfers leadership if this server is the one to stop. Does nothing if no other voter can
  /// lead, which the operator has then accepted with -force.
  Status MoveLeadership() {
    const Member& member = env_.health.member;
    std::ranges::stable_partition(voters_, [this](const VoterFact& voter) {
      return !IsTieBreaker(env_.store, voter.http_address);
    });
    const auto successor = std::ranges::find_if(voters_, &VoterFact::is_dependable);
    if (successor == voters_.end() || request_.address != member.options().http_address) return {};
    const auto leader = TransferLeadership({member, env_.store, env_.health.peers, clock_},
                                           successor->http_address);
    if (leader) return {};
    return Fail(ErrorCode::kUnavailable, "cannot move leadership: " + leader.error().message);
  }

  const MaintenanceEnvironment& env_;
  const Clock& clock_;
  const MaintenanceRequest& request_;
  const Instant began_ = clock_.Now();
  std::shared_ptr<const supervisor::CensusReport> census_;
  std::shared_ptr<const model::Cluster> cluster_;
  WallTime now_;  ///< When `cluster_` was read.
  std::vector<VoterFact> voters_;
  bool is_on_its_way_ = false;  ///< The node is not ready, but only as in every reboot.
  MaintenanceOutcome outcome_;
};

}  // namespace

Result<MaintenanceOutcome> RunMaintenanceStep(const MaintenanceEnvironment& env,
                                              const MaintenanceRequest& request) {
  return MaintenanceStep(env, request).Run();
}

}  // namespace almanac::server
