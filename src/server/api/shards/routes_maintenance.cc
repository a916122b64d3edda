// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// POST /maintenance: the steps that take a node out of service and back into it. A step does not
// wait for its obstacles to clear. It reports them, and the client repeats the request to the
// current leader.
#include <algorithm>
#include <chrono>
#include <iterator>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <boost/json.hpp>

#include "base/go/go_duration.h"
#include "base/go/go_time.h"
#include "base/numbers.h"
#include "model/maintenance.h"
#include "server/api/on_worker.h"
#include "server/api/routes.h"
#include "server/api/shards/job_parameters.h"
#include "server/census/census.h"
#include "server/health/cluster_status.h"
#include "server/maintenance/stop_check.h"
#include "server/membership/cluster_members.h"
#include "server/membership/leadership_transfer.h"
#include "server/shards/losses/return_watch.h"
#include "store/execute_and_wait.h"

namespace almanac::server::routes {
namespace {

constexpr Duration kMarkLifetimeByDefault = std::chrono::hours(1);
/// With default settings a data node discards queued points after a week.
constexpr Duration kMarkLifetimeMax = std::chrono::hours(7 * 24);

enum class MaintenanceAction : std::uint8_t {
  kStart,    ///< Marks the node if it may stop.
  kConfirm,  ///< Checks a marked node again, with its own queues, and moves leadership away.
  kEnd,      ///< Removes the mark, and checks that the node is back in service.
};

struct MaintenanceRequest {
  MaintenanceAction action = MaintenanceAction::kStart;
  NodeId node;
  std::string address;
  bool is_server = false;
  bool is_forced = false;
  bool is_dry_run = false;
  Duration lifetime = kMarkLifetimeByDefault;
};

/// Handles one request. It blocks, so run it on a worker thread.
class MaintenanceStep {
 public:
  MaintenanceStep(CallPtr call, MaintenanceRequest request)
      : call_(std::move(call)), context_(call_->context()), request_(std::move(request)) {}

  void Run() {
    const Status done =
        context_.store.CheckFeature(model::SetMaintenance::kLevel)
            .and_then([this] { return store::AwaitBarrier(context_.store, context_.clock); })
            .and_then([this] {
              return request_.action == MaintenanceAction::kEnd ? End() : StartOrConfirm();
            });
    if (!done) return FailJobRequest(call_, done.error());
    call_->Json(boost::json::serialize(ResponseJson()));
  }

 private:
  Status StartOrConfirm() {
    if (Status checked = request_.is_server ? CheckServer() : CheckDataNode(); !checked) {
      return checked;
    }
    const bool is_confirming = request_.action == MaintenanceAction::kConfirm;
    if (is_confirming && !marked_.contains(request_.node)) {
      return Fail(ErrorCode::kPrecondition,
                  request_.address + " is not in maintenance: its mark has expired or was removed");
    }
    if (request_.is_dry_run || IsBlocked()) return {};
    return is_confirming ? MoveLeadership() : Mark();
  }

  Status End() {
    ReadMarks();
    if (marked_.contains(request_.node) && !request_.is_dry_run) {
      if (Status ended = Propose(0); !ended) return ended;
    }
    if (request_.is_server) {
      ReadVoters();
      const auto voter = std::ranges::find(voters_, request_.node, &VoterFact::node);
      if (voter == voters_.end() || !voter->is_current) AddNotReady("it is down or behind");
      return {};
    }
    const auto census = ReadCensus();
    if (!census) return tl::unexpected(census.error());
    const DataNodeReport& node = *(*census)->Find(request_.node);
    const Readiness readiness = context_.data.losses.ReadinessOf(request_.address);
    // A draining node never gets clients again, and a dry run leaves the mark in place.
    const bool is_fit = readiness == Readiness::kOk || readiness == Readiness::kDraining ||
                        (request_.is_dry_run && readiness == Readiness::kMaintenance);
    if (node.state == DataNodeState::kDown) {
      AddNotReady("it is down");
    } else if (node.is_starting || node.is_catching_up) {
      AddNotReady("it is catching up");
    } else if (!is_fit) {
      AddNotReady("its readiness is \"" + std::string(Name(readiness)) + "\"");
    }
    return {};
  }

