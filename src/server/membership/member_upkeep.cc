// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// What a member does by itself from time to time: keep node.json true, and tell the group where it
// listens now.
#include <algorithm>
#include <utility>

#include "base/log.h"
#include "server/membership/cluster_members.h"
#include "server/membership/member.h"
#include "server/membership/peer/asking.h"

namespace almanac::server {
namespace {

constexpr std::chrono::seconds kReportInterval{1};
constexpr std::chrono::seconds kWipeInterval{5};
constexpr std::chrono::seconds kQuestionTimeout{3};
constexpr std::chrono::milliseconds kQuestionInterval{100};
/// The leader tries the addresses first, and whoever is asked before it may hang.
constexpr std::chrono::seconds kReportTimeout{10};
/// Somebody has to change the configuration of this node, or of another one, first.
constexpr std::chrono::seconds kReportAfterRefusal{10};
constexpr std::chrono::seconds kComplaintInterval{60};
/// Without a leader for this long a member tells the others where it is, moved or not: its own
/// record may not have reached its snapshot yet.
constexpr std::chrono::seconds kLeaderlessBeforeReport{3};

}  // namespace

void Member::Tick() {
  RunAfterListening();
  const Instant now = clock_.Now();
  const NodeIdentity wanted = WantedIdentity();
  const auto consensus = store_.consensus();
  const auto status = consensus == nullptr ? consensus::MemberStatus() : consensus->status();
  const bool needs_report = NeedsReport(now);
  const bool has_leader = roster_.CanAnswerLeader();
  std::unique_lock lock(mutex_);
  if (has_leader) leader_seen_ = now;
  const bool refreshes = refresh_.Begin(!(wanted == identity_), now);
  const bool reports = report_.Begin(needs_report, now);
  const bool asks = question_.Begin(catch_up_.IsCurious(status), now);
  const bool wipes = wipe_.Begin(is_wipe_due_ && identity_.state == NodeState::kRemoved, now);
  const ReplicaIdentity former{identity_.group, identity_.raft_id};
  const Instant began = catch_up_.began();
  lock.unlock();
  if (refreshes) Run(refresh_, [this] { RefreshIdentity(); });
  if (reports) Run(report_, [this] { ReportAddresses(); });
  if (asks) Run(question_, [this, began] { AskHowFar(began); });
  if (wipes) Run(wipe_, [this, former] { RetryWipe(former); });
}

void Member::Run(Errand& errand, std::function<void()> work) {
  if (pool_.Submit(std::move(work))) return;
  const std::lock_guard lock(mutex_);
  errand.End();
}

void Member::AskHowFar(Instant began) {
  const std::string leader = LeaderAddress().http;
  const Result<MetaIndex> index =
      leader.empty() ? Fail(ErrorCode::kUnavailable, "no leader is known")
                     : peers_.BarrierIndex(leader, clock_.Now() + kQuestionTimeout);
  const std::lock_guard lock(mutex_);
  question_.EndUntil(clock_.Now() + kQuestionInterval);
  if (index && catch_up_.began() == began) catch_up_.Hear(*index);
}

void Member::RetryWipe(const ReplicaIdentity& who) {
  if (const Status wiped = Retire(who); !wiped)
    log::Failure("Cannot delete the Raft state of this removed node",
                 {{"error", wiped.error().message}});
  const std::lock_guard lock(mutex_);
  wipe_.EndUntil(clock_.Now() + kWipeInterval);
}

NodeIdentity Member::WantedIdentity() const {
  const auto view = store_.view();
  const consensus::Configuration configuration = this->configuration();
  const bool has_place = HasPlace(identity().raft_id);
  const std::lock_guard lock(mutex_);
  NodeIdentity wanted = identity_;
  if (wanted.state == NodeState::kNew || wanted.state == NodeState::kRemoved) return wanted;
  if (wanted.state == NodeState::kJoining && configuration.HasVoter(wanted.raft_id)) {
    wanted.state = NodeState::kMember;
  }
  wanted.http = options_.http_address;
  wanted.raft = options_.raft_address;
  // A server that is being re-admitted finds its meta node listed before it votes.
  if (!has_place) return wanted;
  for (const auto& node : MetaNodesOf(*view->cluster)) {
    if (node.http_address == options_.http_address && node.tcp_address == options_.raft_address)
      wanted.node_id = node.id;
  }
  return wanted;
}

void Member::RefreshIdentity() {
  {
    const std::lock_guard lifecycle(lifecycle_);
    // Computed again under the lock: a Reset may have come in between.
    const Status saved = SaveLocked(WantedIdentity());
    const std::string failure = saved ? std::string() : saved.error().message;
    // Once a reason: it is tried at each tick, and a full disk may be that of the log as well.
    if (!saved && failure != refresh_failure_) {
      log::Failure("Cannot update node.json", {{"error", failure}});
    }
    refresh_failure_ = failure;
  }
  const std::lock_guard lock(mutex_);
  refresh_.End();
}

bool Member::NeedsReport(Instant now) const {
  const auto view = store_.view();
  const bool has_leader = roster_.CanAnswerLeader();
  const Term term = leadership().term;
  const RaftId leader = roster_.Leader().id;
  const std::lock_guard lock(mutex_);
  if (identity_.state != NodeState::kMember && identity_.state != NodeState::kJoining) return false;
  const RaftId self = identity_.raft_id;
  const auto& members = MembersOf(*view->cluster);
  const auto record =
      std::ranges::find_if(members, [&](const auto& member) { return member.raft_id == self; });
  const bool moved = record != members.end() && (record->http_address != options_.http_address ||
                                                 record->raft_address != options_.raft_address);
  const bool leaderless =
      !has_leader && now - std::max(leader_seen_, replica_since_) >= kLeaderlessBeforeReport;
  // Others may have moved while this one was away, and what is on record here be as old: who leads
  // would get no answer. It may be the same one as before, elsewhere.
  // A record that was applied since the report replaces the answer, but may be older than it: a
  // restarted member replays its log.
  const bool is_contradicted = view->cluster->private_state().members != reported_.records &&
                               AddressOf(*view->cluster, leader).raft != reported_.leader_address;
  const bool is_new =
      leader != RaftId() && leader != self && (term != reported_.term || is_contradicted);
  return moved || leaderless || (has_leader && is_new);
}

void Member::ReportAddresses() {
  const NodeIdentity self = identity();
  const consensus::Leadership asked = leadership();
  const MemberAddress address{self.raft_id, options_.http_address, options_.raft_address};
  // The leader reports to itself as the others do: its addresses are tried as well as theirs.
  std::vector<std::string> addresses = {address.http};
  if (!leadership().is_serving) {
    addresses = WhomToAsk(roster_.KnownMembers(), address.http, LeaderAddress().http,
                          report_turn_.fetch_add(1));
    AddOthers(addresses, options_.join, address.http);
  }
  const auto before = store_.view();
  Reported reported{asked.term, before->cluster->private_state().members, ""};
  Status told = Fail(ErrorCode::kUnavailable, "no other member is known");
  AskInTurn(clock_, clock_.Now() + kReportTimeout, addresses,
            [&](const std::string& whom, Deadline until) {
              const auto members =
                  peers_.Readdress(whom, ReaddressRequest{self.group, address}, until);
              told = members ? Status{} : Status(std::unexpected(members.error()));
              if (!told) return told.error().code == ErrorCode::kExists;
              // It knows no more than this node, which may have heard of a move since.
              if (leadership().is_serving) return true;
              for (const MemberAddress& other : *members) {
                if (other.id == asked.leader) reported.leader_address = other.raft;
                // A record that has come here meanwhile may be newer than that answer.
                const bool is_news = AddressOf(*before->cluster, other.id).raft ==
                                     AddressOf(*store_.view()->cluster, other.id).raft;
                if (other.id != self.raft_id && is_news) HearAddress(other);
              }
              return true;
            });
  const MemberAddress recorded = AddressOf(*before->cluster, self.raft_id);
  // A learner that has no state yet has no record to compare with.
  const bool has_moved =
      !recorded.http.empty() && (recorded.http != address.http || recorded.raft != address.raft);
  FinishReport(told, std::move(reported), has_moved);
}

void Member::FinishReport(const Status& told, Reported reported, bool has_moved) {
  const bool is_refused = !told && told.error().code == ErrorCode::kExists;
  const std::string problem = told ? "" : told.error().message;
  const Instant now = clock_.Now();
  bool is_news = false;
  {
    const std::lock_guard lock(mutex_);
    report_.EndUntil(now + (is_refused ? kReportAfterRefusal : kReportInterval));
    if (told || is_refused) reported_ = std::move(reported);
    // Another one is asked each time, and named in what went wrong.
    is_news = told || problem.empty() != report_problem_.empty() || now >= next_complaint_;
    report_problem_ = problem;
    if (is_news) next_complaint_ = now + kComplaintInterval;
  }
  if (!is_news) return;
  const log::Field http{"http", options_.http_address};
  const log::Field raft{"raft", options_.raft_address};
  if (told && !has_moved) {
    log::Debug("Confirmed this node's addresses to the cluster", {http, raft});
  } else if (told) {
    log::Info("Reported this node's new addresses to the cluster", {http, raft});
  } else if (is_refused) {
    log::Failure("The cluster refused this node's new addresses and keeps the old ones",
                 {http, raft, {"reason", problem}});
  } else {
    log::Warn("Cannot report this node's addresses to the cluster", {{"error", problem}});
  }
}

}  // namespace almanac::server
