// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Routes that answer from what this node knows: /ping, /peers, /status, /show-cluster,
// /debug/state.
#include <algorithm>
#include <atomic>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <boost/json.hpp>

#include "base/text/hex.h"
#include "http/error_body.h"
#include "server/api/routes.h"
#include "server/membership/cluster_members.h"

namespace almanac::server::routes {
namespace {

constexpr std::chrono::seconds kPingAllTimeout{5};

std::string Quote(std::string_view text) { return http::JsonQuote(text); }

/// ["h1:8089",...] or null while there is no leader.
std::string PeersJson(const Member& member) {
  if (member.LeaderAddress().raft.empty()) return "null";
  const auto voters = member.roster().Voters();
  if (voters.empty()) return "null";
  std::string out = "[";
  for (const MemberAddress& voter : voters) out += (out.size() > 1 ? "," : "") + Quote(voter.raft);
  return out + "]";
}

/// The reference leaves the type to be guessed from the body, which happens only where it goes out
/// plain.
void ReplyLeader(const CallPtr& call, const std::string& leader) {
  const bool guessed = !leader.empty() && !call->WantsGzip();
  call->Reply(200, guessed ? "text/plain; charset=utf-8" : "", leader);
}

/// Members that are asked at once; the first that is not up, or the last that is, answers.
class PingRound {
 public:
  PingRound(CallPtr call, std::string leader, std::size_t asked)
      : call_(std::move(call)), leader_(std::move(leader)), left_(asked) {}
  void Heard(const Result<std::string>& answer) {
    if (!answer || *answer != leader_) {
      Fail(500, "one or more metaservers not up");
    } else if (left_.fetch_sub(1) == 1 && !is_answered_.exchange(true)) {
      ReplyLeader(call_, leader_);
    }
  }
  void Fail(int status, std::string_view text) {
    if (!is_answered_.exchange(true)) call_->Fail(status, text);
  }
  [[nodiscard]] const ApiContext& context() const { return call_->context(); }

