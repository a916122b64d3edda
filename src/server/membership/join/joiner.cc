// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/membership/join/joiner.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "server/membership/cluster_members.h"

namespace almanac::server {
namespace {

/// Enlisting, catching up and the changes around it (admission.cc), and somebody else's join
/// before.
constexpr std::chrono::seconds kJoinTimeout{90};
constexpr Duration kPauseMin = std::chrono::seconds(1);
constexpr Duration kPauseMax = std::chrono::seconds(30);
/// The join that made this node a member lists it right after.
constexpr Duration kListedAfter = std::chrono::seconds(2);
/// The server with the lowest address founds; each other one lets those before it try for so long.
constexpr Duration kTurn = std::chrono::seconds(3);
constexpr Duration kJoinComplaintInterval = std::chrono::minutes(1);

/// It has a leader. One without can't be told from an unjoined one by its status; it promises
/// nothing.
bool IsInCluster(const RemoteStatus& status) {
  return !status.peers.empty() || (!status.leader.empty() && status.leader != status.raft_address);
}

bool IsRefusal(const Status& answer) {
  return !answer && answer.error().code == ErrorCode::kRejected;
}

/// Each server with its cause: one that is not started yet must not hide another's certificate.
std::string DescribeSilent(const std::vector<ListedServer>& servers) {
  std::string text;
  for (const ListedServer& server : servers) {
    if (!text.empty()) text += ", ";
    text += server.address + " (" + server.status.error().message + ")";
  }
  return text;
}

}  // namespace

Joiner::Joiner(std::vector<std::string> peers, const JoinerEnvironment& environment)
    : peer_addresses_(std::move(peers)),
      store_(environment.store),
      member_(environment.member),
      admission_(environment.admission),
      peers_(environment.peers),
      pool_(environment.pool),
      clock_(environment.clock),
      random_(environment.random),
      resolve_(environment.resolve),
      pause_(kPauseMin) {}

Joiner::Want Joiner::FindWant() const {
  const NodeIdentity self = member_.identity();
  if (self.state == NodeState::kNew)
    return peer_addresses_.empty() || !member_.has_started() ? Want::kNothing : Want::kJoin;
  // Once it was listed, whoever takes it off the list means it (contracts 8).
  const bool was_listed = self.state != NodeState::kMember || self.node_id != NodeId();
  const auto configuration = member_.configuration();
  if (was_listed || !configuration.HasVoter(self.raft_id)) return Want::kNothing;
  // A single server lists itself whenever it starts, and only then.
  if (member_.options().single_server && configuration.IsExactly(self.raft_id)) {
    return Want::kNothing;
  }
  const auto view = store_.view();
  const bool is_listed = std::ranges::any_of(MetaNodesOf(*view->cluster), [&](const auto& node) {
    return node.http_address == member_.options().http_address;
  });
  const bool has_leader = member_.leadership().leader != RaftId();
  return is_listed || !has_leader ? Want::kNothing : Want::kBeListed;
}

void Joiner::Tick() {
  if (is_stopping_.load()) return;
  const Want want = FindWant();
  const Instant now = clock_.Now();
  {
    const std::lock_guard lock(mutex_);
    if (is_running_) return;
    if (want != wanted_) {
      wanted_ = want;
      pause_ = kPauseMin;
      next_attempt_ = now + (want == Want::kBeListed ? kListedAfter : Duration::zero());
    }
    if (want == Want::kNothing || now < next_attempt_) return;
    is_running_ = true;
  }
  if (pool_.Submit([this, want] { Attempt(want); })) return;
  const std::lock_guard lock(mutex_);
  is_running_ = false;
}

void Joiner::Attempt(Want want) {
  has_found_member_ = want == Want::kBeListed;
  const Status done = want == Want::kJoin ? AskPeers() : AskLeader();
  if (want == Want::kJoin) Report(done);
  const std::lock_guard lock(mutex_);
  is_running_ = false;
  // Two nodes that ask each other at once both fail; another time they must not be at once.
  const auto jitter = Duration(static_cast<Duration::rep>(
      random_.Below(static_cast<std::uint64_t>(pause_.count()) / 2 + 1)));
  next_attempt_ = clock_.Now() + std::min(pause_ + jitter, kPauseMax);
  // A look costs little; a join that is refused costs the cluster something.
  pause_ = done || !has_found_member_ ? kPauseMin : std::min(2 * pause_, kPauseMax);
}

Status Joiner::AskPeers() {
  Listed listed;
  Status joined = Fail(ErrorCode::kUnavailable,
                       "[meta] join names no other node; if it names other hosts, set hostname to "
                       "a different value on each");
  for (const std::string& entry : peer_addresses_) {
    if (entry == member_.options().http_address) continue;
    for (ListedServer& server : SurveyJoinEntry(entry, resolve_, peers_, clock_)) {
      // Another server may have added this one in the meantime.
      if (is_stopping_.load() || member_.identity().state != NodeState::kNew) return {};
      if (!server.status || !IsInCluster(*server.status)) {
        Count(std::move(server), &listed);
        continue;
      }
      listed.has_member = true;
      member_.SetJoinList(JoinList::kHasCluster);
      if (JoinThrough(server.address, &joined)) return {};
    }
  }
  has_found_member_ = listed.has_member;
  member_.SetJoinList(Judge(listed));
  if (listed.has_member || listed.size() == 1) return joined;
  if (!member_.options().single_server) return Found(listed);
  if (!listed.may_hide_cluster) return {};  // It bootstraps alone.
  return Fail(
      ErrorCode::kUnavailable,
      "a server of [meta] join is unreachable, or in a cluster that has no leader" +
          (listed.silent.empty() ? "" : "; no answer from " + DescribeSilent(listed.silent)));
}

JoinList Joiner::Judge(const Listed& listed) const {
  if (listed.has_member) return JoinList::kHasCluster;
  // While one is missing, an orchestrator may be waiting for /ping before it starts the next
  // server.
  const bool can_found =
      listed.size() > 1 && listed.silent.empty() && !member_.options().single_server;
  return listed.may_hide_cluster || can_found ? JoinList::kUndecided : JoinList::kHasNoCluster;
}

bool Joiner::JoinThrough(const std::string& address, Status* problem) {
  const Status answer =
      peers_.Join(address, member_.options().http_address, clock_.Now() + kJoinTimeout);
  if (answer) {
    log::Info("Joined through a join peer", {{"peer", address}});
    return true;
  }
  // The first refusal says more than a later "no leader".
  if (IsRefusal(*problem)) return false;
  *problem = Annotate(answer.error(), address + " is in a cluster and does not add this server");
  // The next server may take long to say the same.
  if (IsRefusal(*problem)) Report(*problem);
  return false;
}

void Joiner::Count(ListedServer server, Listed* listed) const {
  if (server.status ? server.status->group != GroupId{} : !IsAbsent(server, resolve_)) {
    listed->may_hide_cluster = true;
  }
  if (!server.status) {
    auto& silent = listed->silent;
    if (std::ranges::find(silent, server.address, &ListedServer::address) != silent.end()) return;
    return silent.push_back(std::move(server));
  }
  const std::string& raft = server.status->raft_address;
  const bool is_counted = raft == member_.options().raft_address ||
                          std::ranges::find(listed->unjoined, raft, &RemoteStatus::raft_address) !=
                              listed->unjoined.end();
  if (!is_counted) listed->unjoined.push_back(std::move(*server.status));
}

Status Joiner::Found(const Listed& listed) {
  const std::size_t all = listed.size();
  // A silent server may be the only one that still has the cluster's state.
  if (!listed.silent.empty()) {
    turn_since_.reset();
    return Fail(ErrorCode::kUnavailable,
                "no cluster was found, and all " + std::to_string(all) +
                    " servers must be up to bootstrap one; no answer from " +
                    DescribeSilent(listed.silent));
  }
  if (Status is_new = member_.CheckMayBootstrap(); !is_new) return is_new;
  // Any one may, so that one without a list, or one that fails, keeps nobody waiting for ever.
  const std::string& self = member_.options().http_address;
  const auto before = std::ranges::count_if(
      listed.unjoined, [&](const RemoteStatus& other) { return other.http_address < self; });
  const Instant now = clock_.Now();
  if (!turn_since_) turn_since_ = now;
  if (now < *turn_since_ + before * kTurn)
    return Fail(ErrorCode::kUnavailable, "another server is about to bootstrap the cluster");
  const Status founded = admission_.FoundWith(listed.unjoined);
  if (founded) log::Info("Bootstrapped a cluster from the join list", {{"servers", all}});
  return founded;
}

void Joiner::Report(const Status& done) {
  const std::string problem = done ? "" : done.error().message;
  const Instant now = clock_.Now();
  const bool is_news = problem != member_.join_problem() || now >= next_complaint_;
  member_.SetJoinProblem(problem);
  if (!is_news || done) return;
  next_complaint_ = now + kJoinComplaintInterval;
  log::Warn("Cannot join through a join peer yet", {{"error", problem}});
}

Status Joiner::AskLeader() {
  if (FindWant() != Want::kBeListed) return {};
  const std::string& self = member_.options().http_address;
  Status done;
  if (member_.leadership().is_serving) {
    const auto listed = admission_.Join(self);
    done = listed ? Status{} : Status(std::unexpected(listed.error()));
  } else {
    const std::string leader = member_.LeaderAddress().http;
    if (leader.empty() || leader == self) return Fail(ErrorCode::kUnavailable, "no leader");
    done = peers_.Join(leader, self, clock_.Now() + kJoinTimeout);
  }
  log::Info("Asked the leader to finish an interrupted join",
            {{"error", done ? "" : done.error().message}});
  return done;
}

}  // namespace almanac::server