  void AddNotReady(const std::string& cause) {
    obstacles_.push_back({ObstacleKind::kNotReady, request_.address + " is not ready: " + cause});
  }

  /// Reads the statistics first and lists the shards afterwards, so that the listings include what
  /// a drained handoff queue has delivered.
  Census::ReportResult ReadCensus() {
    Census& census = context_.data.census;
    auto report = census.RefreshActivity(began_).and_then(
        [&census](const auto& /*earlier*/) { return census.Refresh(); });
    if (report && (*report)->Find(request_.node) == nullptr) {
      return Fail(ErrorCode::kUnavailable, request_.address + " has just been added or removed");
    }
    return report;
  }

  void ReadMarks() {
    cluster_ = context_.store.view()->cluster;
    const std::int64_t now = context_.clock.WallNow().unix_nanos;
    for (const auto& mark : model::MaintenanceOf(*cluster_).marks) {
      if (mark.until > now) marked_.insert(mark.node);
    }
  }

  /// A voter counts as current if it responds, and has every entry that was committed before the
  /// request to it.
  void ReadVoters() {
    HealthFacts facts = GatherHealth(context_.observed.health);
    const LogIndex committed = facts.raft ? facts.raft->commit : LogIndex();
    AskMembers(context_.observed.health, &facts);
    const auto replica = context_.store.consensus();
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
      voters_.push_back({node, member.http_address, is_current, marked_.contains(node)});
    }
  }

  Status CheckDataNode() {
    const auto census = ReadCensus();
    if (!census) return tl::unexpected(census.error());
    ReadMarks();
    obstacles_ = CheckDataNodeStop({**census, *cluster_, marked_, began_, context_.clock.WallNow()},
                                   request_.node);
    if (request_.action == MaintenanceAction::kConfirm) {
      std::ranges::move(CheckOwnQueues(**census, request_.node), std::back_inserter(obstacles_));
    }
    return {};
  }

  Status CheckServer() {
    ReadMarks();
    ReadVoters();
    // Confirm that this server still leads. If it had stepped down, all voters would appear down.
    if (Status leads = store::AwaitBarrier(context_.store, context_.clock); !leads) return leads;
    obstacles_ = CheckServerStop(voters_, request_.node);
    if (context_.member.configuration().is_joint() ||
        std::ranges::any_of(RemovalsOf(*cluster_), IsUnderWay)) {
      obstacles_.push_back({ObstacleKind::kJob, "a meta server is being added or removed"});
    }
    return {};
  }

  [[nodiscard]] bool IsAccepted(const StopObstacle& obstacle) const {
    return request_.is_forced && obstacle.is_outage();
  }
  [[nodiscard]] bool IsBlocked() const {
    return !std::ranges::all_of(obstacles_, [this](const auto& each) { return IsAccepted(each); });
  }

  Status Propose(std::int64_t until) {
    std::vector<NodeId> others(marked_.begin(), marked_.end());
    std::erase(others, request_.node);
    return store::ExecuteAndWait(context_.store, context_.clock,
                                 model::SetMaintenance{request_.node, until, std::move(others)},
                                 call_->origin())
        .map([](const store::Executed& /*executed*/) {});
  }

  /// The state machine rejects the mark if a node was marked after the check had read the marks.
  Status Mark() {
    Status marked = Propose(context_.clock.WallNow().unix_nanos + request_.lifetime.count());
    if (marked || marked.error().code != ErrorCode::kRejected) return marked;
    obstacles_.push_back({ObstacleKind::kConcurrent, marked.error().message});
    return {};
  }