 private:
  const CallPtr call_;
  const std::string leader_;
  std::atomic<std::size_t> left_;
  std::atomic<bool> is_answered_{false};
};

/// Every meta node must be a member and agree. Others are not asked: any user may write any address
/// into the metadata, and what is asked is shown the cluster's token.
void PingAll(const CallPtr& call, const std::string& leader) {
  const ApiContext& context = call->context();
  const auto view = context.store.view();
  std::vector<std::string> addresses;
  for (const model::Node& node : MetaNodesOf(*view->cluster)) {
    const std::string& address = node.http_address;
    if (address == context.member.options().http_address) continue;
    const bool is_member = std::ranges::any_of(
        MembersOf(*view->cluster),
        [&](const model::Member& member) { return member.http_address == address; });
    if (!is_member) return call->Fail(500, "one or more metaservers not up");
    addresses.push_back(address);
  }
  if (addresses.empty()) return ReplyLeader(call, leader);
  const auto round = std::make_shared<PingRound>(call, leader, addresses.size());
  for (const std::string& address : addresses) {
    const bool is_asked = context.workers.questions.Submit([round, address] {
      const ApiContext& inner = round->context();
      round->Heard(inner.membership.peers.Ping(address, inner.clock.Now() + kPingAllTimeout));
    });
    if (!is_asked) round->Fail(503, "too many requests are waiting for other nodes; retry later");
  }
}

std::string DigestText(Digest digest) {
  std::string bytes;
  for (int shift = 56; shift >= 0; shift -= 8) bytes += static_cast<char>(digest.value >> shift);
  return HexEncode(bytes);
}

boost::json::array MembersJson(const model::Cluster& cluster,
                               const consensus::Configuration& configuration) {
  boost::json::array members;
  for (const model::Member& member : MembersOf(cluster)) {
    members.push_back(boost::json::object{{"raft_id", member.raft_id.value()},
                                          {"http", member.http_address},
                                          {"raft", member.raft_address},
                                          {"voter", configuration.HasVoter(member.raft_id)}});
  }
  return members;
}

std::string_view StepName(model::RemovalStep step) {
  switch (step) {
    case model::RemovalStep::kRecorded:
      return "recorded";
    case model::RemovalStep::kMemberOut:
      return "member out";
    case model::RemovalStep::kFinished:
      return "finished";
  }
  return "";
}

boost::json::array RemovalsJson(const model::Cluster& cluster) {
  boost::json::array removals;
  for (const model::RemovalJob& job : RemovalsOf(cluster)) {
    removals.push_back(boost::json::object{{"raft_id", job.raft_id.value()},
                                           {"http", job.http_address},
                                           {"step", std::string(StepName(job.step))}});
  }
  return removals;
}

std::string_view StateName(NodeState state) {
  switch (state) {
    case NodeState::kNew:
      return "new";
    case NodeState::kJoining:
      return "joining";
    case NodeState::kMember:
      return "member";
    case NodeState::kRemoved:
      return "removed";
  }
  return "";
}

/// What the node said of itself last; empty: nothing for a while.
Announcement Heard(const ApiContext& context, const model::Node& node) {
  Announcement self;
  self.http_scheme = context.scheme;
  self.version = context.version;
  if (node.tcp_address == context.member.options().raft_address) return self;
  return context.observed.announcements.Find(node.tcp_address).value_or(Announcement{});
}

void ReplyState(const CallPtr& call) {
  const auto view = call->context().store.view();
  const Member& member = call->context().member;
  const model::Cluster& cluster = *view->cluster;
  // Both depend on password hashes and on the passwords of subscriptions. A user, who can read
  // everything else, could test guesses against them.
  const bool shows_digests = CheckRight(call->principal(), Right::kAdmin).has_value();
  const Digest full = shows_digests ? cluster.full_digest() : Digest{0};
  const Digest shown = shows_digests ? cluster.public_digest() : Digest{0};
  call->Json(boost::json::serialize(
      boost::json::object{{"index", cluster.index().value()},
                          {"term", cluster.term().value()},
                          {"applied", view->applied.value()},
                          {"digest", DigestText(full)},
                          {"public_digest", DigestText(shown)},
                          {"state", std::string(StateName(member.identity().state))},
                          {"raft_id", member.identity().raft_id.value()},
                          {"raft_term", member.leadership().term.value()},
                          {"leader", member.LeaderAddress().raft},
                          {"feature_level", model::LevelNumber(cluster.feature_level())},
                          {"members", MembersJson(cluster, member.configuration())},
                          {"removals", RemovalsJson(cluster)}}));
}

void AnswerPing(const CallPtr& call) {
  const std::string leader = call->context().member.LeaderAddress().raft;
  const auto parameters = http::QueryParameters(call->request().raw_query);
  const auto all = parameters.Get("all");
  const bool asks_all = all && !all->empty();
  if (call->principal().kind == PrincipalKind::kStranger) {
    // Whoever is about to find out whom it talks to shows no credentials (contracts 22); it learns
    // that somebody is here, and no more.
    if (asks_all && !call->context().store.view()->cluster->admin_user_exists()) {
      call->Fail(400, "must create admin user first");
    } else if (asks_all) {
      call->Fail(401, "unable to parse authentication credentials");
    } else {
      call->Empty(204);
    }
    return;
  }
  if (!asks_all) {
    ReplyLeader(call, leader);
    return;
  }
  PingAll(call, leader);
}

}  // namespace

// Orchestrators restart the next server once this one answers, so a server that should hold the
// cluster's state and does not yet must fail. "Almanac-Ping: alive" asks only whether it runs.
void Ping(const CallPtr& call) {
  if (call->request().headers.Get("Almanac-Ping") == "alive") return AnswerPing(call);
  call->context().member.AfterListening([call] {
    if (call->context().member.standing() == Standing::kSettled) return AnswerPing(call);
    call->Fail(503, "this server is not a voting member of its cluster; see /health");
  });
}

void Peers(const CallPtr& call) { call->Json(PeersJson(call->context().member)); }

void GetStatus(const CallPtr& call) {
  call->SetHeader(kFeatureLevelHeader, std::to_string(model::LevelNumber(model::kSupportedLevel)));
  const Member& member = call->context().member;
  call->Json("{\"nodeType\":\"meta\",\"leader\":" + Quote(member.LeaderAddress().raft) +
             ",\"httpAddr\":" + Quote(member.options().http_address) + ",\"raftAddr\":" +
             Quote(member.options().raft_address) + ",\"peers\":" + PeersJson(member) + "}");
}

void ShowCluster(const CallPtr& call) {
  const ApiContext& context = call->context();
  const auto view = context.store.view();
  const bool has_leader = !context.member.LeaderAddress().raft.empty();
  std::string data;
  for (const model::Node& node : view->cluster->public_state().data_nodes->nodes) {
    const Announcement heard = Heard(context, node);
    data += (data.empty() ? "" : ",") + std::string("{\"id\":") + std::to_string(node.id.value()) +
            ",\"tcpAddr\":" + Quote(node.tcp_address) +
            ",\"httpAddr\":" + Quote(node.http_address) +
            ",\"httpScheme\":" + Quote(heard.http_scheme) +
            ",\"status\":\"joined\",\"version\":" + Quote(heard.version) + "}";
  }
  // The order that steers data nodes away from an unhealthy server is not shown.
  std::vector<model::Node> meta_nodes = MetaNodesOf(*view->cluster);
  if (!view->cluster->private_state().meta_node_order.empty()) {
    std::ranges::stable_sort(meta_nodes, {}, &model::Node::id);
  }
  std::string meta;
  for (const model::Node& node : meta_nodes) {
    const Announcement heard = Heard(context, node);
    meta +=
        (meta.empty() ? "" : ",") + std::string("{\"id\":") + std::to_string(node.id.value()) +
        ",\"addr\":" + Quote(node.http_address) + ",\"httpScheme\":" + Quote(heard.http_scheme) +
        ",\"tcpAddr\":" + Quote(node.tcp_address) + ",\"version\":" + Quote(heard.version) + "}";
  }
  const auto list = [&](const std::string& items) {
    return has_leader && !items.empty() ? "[" + items + "]" : std::string("null");
  };
  call->Json("{\"data\":" + list(data) + ",\"meta\":" + list(meta) + "}");
}

void DebugState(const CallPtr& call) {
  const auto parameters = http::QueryParameters(call->request().raw_query);
  const std::string_view consistent = parameters.Get("consistent").value_or("false");
  if (consistent == "false") return ReplyState(call);
  if (consistent != "true") return call->Fail(400, "error parsing consistent");
  call->context().store.ReadBarrier([call](Status passed) {
    if (passed) {
      ReplyState(call);
    } else {
      call->Fail(passed.error());
    }
  });
}

}  // namespace almanac::server::routes
