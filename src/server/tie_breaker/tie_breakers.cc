// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/tie_breaker/tie_breakers.h"

#include <map>
#include <vector>

#include "base/log.h"
#include "server/membership/cluster_members.h"

namespace almanac::server {
namespace {

/// A voter that reaches all others responds within a few round trips.
constexpr std::chrono::seconds kCandidacyTimeout{5};
constexpr std::chrono::milliseconds kMembershipPatience{100};

}  // namespace

bool TieBreakers::Has(const std::string& raft_address) const {
  if (raft_address == env_.self.member.options().raft_address) return env_.is_tie_breaker;
  const auto heard = env_.announcements.Find(raft_address);
  return heard && heard->is_tie_breaker;
}

void TieBreakers::Tick() {
  const auto replica = env_.self.store.consensus();
  if (replica == nullptr) return;
  const auto view = env_.self.store.view();
  std::set<RaftId> members;
  for (const model::Member& member : MembersOf(*view->cluster)) {
    if (Has(member.raft_address)) members.insert(member.raft_id);
  }
  if (std::exchange(told_replica_, replica).lock() != replica) told_members_.clear();
  if (std::exchange(told_members_, members) != members) replica->SetTieBreakers(members);
  if (!env_.is_tie_breaker) return;
  const consensus::Leadership leadership = replica->leadership();
  if (const std::lock_guard lock(mutex_); !pace_.Begin(leadership, env_.self.clock.Now())) return;
  if (!env_.pool.Submit([this] { EndSearch(HandOver()); })) EndSearch(false);
}

void TieBreakers::EndSearch(bool has_tried_transfer) {
  const std::lock_guard lock(mutex_);
  pace_.End(has_tried_transfer, env_.self.clock.Now());
}

// Followers exchange no messages, so an open connection between two of them proves nothing.
Candidacy TieBreakers::Report(const std::set<RaftId>& voters) const {
  const Member& self = env_.self.member;
  Candidacy report;
  for (const MemberAddress& voter : self.roster().Voters()) {
    if (!voters.contains(voter.id) || self.is_stopping()) continue;
    if (voter.id == self.identity().raft_id || CheckAnswers(voter.raft, env_.resolve, env_.probe)) {
      report.reaches.insert(voter.id);
    }
  }
  report.is_willing = !env_.is_tie_breaker && !self.is_stopping();
  return report;
}

std::string TieBreakers::FindSuccessor() const {
  const TransferEnvironment& self = env_.self;
  const auto replica = self.store.consensus();
  if (replica == nullptr) return "";
  const consensus::MemberStatus before = replica->status();
  const std::set<RaftId> heard = HeardVoters(before);
  std::map<RaftId, std::string> addresses;
  std::map<RaftId, Candidacy> reports;
  for (const MemberAddress& voter : self.member.roster().Voters()) {
    if (!heard.contains(voter.id) || self.member.is_stopping()) continue;
    addresses[voter.id] = voter.http;
    auto report = self.peers.AskCandidacy(voter.http, heard, self.clock.Now() + kCandidacyTimeout);
    if (report) reports[voter.id] = std::move(*report);
  }
  if (FindSuccessors(replica->status(), before.commit, reports).empty()) return "";
  const std::set<std::string> fit = env_.servers.FindFitLeaders();
  // Reading the clocks can take seconds, in which voters may come or go.
  for (const RaftId id : FindSuccessors(replica->status(), before.commit, reports)) {
    if (fit.contains(addresses.at(id))) return addresses.at(id);
  }
  return "";
}

bool TieBreakers::HandOver() const {
  const std::string successor = FindSuccessor();
  if (successor.empty()) return false;
  // A change of leader would interrupt a join or a removal.
  const MembershipSequence sequence = env_.actions.TakeSequence(kMembershipPatience);
  if (!sequence.owns_lock()) return false;
  if (const auto leader = TransferLeadership(env_.self, successor)) {
    log::Info("Transferred leadership, because this server is a tie-breaker", {{"to", successor}});
  } else {
    log::Warn("This tie-breaker failed to transfer leadership; will retry",
              {{"to", successor}, {"error", leader.error().message}});
  }
  return true;
}

}  // namespace almanac::server
