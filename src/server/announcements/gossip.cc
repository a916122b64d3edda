// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/announcements/gossip.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "http/url.h"
#include "server/membership/cluster_members.h"

namespace almanac::server {
namespace {

constexpr std::chrono::seconds kUpkeepInterval{1};
/// One attempt. A round tries the next node where this one doesn't answer.
constexpr std::chrono::seconds kSendTimeout{2};
/// A round with dead nodes must not keep a worker for long.
constexpr std::chrono::seconds kRoundTimeout{5};

}  // namespace

Gossip::Gossip(GossipOptions options, const GossipEnvironment& environment)
    : options_(std::move(options)),
      store_(environment.store),
      table_(environment.table),
      client_(environment.client),
      credential_(environment.credential),
      pool_(environment.pool),
      clock_(environment.clock),
      random_(environment.random) {}

void Gossip::Tick(bool has_leader) {
  const Instant now = clock_.Now();
  if (now >= next_upkeep_) {
    table_.Expire();
    table_.NoteNodes();
    next_upkeep_ = now + kUpkeepInterval;
  }
  if (!has_seen_leader_ && has_leader) {
    has_seen_leader_ = true;
    next_round_ = now + options_.frequency;  // As the reference: the first round is not at once.
  }
  if (!has_seen_leader_) return;
  const auto consensus = store_.consensus();
  const auto raft = consensus == nullptr ? consensus::MemberStatus() : consensus->status();
  const RaftId leader = raft.leadership.leader;
  // A new leader must know the tie-breakers before it chooses a successor.
  if (leader != RaftId() && raft.configuration.HasVoter(raft.self) &&
      std::exchange(greeted_term_, raft.leadership.term) != raft.leadership.term) {
    owes_leader_ |= options_.self().is_tie_breaker;
  }
  const bool is_due = now >= next_round_;
  if (!is_due && !(owes_leader_ && has_leader)) return;
  if (is_due) next_round_ = now + options_.frequency;
  if (is_running_.exchange(true)) return;  // The last round still tries.
  owes_leader_ = false;
  const bool submitted = pool_.Submit([this, leader, is_due] {
    Round(leader, !is_due);
    is_running_.store(false);
  });
  if (!submitted) is_running_.store(false);
}

void Gossip::Round(RaftId leader, bool is_for_leader_only) {
  const std::vector<std::string> targets = Targets();
  if (targets.empty()) return;
  // The time tells the receiver what this node's clock says now: its own may say something else.
  // Each attempt gets a new body, or earlier timeouts would make old announcements look recent.
  const auto body = [this] {
    Announcement self = options_.self();
    self.time = clock_.WallNow();
    return FormatAnnounceRequest(AnnounceRequest{std::move(self), table_.All()});
  };
  const Deadline deadline = clock_.Now() + kRoundTimeout;
  // Data nodes announce themselves to one server. By chance alone, the leader could miss them for
  // longer than an announcement lives, and the status would call them silent.
  std::string untold;
  const auto view = store_.view();
  for (const model::Member& member : MembersOf(*view->cluster)) {
    if (member.raft_id == leader && std::ranges::count(targets, member.http_address) > 0) {
      untold = member.http_address;
    }
  }
  for (const std::string& target : targets) {
    if (is_for_leader_only) break;
    if (target == untold) untold.clear();
    if (Send(target, body()) || clock_.Now() >= deadline) break;
  }
  if (!untold.empty()) static_cast<void>(Send(untold, body()));
}

std::vector<std::string> Gossip::Targets() {
  const auto view = store_.view();
  const std::string self = options_.self().tcp_address;
  std::vector<std::string> targets;
  for (const model::Member& member : MembersOf(*view->cluster)) {
    if (member.raft_address != self) targets.push_back(member.http_address);
  }
  for (std::size_t i = targets.size(); i > 1; --i) {
    std::swap(targets[i - 1], targets[random_.Below(i)]);
  }
  return targets;
}

bool Gossip::Send(const std::string& address, const std::string& body) {
  if (!http::ParseHostPort(address)) return false;
  http::ClientRequest request;
  request.method = "POST";
  request.url = options_.scheme + "://" + address + "/announce";
  request.headers.Set("User-Agent", kPeerUserAgent);
  request.headers.Set("Content-Type", "application/json");
  credential_.AddTo(request.headers);
  request.body = body;
  request.deadline = clock_.Now() + kSendTimeout;
  const auto response = http::Fetch(client_, std::move(request));
  if (!response) {
    log::Debug("Announcement not delivered",
               {{"to", address}, {"error", response.error().message}});
    return false;
  }
  if (response->status / 100 != 2) {
    log::Debug("Announcement refused", {{"by", address}, {"status", response->status}});
  }
  return true;
}

}  // namespace almanac::server