  /// Transfers leadership if this server is the one to stop. Does nothing if no other voter can
  /// lead, which the operator has then accepted with -force.
  Status MoveLeadership() {
    const auto successor = std::ranges::find_if(voters_, &VoterFact::is_dependable);
    if (successor == voters_.end() || request_.address != context_.member.options().http_address) {
      return {};
    }
    const auto leader = TransferLeadership(
        {context_.member, context_.store, context_.membership.peers, context_.clock},
        successor->http_address);
    if (leader) return {};
    return Fail(ErrorCode::kUnavailable, "cannot move leadership: " + leader.error().message);
  }

  [[nodiscard]] boost::json::object ResponseJson() const {
    boost::json::array waits;
    boost::json::array outages;
    for (const StopObstacle& obstacle : obstacles_) {
      (IsAccepted(obstacle) ? outages : waits)
          .push_back(boost::json::object{{"code", std::string(Name(obstacle.kind))},
                                         {"text", obstacle.text},
                                         {"needs-force", obstacle.is_outage()},
                                         {"permanent", obstacle.is_permanent()}});
    }
    boost::json::object out{
        {"id", request_.node.value()},   {"type", request_.is_server ? "meta" : "data"},
        {"address", request_.address},   {"dry-run", request_.is_dry_run},
        {"obstacles", std::move(waits)}, {"outages", std::move(outages)}};
    const auto cluster = context_.store.view()->cluster;
    for (const auto& mark : model::MaintenanceOf(*cluster).marks) {
      if (mark.node == request_.node && mark.until > context_.clock.WallNow().unix_nanos) {
        out["until"] = FormatGoTime(WallTime{mark.until});
      }
    }
    return out;
  }

  const CallPtr call_;
  const ApiContext& context_;
  const MaintenanceRequest request_;
  const Instant began_ = context_.clock.Now();
  std::shared_ptr<const model::Cluster> cluster_;
  std::set<NodeId> marked_;  ///< In `cluster_`, without the marks that have expired.
  std::vector<VoterFact> voters_;
  StopObstacles obstacles_;
};

/// Finds a data node by its TCP address, a meta server by its HTTP address, or either by its id.
bool FindMaintainedNode(const model::Cluster& cluster, const std::string& name,
                        MaintenanceRequest* request) {
  const NodeId id(ParseUnsigned(name).value_or(0));
  for (const bool is_server : {false, true}) {
    for (const model::Node& node :
         is_server ? MetaNodesOf(cluster) : cluster.public_state().data_nodes->nodes) {
      const std::string& address = is_server ? node.http_address : node.tcp_address;
      if (name.empty() || (node.id != id && address != name)) continue;
      request->node = node.id;
      request->address = address;
      request->is_server = is_server;
      return true;
    }
  }
  return false;
}

}  // namespace

void ChangeMaintenance(const CallPtr& call) {
  JobParameters parameters(call);
  MaintenanceRequest request;
  const std::string action = call->Parameter("action");
  if (action == "confirm") {
    request.action = MaintenanceAction::kConfirm;
  } else if (action == "end") {
    request.action = MaintenanceAction::kEnd;
  } else if (action != "start") {
    parameters.Reject("'action' must be start, confirm or end");
  }
  if (!FindMaintainedNode(*call->context().store.view()->cluster, call->Parameter("node"),
                          &request)) {
    parameters.Reject(
        "'node' must be the TCP address of a data node, the HTTP address of a meta node, or the "
        "id of either; influxd-ctl show lists them");
  }
  if (parameters.Has("for")) {
    request.lifetime = ParseGoDuration(call->Parameter("for")).value_or(Duration());
    if (request.lifetime <= Duration() || request.lifetime > kMarkLifetimeMax) {
      parameters.Reject("'for' must be a positive duration of at most " +
                        FormatGoDuration(kMarkLifetimeMax));
    }
  }
  request.is_forced = parameters.Flag("force");
  request.is_dry_run = parameters.Flag("dry-run");
  if (!parameters.Accept()) return;
  OnDataWorker(call, [call, request] { MaintenanceStep(call, request).Run(); });
}

}  // namespace almanac::server::routes
